// manual.mjs - runs every command of the studio's README on a fresh Debian with
// the init script, while a customer uses the studio.  t_package.sh calls it.
//
// usage: node manual.mjs ROOT     whose /debs has the packages
import assert from "node:assert/strict";
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, cpSync, readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { resolve } from "node:path";
import { promisify } from "node:util";
import { addressIn, charges, commandsOf, customer, DECIDERS, eventually, EXPIRE, manual } from "./studio.mjs";

const root = process.argv[2];
const read = (path) => readFileSync(root + path, "utf8");
const bill = () => ["flux", "veo", "speech"].map((model) =>
    charges(`${root}/bill`).filter((row) => row.model.includes(model)).length);
// t_studio.mjs follows the sections before the installation.
const blocks = manual.slice(manual.findIndex(([title]) => title === "Install payonce"));
// The runbook's sections on keys and backups come before the last of those.
blocks.splice(-1, 0, ...commandsOf("doc/RUNBOOK.md").filter(([title]) => /^(Rotate|Back up)/.test(title)));

// Debian's Node.js is too old, so the host gets ours.  It also gets the studio's packages, and npm stays offline there.
for (const path of ["bin/node", "bin/npm", "lib/node_modules/npm"])
	cpSync(resolve(process.execPath, "../..", path), `${root}/usr/local/${path}`, { recursive: true, verbatimSymlinks: true });
cpSync(`${import.meta.dirname}/../../etc/examples/studio/package.json`, `${root}/srv/studio/package.json`);
execFileSync("npm", ["install", "--prefix", `${root}/srv/studio`, "--no-audit", "--no-fund"]);

// The host has its own process ids, and all its processes end with the first.
const host = spawn("unshare", ["--mount", "--pid", "--fork", "--kill-child", `--mount-proc=${root}/proc`,
    "sh", "-c", "echo; sleep infinity & wait"]);
await once(host.stdout, "data");

async function sh(script, ...words) {
	const { stdout, stderr } = await promisify(execFile)("nsenter", [`--mount=/proc/${host.pid}/ns/mnt`,
	    `--pid=/proc/${host.pid}/ns/pid_for_children`, "chroot", root, "env", "-i", "-C", "/debs",
	    "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8", "DEBIAN_FRONTEND=noninteractive", "PORT=0",
	    "npm_config_offline=true", "sh", "-ec", script, "sh", ...words]);
	return (stdout + stderr).trim();
}
const sql = (query) => sh('runuser -u postgres -- psql -XqAt studio -c "$1"', query);

async function follow(title) {
	const [found, commands] = blocks.shift();

	assert.equal(found, title);
	const output = await sh(commands);
	console.log(`${commands}${output.slice(-2500)}\n`);
	return output;
}

// The mock bills each request.  This relay can withhold the response to a clip's.
let mockPort, withholds = false, ann;
const relay = createServer((incoming, outgoing) => incoming.pipe(request({ host: "127.0.0.1", port: mockPort,
    method: incoming.method, path: incoming.url, headers: incoming.headers }, (response) => {
	if (!(withholds && incoming.method === "POST" && incoming.url.includes("veo")))
		response.pipe(outgoing.writeHead(response.statusCode, response.headers));
}).on("error", () => outgoing.destroy()))).listen(0, "127.0.0.1");

try {
	await sh(`rm /sbin/runlevel; printf '#!/bin/sh\\necho N 2\\n' >/sbin/runlevel; chmod +x /sbin/runlevel
		apt-get update; apt-get install -y --no-install-recommends libatomic1 postgresql
		service postgresql stop; pg_conftool set port 5432; service postgresql start
		adduser --system studio; runuser -u postgres -- sh -ec 'createuser studio; createdb -O studio studio'
		echo a-good-key >fal.key; echo a-newer-key >new.key`);
	await follow("Install payonce");
	await sh("/usr/libexec/payonce/payonce-mock -p 0 -P /port -l /bill -k a-good-key >/dev/null 2>&1 &");
	mockPort = await eventually(() => read("/port").trim());
	const mock = `127.0.0.1:${mockPort}`, relayed = `127.0.0.1:${relay.address().port}`;
	appendFileSync(`${root}/etc/payonce/payonce.conf`, `provider fal {
		base = "http://${relayed}/fal"  key_check = 'http://${mock}/_mock/summary'
		key_hosts = {"${mock}", "${relayed}"}  hosts = {"${mock}", "${relayed}"}
		find { url = 'http://${mock}/list?m={model}&t={since}' }  upload { url = 'http://${mock}/prepare/upload' }
		quote { url = 'http://${mock}/prepare/quote' }  cost { url = {} }  gateway { free = {} }
	}\n`);
	await follow("Install payonce");
	await follow("Install the application");

	ann = await customer(await addressIn(() => read("/debs/studio.log")), `${root}/profile`);
	await ann.sees("#offer", /about \$3\.23\. You have \$20\.00 left/);
	await ann.order("A fox");
	await ann.watches();
	assert.deepEqual(bill(), [1, 1, 1]);
	// The mock reports 0.03, 0.5 and 0.015 units, which cost $0.025, $0.40 and $0.10 each.
	await ann.sees(".cost", /^\$0\.202 spent$/);

	await follow("Operate it");
	await ann.sees("#offer", /\$49\.80 left/);

	withholds = true;
	await ann.order("A heron");
	await eventually(() => assert.deepEqual(bill(), [2, 2, 2]));
	await sh("pkill -KILL -u payonce -f '^payonce-worker: clip'");
	withholds = false;
	await ann.sees(".parked", /clip is not known.* At risk: \$3\.20/);
	assert.doesNotMatch(await follow("Operate it"), /--if-absent/);
	assert.deepEqual(bill(), [2, 2, 2]);
	await sql(EXPIRE);
	await ann.decide("requeue", "ann");
	await ann.watches();
	await ann.sees(".cost", /^\$0\.202 spent, \$3\.20 at risk$/);
	assert.deepEqual(bill(), [2, 3, 2]);
	assert.equal(await sql(DECIDERS), "ann");

	await fetch(`http://${mock}/_mock/key/a-newer-key`, { method: "POST" });
	await follow("Rotate a key");

	// The dump has a film that is bought only afterwards.
	await sh("payonce hold image --note backup");
	await ann.order("An owl");
	await ann.sees("article", /voice\s+done/);
	await follow("Back up and restore");
	await sh("payonce release image");
	await ann.watches();
	await follow("Back up and restore");
	await sh("payonce release image");
	await ann.visit(await ann.ask("location.href"));
	await ann.watches();
	assert.deepEqual(bill(), [3, 4, 3]);
	await ann.sees(".cost", /^\$0\.202 spent$/);

	assert.match(await follow("Operate it"), /^payonce_/m);
	assert.deepEqual(blocks, []);
} finally {
	await ann?.close();
	relay.closeAllConnections();
	relay.close();
	host.kill("SIGKILL");
}

// streams.mjs SANDBOX PAYONCE - streams of 400 events, 50 a second, from a mock
// over TLS, through payonce's gateway, Portkey's and a bare relay, by turns.
// These variables select a part, and have these defaults:
//   APIS='chat responses messages' STREAMS='50 100' WAYS='payonce portkey relay'
//   TURNS=1 EVENTS=400
// SETTINGS adds to payonce's provider, such as 'spare_connections = no'.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import os from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { apis } from "./stream-events.mjs";

const [dir, payonce] = process.argv.slice(2);
const chosen = (name, usual) => (process.env[name] ?? usual).split(" ");
const EVENTS = Number(process.env.EVENTS ?? 400), GAP_MS = 20, RAMP_MS = 1000;
const beside = (name) => new URL(name, import.meta.url).pathname;

// The streams in flight by their serial numbers, with the time of each write.
const streams = new Map();
let serial = 0, onArrival;

async function answer(request, response) {
	if (request.method === "GET") {
		response.end("{}");
		return;
	}
	const body = Buffer.concat(await request.toArray()).toString();
	const stream = streams.get(Number(/stream (\d+)/.exec(body)[1]));
	stream.requests++;
	await onArrival?.();
	const { api, count, gap, sentAt } = stream, start = performance.now();
	response.writeHead(200, { "content-type": "text/event-stream" });
	response.write(api.first(stream.serial));
	const next = () => {
		const n = sentAt.length;
		if (n === count) {
			response.end(api.last(stream.serial, count));
			return;
		}
		sentAt.push(performance.now());
		response.write(api.text(stream.serial, n));
		setTimeout(next, Math.max(0, start + (n + 1) * gap - performance.now()));
	};
	next();
}

async function listen(server) {
	// Portkey answers 500 if the vendor closes a connection that it reuses.
	server.keepAliveTimeout = 120000;
	await once(server.listen(0, "127.0.0.1", 4096), "listening");
	return server.address().port;
}

const pem = fs.readFileSync(`${dir}/../vendor.pem`);
const vendor = `https://127.0.0.1:${await listen(https.createServer({ key: pem, cert: pem }, answer))}/v1`;

async function startPeer(wordsFor) {
	const probe = http.createServer(), port = await listen(probe);
	await once(probe.close(), "close");
	const child = spawn("node", wordsFor(port), { stdio: "ignore", env: { ...process.env,
	    NODE_ENV: "production", NODE_EXTRA_CA_CERTS: `${dir}/../bundle.pem` } });
	process.on("exit", () => child.kill());
	const url = `http://127.0.0.1:${port}/v1`;
	const accepts = () => new Promise((resolve) => {
		const socket = http.globalAgent.createConnection({ host: "127.0.0.1", port },
		    () => resolve(socket.destroy())).on("error", () => resolve(false));
	});
	while (!await accepts()) {
		assert.equal(child.exitCode, null, "a peer has ended");
		await sleep(100);
	}
	return { url, pid: child.pid };
}

function sandbox(top, bin) {
	const pidIn = (path) => parseInt(fs.readFileSync(`${top}/${path}`, "utf8"));
	return { top, bin, conf: fs.readFileSync(`${top}/payonce.conf`, "utf8"),
	    pid: pidIn("run/payonced.pid"), database: pidIn("pg/postmaster.pid") };
}

const starters = {
	payonce: () => sandbox(dir, payonce),
	previous: () => sandbox(`${dir}/../previous`, `${process.env.PREVIOUS}/payonce`),
	portkey: () => startPeer((port) => ["--import", beside("mutable-headers.mjs"),
	    beside("node_modules/@portkey-ai/gateway/build/start-server.js"), `--port=${port}`, "--headless"]),
	relay: () => startPeer((port) => [beside("relay.mjs"), port, vendor]),
};

// Only this API has a kind, so the idle workers of another take no memory.
async function configure({ top, bin, conf }, name) {
	const { provider } = apis[name], gateway = `http://${/^gateway.*"(.*)"/m.exec(conf)[1]}`;
	fs.writeFileSync(`${top}/payonce.conf`, `${conf.replace(/^lease .*/m, "")}
	    provider bench_${name} { like = ${provider}  base = "${vendor}"  key = openai
	    hosts = {}  key_hosts = {}  ca_file = "${dir}/../bundle.pem"  ${process.env.SETTINGS ?? ""} }
	    kind bench_${name} { provider = bench_${name}  concurrency = 1000 }\n`);
	execFileSync(bin, ["-c", `${top}/payonce.conf`, "reload"]);
	const url = `${gateway}/bench_${name}/v1`, headers = { authorization: "Bearer a" };
	for (let tries = 0; !(await fetch(`${url}/models`, { headers })).ok; tries++) {
		assert.ok(tries < 300, "the gateway does not serve the new kind");
		await sleep(100);
	}
	return url;
}

// Reads one stream, and returns when its first and each later event arrived.
async function call(way, api, count, gap) {
	const stream = { api, count, gap, serial: serial++, sentAt: [], requests: 0 };
	const body = JSON.stringify({ ...api.request(`stream ${stream.serial}`), stream: true });
	const start = performance.now(), readAt = [];
	let rest = "";
	streams.set(stream.serial, stream);
	const request = http.request(way.url + api.path, { method: "POST",
	    signal: AbortSignal.timeout(count * gap + 30000), headers: {
	    authorization: "Bearer a", "content-type": "application/json",
	    "content-length": body.length, "x-portkey-provider": api.portkey,
	    "x-portkey-custom-host": vendor } });
	const [response] = await once(request.end(body), "response");
	if (response.statusCode !== 200)
		assert.fail(`${way.name} answers ${response.statusCode}: ${Buffer.concat(await response.toArray())}`);
	await once(response.setEncoding("latin1").on("data", (text) => {
		const now = performance.now(), lines = (rest + text).split("\n");
		rest = lines.pop();
		for (const line of lines)
			if (line.includes(`#${readAt.length}#`))
				readAt.push(now);
	}), "end");
	streams.delete(stream.serial);
	assert.deepEqual([readAt.length, stream.requests], [count, 1], way.name);
	return { first: readAt[0] - start, sentAt: stream.sentAt, readAt };
}

const burst = (size, ramp, ...how) => Promise.all(Array.from({ length: size },
    (_, i) => sleep(i * ramp / size).then(() => call(...how))));

// Starts the workers, opens connections and warms the JIT.  The vendor holds
// the streams until all have arrived, so that none reuses what another had.
async function warmUp(way, api, size) {
	const { promise, resolve } = Promise.withResolvers();
	let arrived = 0;
	onArrival = () => ++arrived < size ? promise : resolve();
	await burst(size, 0, way, api, 25, GAP_MS);
	onArrival = undefined;
}

// A process may end while it is read.
const readProc = (path) => fs.promises.readFile(`/proc/${path}`, "utf8").catch(() => "");

async function family(pid) {
	const all = [pid];
	for (const task of await fs.promises.readdir(`/proc/${pid}/task`).catch(() => []))
		for (const child of (await readProc(`${pid}/task/${task}/children`)).match(/\d+/g) ?? [])
			all.push(...await family(child));
	return all;
}

async function sumOver(pids, name, figure) {
	let sum = 0;
	for (const pid of pids)
		sum += figure(await readProc(`${pid}/${name}`));
	return sum;
}

// Processor time of a process and its descendants, living and dead, in ms.
const cpu = async (pid) => sumOver(pid ? await family(pid) : [], "stat", (text) =>
    10 * (text.split(") ").at(-1).split(" ").slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0)));
const megabytes = (pids) => sumOver(pids, "smaps_rollup", (text) =>
    (/^Pss: *(\d+)/m.exec(text)?.[1] ?? 0) / 1024);
const quantile = (list, share) => list.toSorted((a, b) => a - b)[Math.floor(list.length * share)] ?? NaN;

async function measure(way, api, size) {
	const times = () => Promise.all([cpu(way.pid), cpu(way.database)]);
	const before = await times(), calls = burst(size, RAMP_MS, way, api, EVENTS, GAP_MS);
	// Reading the memory disturbs the streams, so later events have no delay.
	await sleep(EVENTS * GAP_MS * 0.9);
	const until = performance.now(), memory = await megabytes(await family(way.pid));
	const ended = await calls;
	// payonce saves a result after its caller has it.
	await sleep(way.database ? 700 : 0);
	const [own, database] = (await times()).map((ms, i) => (ms - before[i]) / size);
	const delays = ended.flatMap(({ sentAt, readAt }) =>
	    readAt.map((at, n) => at - sentAt[n]).filter((_, n) => sentAt[n] < until));
	return { "CPU, ms": own + database, "of it PostgreSQL": database,
	    "delay, ms": quantile(delays, 0.5), "99th": quantile(delays, 0.99),
	    "first event, ms": quantile(ended.map(({ first }) => first), 0.5),
	    MB: memory, load: os.loadavg()[0] };
}

const medians = (turns) => Object.fromEntries(Object.keys(turns[0]).map((name) =>
    [name, Number(quantile(turns.map((turn) => turn[name]), 0.5).toFixed(1))]));

const all = [], table = {};
for (const name of chosen("WAYS", `payonce ${process.env.PREVIOUS ? "previous " : ""}portkey relay`))
	all.push({ name, ...await starters[name]() });
for (const [i, name] of chosen("APIS", "chat responses messages").entries()) {
	// The relay reads no event, so one API is enough for it.
	const ways = all.filter((way) => i === 0 || way.name !== "relay");
	for (const way of ways.filter(({ database }) => database))
		way.url = await configure(way, name);
	for (const size of chosen("STREAMS", "50 100").map(Number)) {
		const turns = new Map(ways.map((way) => [way, []]));
		for (const way of ways)
			await warmUp(way, apis[name], size);
		console.error(`measuring ${size} streams of ${name}`);
		// The machine's speed drifts, so every other turn reverses the order.
		for (let turn = 0; turn < Number(process.env.TURNS ?? 1); turn++)
			for (const way of turn % 2 ? ways.toReversed() : ways)
				turns.get(way).push(await measure(way, apis[name], size));
		for (const way of ways)
			table[`${name}, ${size}, ${way.name}`] = medians(turns.get(way));
	}
}
console.table(table);

// A stream counts only if its task has its result and its cost.
console.log("payonce's tasks:", execFileSync("psql", ["-XAt", "-h", `${dir}/run`, "-p", "5432", "-U", "payonce", "-c",
    `SELECT count(*), status, count(cost_actual) || ' with a cost' FROM payonce.generation_task GROUP BY status`],
{ encoding: "utf8" }).trim().replaceAll("|", " "));
process.exit(0);

// compare.mjs - one order each, a worker that is killed, and the provider's bill.
//
// A peer's worker gets SIGKILL while its paid request is at the provider, and
// another one while the provider makes the picture.  Each time a new worker is
// started, as an init system would.  "once": the peer was told to try a job once
// only.  "named": the same job calls payonce's gateway under its own name.
// Then the vendors' own clients order a picture each, and the connection
// breaks when their request was read.  What counts is what the provider charged.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import pg from 'pg';

// each with the package whose version counts
const peers = [
	['pg-boss', 'pg-boss'],
	['pg-boss', 'pg-boss', 'once'],
	['graphile-worker', 'graphile-worker'],
	['graphile-worker', 'graphile-worker', 'once'],
	['bullmq', 'bullmq'],
	['bullmq', 'bullmq', 'once'],
	['dbos', '@dbos-inc/dbos-sdk'],
	['restate', '@restatedev/restate-server'],
	['restate', '@restatedev/restate-server', 'once'],
	['temporal', '@temporalio/worker'],
	['temporal', '@temporalio/worker', 'once'],
	['pg-boss', 'pg-boss', 'named'],
	['bullmq', 'bullmq', 'named'],
	['dbos', '@dbos-inc/dbos-sdk', 'named'],
];
const clients = [
	['openai', 'openai'],
	['openai', 'openai', 'once'],
	['@anthropic-ai/sdk', '@anthropic-ai/sdk'],
	['@anthropic-ai/sdk', '@anthropic-ai/sdk', 'once'],
	['replicate', 'replicate'],		// has no such option
	['@fal-ai/client', '@fal-ai/client'],
	['@fal-ai/client', '@fal-ai/client', 'once'],
	['payonce gateway', 'openai'],
];
const COMES_S = 60;	// until a worker is where it is to be killed
const GOES_ON_S = 40;	// until another one has finished what that one began

const { SANDBOX, PAYONCE, PAYONCE_CONF } = process.env;
const here = import.meta.dirname;
const provider = `http://127.0.0.1:${readFileSync(`${SANDBOX}/mock.port`, 'utf8').trim()}`;
const gateway = /gateway { listen = "(.*)"/.exec(readFileSync(PAYONCE_CONF, 'utf8'))[1];
const only = process.argv.slice(2);
const servers = [];
// by SIGTERM: Restate's command passes it on to the server that it has started
process.on('exit', () => servers.forEach((server) => server.kill()));

const pause = (ms) => new Promise((over) => setTimeout(over, ms));
const payonce = (...words) => execFileSync(PAYONCE, words, { encoding: 'utf8' });
const version = (name) => JSON.parse(readFileSync(`${here}/node_modules/${name}/package.json`)).version;
const bill = async (since = 0) => (await fetch(`${provider}/_mock/ledger?since=${since}`)).json();
const charges = async (since) => (await bill(since)).filter((row) => Number(row.charged) > 0).length;

async function until(holds, seconds) {
	const end = Date.now() + seconds * 1000;
	while (!await holds() && Date.now() < end)
		await pause(50);
	return Date.now() < end;
}

function run(program, words, more) {
	const child = spawn(program, words, {
		cwd: here, stdio: ['ignore', 'pipe', 'pipe'],
		env: { ...process.env, PROVIDER: provider, GATEWAY: `http://${gateway}`, ...more },
	});
	const hear = (text) => { child.said = ((child.said ?? '') + text).slice(-1000); };
	child.stdout.on('data', hear);
	child.stderr.on('data', hear);
	child.ended = new Promise((over) => child.on('exit', over));
	return child;
}

async function query(database, text) {
	const db = new pg.Client(database);
	await db.connect();
	await db.query(text);
	await db.end();
}

async function freePorts(count) {
	const held = await Promise.all(Array.from({ length: count }, () => new Promise((open) => {
		const server = createServer().listen(0, '127.0.0.1', () => open(server));
	})));
	const ports = held.map((server) => server.address().port);
	held.forEach((server) => server.close());
	return ports;
}

// What a peer needs beside its workers; throws where it is missing.
async function prepare(peer, once = '') {
	const database = (name) => `postgresql://payonce@localhost/${name}?host=${SANDBOX}/run`;
	const more = { DATABASE: database(peer + once), [once.toUpperCase() || 'PLAIN']: '1' };

	await query(database('payonce'), `CREATE DATABASE "${peer + once}"`);
	if (peer === 'bullmq') {
		more.REDIS = `${here}/redis${once}`;
		execFileSync('redis-server', ['--version']);
		servers.push(run('redis-server', ['--port', '0', '--unixsocket', more.REDIS, '--save', '']));
	}
	if (peer === 'restate') {
		const [inlet, admin, nodes, port] = await freePorts(4);
		more.RESTATE = `http://127.0.0.1:${inlet} http://127.0.0.1:${admin} ${port}`;
		servers.push(run(`${here}/node_modules/.bin/restate-server`, ['--base-dir', `${here}/restate${once}`], {
			RESTATE_INGRESS__BIND_ADDRESS: `127.0.0.1:${inlet}`,
			RESTATE_ADMIN__BIND_ADDRESS: `127.0.0.1:${admin}`,
			RESTATE_BIND_ADDRESS: `127.0.0.1:${nodes}`,
			RESTATE_DISABLE_TELEMETRY: 'true',
		}));
		await until(() => fetch(`http://127.0.0.1:${admin}/health`).then((a) => a.ok, () => false), COMES_S);
	}
	if (peer === 'temporal') {
		const [port] = await freePorts(1);
		more.TEMPORAL = `127.0.0.1:${port}`;
		execFileSync('temporal', ['--version']);
		servers.push(run('temporal', ['server', 'start-dev', '--headless', '--port', port],
			{ TEMPORAL_VERSION_CHECK_DISABLED: '1' }));
		await until(() => spawnSync('temporal', ['operator', 'namespace', 'describe', 'default',
			'--address', more.TEMPORAL]).status === 0, COMES_S);
	}
	return more;
}

function peerWorker(peer, more) {
	let worker;
	return {
		order(number, input) {
			worker = run('node', ['worker.mjs', peer, number, input], more);
		},
		async kill() {
			worker.kill('SIGKILL');
			await worker.ended;
			if (peer === 'graphile-worker')		// four hours later
				await query(more.DATABASE, `UPDATE graphile_worker._private_jobs
					SET locked_at = locked_at - interval '4 hours'`);
		},
		async end(number) {
			worker = run('node', ['worker.mjs', peer, number], more);
			const status = await Promise.race([worker.ended, pause(GOES_ON_S * 1000)]);
			worker.kill('SIGKILL');
			if (status > 0)
				throw new Error(worker.said);
			return status === 0 ? 'picture' : 'no picture';
		},
	};
}

// A script without a queue or steps.
function scriptWorker() {
	const start = (number, input) => run(PAYONCE, ['run', `script-${number}`, '--', 'node', 'worker.mjs', 'script', number, input]);
	let script, wish;
	return {
		order(number, input) {
			script = start(number, wish = input);
		},
		async kill() {
			script.kill('SIGKILL');
			await script.ended;
		},
		end: async (number) => await start(number, wish).ended === 0 ? 'picture' : 'no picture',
	};
}

// payonced starts the next worker by itself.
function payonceWorker() {
	let task;
	const status = () => JSON.parse(payonce('show', task, '--json')).status;
	return {
		order(number, input) {
			task = payonce('enqueue', 'image', input).trim();
		},
		async kill() {
			const payonced = readFileSync(`${SANDBOX}/run/payonced.pid`, 'utf8').trim();
			const [pid] = execFileSync('pgrep', ['-P', payonced, '-f', 'image (submit task|poll)']).toString().split('\n');
			process.kill(Number(pid), 'SIGKILL');
		},
		async end() {
			await until(() => !['PENDING', 'RUNNING', 'SUBMITTED'].includes(status()), GOES_ON_S);
			return { SUCCEEDED: 'picture', OUTCOME_UNKNOWN: 'a person is asked' }[status()] ?? 'no picture';
		},
	};
}

// the columns: when the worker is killed, and by which line of the bill one sees that it is there
const moments = [
	['ordering', { delay_ms: 3000 }, (row) => row !== undefined],
	['waiting', { latency_ms: 4000 }, (row) => row?.polls + row?.streams > 0],
];

async function killed(worker) {
	const cells = [];
	for (const [moment, mock, isThere] of moments) {
		const since = (await bill()).length;
		worker.order(moment, JSON.stringify({ prompt: 'a red fox', mock }));
		if (!await until(async () => isThere((await bill(since))[0]), COMES_S))
			throw new Error(`its worker never was ${moment}`);
		await worker.kill();
		const end = await worker.end(moment);
		cells.push(`${await charges(since)}, ${end}`);
	}
	return cells;
}

const line = (...cells) => console.log(cells.map((cell) => cell.padEnd(32)).join('').trim());
const title = (name, from, once) => `${name} ${version(from)}${once ? `, ${once}` : ''}`;
const isWanted = ([name]) => only.length === 0 || only.includes(name);

line('CHARGES, WORKER KILLED WHILE', 'IT ORDERS', 'IT WAITS FOR THE PICTURE');
for (const [peer, from, once] of peers.filter(isWanted)) {
	try {
		line(title(peer, from, once), ...await killed(peerWorker(peer, await prepare(peer, once))));
	} catch (error) {
		line(title(peer, from, once), `not measured: ${error.message}`);
	}
}
if (isWanted(['script']))
	line('a script, by payonce run', ...await killed(scriptWorker()));
if (isWanted(['payonce']))
	line('payonce', ...await killed(payonceWorker()));

console.log();
line('CHARGES, CONNECTION BROKEN', '', 'THE CALLER IS TOLD');
for (const [client, from, once = ''] of clients.filter(isWanted)) {
	const since = (await bill()).length;
	const caller = run('node', ['clients.mjs', client], { ONCE: once });
	await caller.ended;
	line(client === from ? title(client, from, once) : `${title(from, from)}, ${client}`,
		`${await charges(since)}`, caller.said.trim());
}
process.exit();

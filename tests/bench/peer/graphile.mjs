// graphile.mjs - the same generations as payonce's, run by graphile-worker.
//
//	node graphile.mjs CONNINFO URL FOLDER TASKS IN-FLIGHT
//
// A job orders a picture, asks until it is there, takes the result and the
// file, and keeps both: what an application writes that has this queue and no
// payonce.  It says how many jobs a second that were, and what one cost it in
// processor time.
import { writeFile } from 'node:fs/promises';
import { Logger, run } from 'graphile-worker';
import pg from 'pg';

const [conninfo, base, folder, tasks, inFlight] = process.argv.slice(2);
const words = new URLSearchParams(conninfo.replaceAll(' ', '&'));
const database = `postgresql:///${words.get('dbname')}?${words}`;
const headers = { authorization: 'Key mock-key', 'content-type': 'application/json' };
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

async function ask(url, options) {
	const answer = await fetch(url, { headers, ...options });
	if (!answer.ok)
		throw new Error(`${url}: ${answer.status}`);
	return answer.json();
}

async function image(input, helpers) {
	const order = await ask(`${base}/fal-ai/flux/dev`, { method: 'POST', body: JSON.stringify(input) });
	do
		await pause(10);	// as payonce does here
	while ((await ask(order.status_url)).status !== 'COMPLETED');
	const result = await ask(order.response_url);
	const file = await fetch(result.images[0].url);
	await writeFile(`${folder}/${helpers.job.id}`, Buffer.from(await file.arrayBuffer()), { flush: true });
	await helpers.query('INSERT INTO peer_result VALUES ($1, $2)', [helpers.job.id, result]);
}

const db = new pg.Client(database);
await db.connect();
await db.query('CREATE TABLE peer_result (id bigint, result jsonb)');
const runner = await run({
	connectionString: database,
	concurrency: Number(inFlight),
	maxPoolSize: Number(inFlight) + 2,
	logger: new Logger(() => (level, text) => {
		if (level === 'error' || level === 'warning')
			console.error(text);
	}),
	taskList: { image },
	// These options make it fetch and complete jobs in batches.
	preset: { worker: { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 } },
});

// All jobs appear at once, so that filling the queue is no part of the time.
async function drain(count) {
	let left = count, over;
	const end = new Promise((done) => { over = done; });
	const one = () => --left || over();

	runner.events.on('job:success', one);
	await db.query(`SELECT count(graphile_worker.add_job('image', '{}')) FROM generate_series(1, ${count})`);
	const start = performance.now(), before = process.cpuUsage();
	await end;
	const used = process.cpuUsage(before);
	runner.events.off('job:success', one);
	return [(performance.now() - start) / 1000, (used.user + used.system) / 1000];
}

await drain(64);	// now its connections are up and its code is warm
const [seconds, ms] = await drain(Number(tasks));
console.log(`${(tasks / seconds).toFixed(0)} tasks/s (${tasks} in ${seconds.toFixed(2)} s), ` +
	`${(ms / tasks).toFixed(2)} ms of processor time each`);
await runner.stop();
await db.end();

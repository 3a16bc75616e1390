// graphile.mjs - the same generations as payonce's, run by graphile-worker.
//
//	node graphile.mjs CONNINFO URL FOLDER TASKS IN-FLIGHT
//
// A job orders a picture, asks until it is there, takes the result and the
// file, and keeps both: what an application writes that has this queue and no
// payonce.  It says how many jobs a second that were, and what one cost it in
// processor time.
import { Logger, run } from 'graphile-worker';
import pg from 'pg';
import { awaitResult, database, download, inFlight, measure, submit } from './generation.mjs';

async function image(input, helpers) {
	const result = await awaitResult(await submit(input));
	await download(result, helpers.job.id);
	await helpers.query('INSERT INTO peer_result VALUES ($1, $2)', [helpers.job.id, result]);
}

const db = new pg.Client(database);
await db.connect();
await db.query('CREATE TABLE peer_result (id bigint, result jsonb)');
const runner = await run({
	connectionString: database,
	concurrency: inFlight,
	maxPoolSize: inFlight + 2,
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
	return { end: end.then(() => runner.events.off('job:success', one)) };
}

await measure(drain);
await runner.stop();
await db.end();

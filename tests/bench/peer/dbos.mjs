// dbos.mjs - the same generations as payonce's, as workflows of DBOS.
//
// Like payonce, it commits the start, the request id, the result and the end.  The workflows
// are started directly, so that the polling interval of its queues does not limit it.
import { DBOS } from '@dbos-inc/dbos-sdk';
import { awaitResult, database, download, inFlight, measure, submit } from './generation.mjs';

DBOS.setConfig({ name: 'peer', systemDatabaseUrl: database, systemDatabasePoolSize: inFlight + 2, logLevel: 'error' });
const image = DBOS.registerWorkflow(async (/** @type {object} */ input) => {
	const order = await DBOS.runStep(() => submit(input), { name: 'submit' });
	const result = await DBOS.runStep(() => awaitResult(order), { name: 'result' });
	// The workflow's own end records the download, which is safe to repeat.
	await download(result, DBOS.workflowID);
}, { name: 'image' });
await DBOS.launch();

await measure(async (count) => {
	let left = count;
	async function slot() {
		while (left-- > 0)
			await image({});
	}
	return { end: Promise.all(Array.from({ length: inFlight }, slot)) };
});
await DBOS.shutdown();

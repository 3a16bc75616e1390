// generation.mjs - the arguments, requests and report that the peers share.
//
//	node PEER.mjs CONNINFO URL FOLDER TASKS IN-FLIGHT
import { writeFile } from 'node:fs/promises';

const [conninfo, base, folder, tasks, slots] = process.argv.slice(2);
const words = new URLSearchParams(conninfo.replaceAll(' ', '&'));
const headers = { authorization: 'Key mock-key', 'content-type': 'application/json' };

export const database = `postgresql://${words.get('user')}@localhost/${words.get('dbname')}?${words}`;
export const inFlight = Number(slots);

/** @param {string} url  @param {RequestInit} [options] */
async function ask(url, options) {
	const answer = await fetch(url, { headers, ...options });
	if (!answer.ok)
		throw new Error(`${url}: ${answer.status}`);
	return answer.json();
}

/** @param {object} input */
export function submit(input) {
	return ask(`${base}/fal-ai/flux/dev`, { method: 'POST', body: JSON.stringify(input) });
}

/** Polls as often as payonce does here.  @param {{status_url: string, response_url: string}} order */
export async function awaitResult(order) {
	do
		await new Promise((done) => setTimeout(done, 10));
	while ((await ask(order.status_url)).status !== 'COMPLETED');
	return ask(order.response_url);
}

/** @param {{images: {url: string}[]}} result  @param {string} name */
export async function download(result, name) {
	const file = await fetch(result.images[0].url);
	await writeFile(`${folder}/${name}`, Buffer.from(await file.arrayBuffer()), { flush: true });
}

/** Times the work that begin() starts, after a warm-up.  @param {(count: number) => Promise<{end: Promise<unknown>}>} begin */
export async function measure(begin) {
	await (await begin(64)).end;
	const { end } = await begin(Number(tasks));
	const start = performance.now(), before = process.cpuUsage();
	await end;
	const seconds = (performance.now() - start) / 1000, used = process.cpuUsage(before);
	console.log(`${(tasks / seconds).toFixed(0)} tasks/s (${tasks} in ${seconds.toFixed(2)} s), ` +
		`${((used.user + used.system) / 1000 / tasks).toFixed(2)} ms of processor time each`);
}

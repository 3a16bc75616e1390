// work.mjs - a task's requests, which all peers share: a submit, polls, the result and a synced download.
import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * `every` is the poll interval in ms.  `once` allows one attempt.
 * Only payonce knows `customers`, the number of those who order, and `steps`, the length of a job.
 * @typedef {{id: string, kind: string, input: object, every: number, once?: boolean, customers?: number, steps?: number}} Task
 * @typedef {{status_url: string, response_url: string}} Order
 */

const { VENDOR, FOLDER } = process.env;
const headers = { authorization: 'Key mock-key', 'content-type': 'application/json' };

/** @param {string} url  @param {RequestInit} [options] */
async function ask(url, options) {
	const response = await fetch(url, { headers, ...options });
	if (!response.ok)
		throw new Error(`${url}: ${response.status}`);
	return response.json();
}

/** @param {Task} task */
export function submit(task) {
	return ask(`${VENDOR}/fal/fal-ai/flux/dev`, { method: 'POST', body: JSON.stringify(task.input) });
}

/** @param {Order} order */
export async function isDone(order) {
	return (await ask(order.status_url)).status === 'COMPLETED';
}

/** @param {Order} order */
export function result(order) {
	return ask(order.response_url);
}

/** @param {Order} order  @param {number} every  @param {() => void} [heartbeat] */
export async function awaitResult(order, every, heartbeat) {
	do {
		await sleep(every);
		heartbeat?.();
	} while (!await isDone(order));
	return result(order);
}

/** @param {{images: {url: string}[]}} made  @param {string} name */
export async function download(made, name) {
	const file = await fetch(made.images[0].url);
	await writeFile(`${FOLDER}/${name}`, Buffer.from(await file.arrayBuffer()), { flush: true });
	return name;
}

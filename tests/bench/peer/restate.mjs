// restate.mjs - tasks as invocations of Restate, with a durable step for the submit and one for the result.
import http2 from 'node:http2';
import * as restate from '@restatedev/restate-sdk';
import { awaitResult, download, isDone, result, submit } from './work.mjs';

/** @param {restate.Context} context  @param {import('./work.mjs').Order} order  @param {number} every */
async function awaitDurably(context, order, every) {
	if (every <= 1000)
		return context.run('result', () => awaitResult(order, every));
	// By default Restate aborts a long step, and it advises durable sleeps instead.
	do
		await context.sleep(every);
	while (!await context.run('poll', () => isDone(order)));
	return context.run('result', () => result(order));
}

/** @param {restate.Context} context  @param {import('./work.mjs').Task} task */
async function run(context, task) {
	const order = await context.run('submit', () => submit(task));
	const made = await awaitDurably(context, order, task.every);
	// The invocation's own end records the download, which is safe to repeat.
	return download(made, task.id);
}

const retryPolicy = { maxAttempts: 1, onMaxAttempts: 'pause' };
const services = [
	restate.service({ name: 'image', handlers: { run } }),
	restate.service({ name: 'once', handlers: { run }, options: { retryPolicy } }),
];
const server = http2.createServer({ maxSessionMemory: 1000 }, restate.createEndpointHandler({ services }));
server.listen(process.env.WORKER_PORT, '127.0.0.1', () => console.log('ready'));

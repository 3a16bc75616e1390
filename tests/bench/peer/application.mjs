// application.mjs - orders tasks for the benchmark.
//
// Each line of its input is {count, callers, wait, task}: that many callers order `count` tasks in all, each under
// a new key, and await each one if `wait` is true.  When they are done, it prints the longest time in ms
// that one of them took.
import { randomUUID } from 'node:crypto';
import { createInterface } from 'node:readline';

/** @param {(task: import('./work.mjs').Task, wait: boolean) => Promise<unknown>} order */
export async function serve(order) {
	console.log('ready');
	for await (const line of createInterface({ input: process.stdin })) {
		const { count, callers, wait, task } = JSON.parse(line);
		let left = count, longest = 0;
		const caller = async () => {
			while (left-- > 0) {
				const id = randomUUID(), began = performance.now();
				await order({ ...task, id, input: { prompt: `a fox, number ${id}`, ...task.input } }, wait);
				longest = Math.max(longest, performance.now() - began);
			}
		};
		await Promise.all(Array.from({ length: callers }, caller));
		console.log(`done\n${longest}`);
	}
}

// caller.mjs ENGINE - an application that orders from a server, through that engine's own client.
import { serve } from './application.mjs';

const { PORT, KEY } = process.env;
const url = `http://127.0.0.1:${PORT}`;

/** Each step takes the picture of the one before.  @param {number} length  @param {{kind: string, input: object}} first */
function chain(length, first) {
	const steps = { step0: first };
	for (let n = 1; n < length; n++)
		steps[`step${n}`] = { ...first, input: { ...first.input, image_url: { from: `step${n - 1}`, as: 'url' } } };
	return steps;
}

const clients = {
	async payonce() {
		const { Payonce } = await import('./payonce-client/index.js');
		const payonce = new Payonce({ url, key: KEY });
		await serve(async ({ id, kind, input, customers, steps }, wait) => {
			const customer = customers ? `customer ${Math.floor(Math.random() * customers)}` : undefined;
			const ordered = steps
				? await payonce.createJob(id, { customer, steps: chain(steps, { kind, input }) })
				: await payonce.createTask(id, { customer, kind, input });
			if (!wait)
				return;
			const ended = await (steps ? payonce.waitForJob(ordered.id) : payonce.waitForTask(ordered.id));
			if (ended.status !== 'SUCCEEDED')
				throw new Error(`${ended.url} is ${ended.status}: ${ended.detail}`);
		});
	},

	async restate() {
		const { connect, rpc } = await import('@restatedev/restate-sdk-clients');
		const ingress = connect({ url });
		await serve((task, wait) => {
			const service = { name: task.once ? 'once' : 'image' };
			const options = { idempotencyKey: task.id };
			if (wait)
				return ingress.serviceClient(service).run(task, rpc.opts(options));
			return ingress.serviceSendClient(service).run(task, rpc.sendOpts(options));
		});
	},

	async temporal() {
		const { Client, Connection } = await import('@temporalio/client');
		const { workflow } = new Client({ connection: await Connection.connect({ address: `127.0.0.1:${PORT}` }) });
		await serve((task, wait) => {
			const options = { taskQueue: 'image', workflowId: task.id, args: [task] };
			return wait ? workflow.execute('image', options) : workflow.start('image', options);
		});
	},
};
await clients[process.argv[2]]();

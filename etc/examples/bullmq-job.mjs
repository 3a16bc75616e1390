// A BullMQ job of three paid calls.  If its worker dies, the next one replays the finished calls
// and takes over the one in flight.  See doc/reference/SDKS.md.
//
//	npm install bullmq ioredis openai
//	node bullmq-job.mjs 'a red fox'		# adds a job and works; without a subject it only works
import { randomUUID } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { Queue, Worker } from "bullmq";
import OpenAI from "openai";

const { PAYONCE_GATEWAY = "http://127.0.0.1:8790", PAYONCE_KEY, REDIS_PORT = 6379 } = process.env;
const connection = { host: "127.0.0.1", port: Number(REDIS_PORT) };

/** @param {import("bullmq").Job<{ subject: string }>} job */
async function draw(job) {
	// The name outlives the worker, and the attempt is new at each start.  The timestamp keeps a
	// job apart from an earlier one that had the same id.
	const name = encodeURIComponent(`${job.queueName}-${job.id}-${job.timestamp}`);
	if (!PAYONCE_KEY) throw new Error("Set PAYONCE_KEY to a key from `payonce gateway --add NAME`");
	const openai = new OpenAI({ apiKey: PAYONCE_KEY,
		baseURL: `${PAYONCE_GATEWAY}/run/${name}/${randomUUID()}/openai/v1` });

	for (const style of ["ink", "oil", "chalk"]) {
		const { data } = await openai.images.generate({ model: "gpt-image-2.6-flare",
			prompt: `${job.data.subject}, in ${style}` });
		if (!data?.[0].b64_json)
			throw new Error("the response has no picture");
		await writeFile(`bullmq-${job.id}-${style}.png`, data[0].b64_json, "base64");
	}
}

if (process.argv[2])
	await new Queue("pictures", { connection }).add("draw", { subject: process.argv[2] });
// A job that is wrongly taken for stalled costs nothing more, so the lock can be short.
new Worker("pictures", draw, { connection, lockDuration: 4000, stalledInterval: 2000,
	maxStalledCount: 10 }).on("failed", (job, error) => console.error(job?.id, error));

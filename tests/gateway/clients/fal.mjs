// fal.mjs - fal's client: the queue, through proxyUrl.
import assert from "node:assert/strict";
import { createFalClient } from "@fal-ai/client";
import { bill, gateway } from "./bill.mjs";

const fal = createFalClient({ credentials: "mine",
    proxyUrl: { url: gateway + "/fal", when: "always" } });
const model = "fal-ai/flux/dev";

function draw(mock) {
	return fal.subscribe(model, { input: { prompt: "a fox", mock },
	    pollInterval: 100 });
}

await bill("one picture", [1, 1], async () => {
	const answer = await draw();
	assert.match(answer.data.images[0].url, /\.png/);
	assert.match(answer.requestId, /^[-0-9a-f]{36}$/);
});
await bill("a failure is the model's own", [1, 1], async () => {
	await assert.rejects(draw({ end: "done_422" }), (e) =>
	    e.status === 422 && e.fieldErrors[0].msg === "the model gave up");
});
await bill("a lost one", [1, 1], async () => {
	for (let i = 0; i < 3; i++)
		await assert.rejects(draw({ submit: "drop_after_read" }),
		    (e) => e.status === 424);
});
await bill("one that is canceled", [1, 1], async () => {
	// The poll worker sends a cancel too, and either may arrive first.
	const mock = { never: true, cancel: ["pending", "pending"] };
	const { request_id: requestId } = await fal.queue.submit(model,
	    { input: { prompt: "a fox", mock } });
	let now;
	do
		now = await fal.queue.status(model, { requestId });
	while (now.status !== "IN_PROGRESS");
	await fal.queue.cancel(model, { requestId });
	do
		now = await fal.queue.status(model, { requestId });
	while (now.status !== "COMPLETED");
});
await bill("another host, and a path that is no queue", [0, 0], async () => {
	for (const url of ["https://queue.example/fal-ai/flux/dev",
	    "https://fal.run/fal-ai/flux/dev"]) {
		const answer = await fetch(gateway + "/fal", { method: "POST",
		    headers: { "x-fal-target-url": url }, body: "{}" });
		assert.equal(answer.status, 404);
	}
});

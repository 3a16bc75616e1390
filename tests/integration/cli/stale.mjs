// stale.mjs - Ann submits forms that were open while Bob changed their subject; see t_support.sh.
import assert from "node:assert/strict";
import { bills, charges, enter, fill, fillId, page, park, payonce, picture, reaches, requestOf, sql, text, visit } from "./operator.mjs";

const column = (task, name) => sql(`SELECT ${name} FROM payonce.generation_task WHERE id = ${task}`);
const asBob = (task, action, ...more) => payonce("resolve", task, action, ...more, "--actor", "bob", "--note", "by bob");

async function isRefused(pattern) {
	assert.match(await text(), pattern);
	assert.match(await text(), /Nothing was done/);
	assert.doesNotMatch(await text(), /decided|corrected$/m);
}

async function open(path, action) {
	await visit(path);
	await page.click(`button[value=${action}]`);
	await fill("note", "by ann");
}

// Fred's request never ends, so a take-back of its id leaves the task's number and attempt as they were.
async function takeBack() {
	const slow = { never: true };
	const erin = await park("for Erin", "Erin"), fred = await park("for Fred", "Fred", ", job_id => 78", slow);
	asBob(erin, "adopt", "--request-id", requestOf(fred));
	await open(`/task/${erin}`, "unadopt");
	asBob(erin, "unadopt");
	await enter();
	await isRefused(/bob already took its id back at/);

	asBob(erin, "adopt", "--request-id", requestOf(fred));
	await open(`/task/${erin}`, "unadopt");
	assert.match(await text(), new RegExp(`loses the id ${requestOf(fred)}`));
	asBob(erin, "unadopt");
	asBob(erin, "adopt", "--request-id", requestOf(erin));
	await reaches(erin, "SUCCEEDED");
	await enter();
	await isRefused(/bob already asked the provider for it at/);
	await picture("stale-take-back");
	await page.click("a[href^='/confirm/']");
	assert.match(await text(), /has changed since it was shown: bob/);
	assert.equal(await text("main button"), undefined);
	assert.equal(column(erin, "status, retried_as, jsonb_array_length(result->'artifacts')"), "SUCCEEDED||1");
	assert.equal(bills(erin), 1);
	return fred;
}

async function enteredId(task) {
	await visit(`/?task=${task}`);
	await fillId(task, "mistyped");
	await page.click("button[value=found]");
	await fill("note", "by ann");
	asBob(task, "adopt", "--request-id", requestOf(task));
	await enter();
	assert.match(await text(), /bob already asked the provider for it.*1 task was already decided/s);
	assert.equal(column(task, "remote_request_id"), requestOf(task));
	asBob(task, "unadopt");
}

// The task is parked at the same attempt again, so only the change tells that Ann has not seen it.
async function requeueAndCancel(task) {
	await open(`/?task=${task}`, "requeue");
	await page.ask(`document.querySelector("[name=force]")?.click()`);
	asBob(task, "adopt", "--request-id", requestOf(task));
	asBob(task, "unadopt");
	await page.click("button.costs");
	await isRefused(/bob already took its id back/);

	await visit("/job/78");
	await page.click("[value=cancel]");
	asBob(task, "adopt", "--request-id", requestOf(task));
	await page.click("[value=cancel]");
	await isRefused(/bob already asked the provider for it/);
	assert.deepEqual([column(task, "attempt, cancel_requested_at"), bills(task)], ["1|", 1]);
	asBob(task, "unadopt");
}

async function sameIdTwice(task) {
	const other = await park("for Gil", "Gil");
	await visit("/");
	await fillId(task, requestOf(other));
	await page.click("button[value=found]");
	assert.equal(await text("main button"), "Ask for them again");

	asBob(task, "failed", "--cost", "0.03");
	const third = await park("for Hal", "Hal");
	await visit("/");
	await fillId(other, requestOf(third));
	await fillId(third, ` ${requestOf(third)}`);
	await page.click("button[value=found]");
	assert.match(await text(), new RegExp(`#${other}: the id \\S+ was also entered for task ${third}`));
	assert.equal(await text("[name=note]"), undefined);
	await picture("same-id");

	asBob(third, "adopt", "--request-id", requestOf(third));
	await visit(`/?task=${other}`);
	await fillId(other, requestOf(third));
	await page.click("button[value=found]");
	assert.match(await text(), new RegExp(`task ${third} has the id \\S+ already`));
	assert.equal(await text("[name=note]"), undefined);
	asBob(other, "adopt", "--request-id", requestOf(other));
}

async function correction(task) {
	await open(`/task/${task}`, "correct");
	await fill("cost", "0.01");
	asBob(task, "correct", "--cost", "0.02");
	await enter();
	await isRefused(/bob already corrected its amount/);

	await open(`/task/${task}`, "correct");
	await fill("cost", "0.02");
	await enter();
	await isRefused(/it has that amount already/);

	await open(`/task/${task}`, "correct");
	await fill("cost", "0.03");
	await enter();
	assert.match(await text(), new RegExp(`1 amount corrected\\s+#${task}`));
}

async function correctionOfSeveral() {
	const tasks = [await park("one", "Ivy"), await park("two", "Ivy")];
	payonce("resolve", ...tasks, "failed", "--cost", "0.30", "--actor", "ann", "--note", "in bulk");
	await visit("/");
	await page.click("[data-key=decisions] summary", false);
	await page.click("[data-key=decisions] button");
	await fill("note", "a slip");
	await fill("cost", "0.03");
	await enter();
	assert.match(await text(), /2 amounts corrected/);
	assert.deepEqual(tasks.map((task) => Number(column(task, "cost_actual"))), tasks.map(charges));
}

// A page would update itself, so its form is copied.
async function holds() {
	const copy = (action) => page.ask(`(() => {
		const button = document.querySelector("[data-key=speech] button[value=${action}]");
		return new URLSearchParams(new FormData(button.form, button)).toString().replace("note=", "note=by+ann");
	})()`);
	const post = (body) => page.ask(`fetch("/kind", { method: "POST", body: ${JSON.stringify(body)} }).then((r) => r.text())`);
	const hold = () => sql("SELECT detail FROM payonce.kind_hold WHERE kind = 'speech'");

	await visit("/live");
	const holdForm = await copy("hold");
	sql("SELECT payonce.hold('speech', 'bob', 'a first reason')");
	assert.match(await post(holdForm), /Nothing was done.*bob has held it at .*: a first reason/s);
	await visit("/live");
	const resumeForm = await copy("release");
	sql("SELECT payonce.hold('speech', 'carl', 'a graver reason')");
	assert.match(await post(resumeForm), /Nothing was done.*carl has held it at .*: a graver reason/s);
	assert.equal(hold(), "carl: a graver reason");
	await visit("/live");
	await page.click("[data-key=speech] button[value=release]");
	assert.equal(hold(), "");
	assert.match(await post(resumeForm), /Nothing was done.*ann has resumed it/s);
}

async function retryOfMoreThanWasShown() {
	const failing = (prompt) => ({ kind: "image", input: { prompt, mock: { end: "failed" } } });
	const steps = { left: failing("left"), right: failing("right"), both: { kind: "clip", input: {}, after: ["left", "right"] } };
	const job = sql(`SELECT payonce.enqueue_job($$${JSON.stringify({ steps })}$$)`);
	const [left, right, both] = ["left", "right", "both"].map((step) =>
	    sql(`SELECT id FROM payonce.generation_task WHERE job_id = ${job} AND step = '${step}'`));
	await reaches(left, "FAILED");
	await reaches(right, "FAILED");
	sql("SELECT payonce.hold('image', 'bob', 'not yet')");
	await visit(`/task/${left}`);
	await page.click("[value=retry]");
	assert.match(await text(), /1 task, about \$0\.03/);
	sql(`SELECT payonce.retry(${right}, 'bob')`);
	await page.click("button.costs");
	await isRefused(new RegExp(`would now also buy task ${both}, since bob has retried task ${right}`));
	assert.deepEqual([left, both].map((task) => column(task, "retried_as")), ["", ""]);
	sql(`SELECT count(*) FROM payonce.cancel_job(${job}); SELECT payonce.release_kind('image', 'bob')`);
}

try {
	const task = await takeBack();
	await enteredId(task);
	await requeueAndCancel(task);
	await sameIdTwice(task);
	await correction(task);
	await correctionOfSeveral();
	await holds();
	await retryOfMoreThanWasShown();
	assert.deepEqual(page.complaints, []);
} finally {
	await page.close();
}

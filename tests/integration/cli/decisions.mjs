// decisions.mjs - an operator reloads, goes back, double-clicks and mistypes; see t_decisions.sh.
import assert from "node:assert/strict";
import { back, bills, enter, fill, leave, order, page, park, picture, reaches, reload, sees, sql, text, until, visit }
    from "./operator.mjs";

const ticked = () => page.ask(`[...document.querySelectorAll("[name=id]:checked")].map((box) => box.value)`);
const valueOf = (name) => page.ask(`document.querySelector("[name=${name}]").value`);
const attemptOf = (task) => sql(`SELECT attempt FROM payonce.generation_task WHERE id = ${task}`);
const latency = (ms) => page.send("Network.emulateNetworkConditions",
    { offline: false, latency: ms, downloadThroughput: -1, uploadThroughput: -1 });

async function openRequeue(task) {
	await visit(`/task/${task}`);
	await page.click("a[href*='?task=']");
	await page.click("button[value=requeue]");
	// After a closed connection, the request cannot still be running, so there may be no such box.
	await page.ask(`document.querySelector("[name=force]")?.click()`);
	await fill("note", "not there");
}

// The open form, as a second click would send it.
const copyForm = () => page.ask(`[document.querySelector("main form").getAttribute("action"),
    new URLSearchParams(new FormData(document.querySelector("main form"), document.querySelector("form button"))).toString()]`);
const post = ([action, body]) => page.ask(`fetch("${action}", { method: "POST", body: ${JSON.stringify(body)} })
    .then((response) => response.text())`);

async function repeatedRequeue(task) {
	await openRequeue(task);
	assert.match(await text(), /1 task for about \$0\.03.*scene 0.*Customer: Grace 0.*\$0\.03/s);
	await picture("confirm");
	const form = await copyForm();
	await enter();
	assert.match(await text(), /1 task decided/);
	await reaches(task, "OUTCOME_UNKNOWN", 2);
	await reload();
	assert.match(await text(), /1 task decided/);
	assert.match(await post(form), /ann already sent it again at .*1 task was already decided/s);
	await back();
	assert.match(await text(), /ann already sent it again/);
	assert.equal(await text("button"), undefined);
	assert.deepEqual([attemptOf(task), bills(task)], ["2", 2]);
}

// The first click has bought the task, which is parked again, before its response arrives.
async function doubleClick(task) {
	await openRequeue(task);
	const [x, y] = await page.ask(`(() => {
		const box = document.querySelector("button.costs").getBoundingClientRect();
		return [box.x + 9, box.y + 9];
	})()`);
	const click = (clickCount) => Promise.all(["mousePressed", "mouseReleased"].map((type) =>
	    page.send("Input.dispatchMouseEvent", { type, x, y, button: "left", clickCount })));
	await leave(async () => {
		await latency(3000);
		await click(1);
		await reaches(task, "OUTCOME_UNKNOWN", 3);
		await click(2);
		await latency(0);
	});
	await sees(/1 task (was already )?decided/);
	await picture("repeat");
	assert.deepEqual([attemptOf(task), bills(task)], ["3", 3]);
}

async function selection(tasks) {
	const [, second, third] = tasks;
	await visit("/");
	assert.equal((await ticked()).length, tasks.length);
	await page.click("[data-tick=none]", false);
	await page.click(`[value="${second}.1"]`, false);
	await picture("home");
	await page.click("button[value=failed]");
	await fill("note", "nobody wants it");
	await fill("cost", "$0.03");
	await enter();
	assert.match(await text(), /an amount is written like 0\.03.*scene 1/s);
	assert.deepEqual([await valueOf("id"), await valueOf("note"), await valueOf("cost")],
	    [`${second}.1`, "nobody wants it", "$0.03"]);
	await leave(() => page.click("[data-back]", false));
	assert.deepEqual(await ticked(), [`${second}.1`]);

	await page.click("button[value=failed]");
	await fill("note", "nobody wants it");
	await enter();
	await back();
	await back();
	await until("the list without that task", () => page.ask(`!document.querySelector('[value="${second}.1"]')`));
	assert.deepEqual(await ticked(), []);

	await visit(`/task/${third}`);
	await page.click("a[href*='?task=']");
	assert.deepEqual(await ticked(), [`${third}.1`]);
}

async function repeatedRetry(task) {
	await visit(`/task/${task}`);
	await page.click("[value=retry]");
	assert.match(await text(), /scene 1.*Customer: Grace 1.*\$0\.03/s);
	const form = await copyForm();
	await page.click("button.costs");
	await reload();
	assert.match(await text(), /1 task ordered again/);
	assert.match(await post(form), /already retried as #\d+.*1 task was already ordered again/s);
}

async function cancelAfterFreeRefusal() {
	const task = order({ prompt: "throttled", mock: { submit: "status:429", retry_after: 3600 } }, ", run_at => '2100-01-01'");
	await visit(`/task/${task}`);
	await page.click("[value=cancel]");
	sql(`UPDATE payonce.generation_task SET run_at = now() WHERE id = ${task}`);
	await reaches(task, "PENDING", 2);
	await page.click("[value=cancel]");
	assert.match(await text(), /1 task canceled/);
	await reaches(task, "CANCELED", 2);
}

async function cancels() {
	const parked = await park("a step", "Ada", ", job_id => 77");
	await visit("/job/77");
	await page.click("[value=cancel]");
	sql(`SELECT payonce.resolve(${parked}, 'requeue', 'bob', 'wanted', force => true)`);
	await reaches(parked, "OUTCOME_UNKNOWN", 2);
	await page.click("[value=cancel]");
	assert.match(await text(), /bob already sent it again.*Nothing was done/s);
	assert.equal(sql(`SELECT unwanted FROM payonce.parked WHERE id = ${parked}`), "");

	const later = order({ prompt: "later" }, ", run_at => '2100-01-01'");
	for (const [task, path, outcome] of [[parked, "/job/77", /stays parked.*1 task canceled/s],
	    [later, `/task/${later}`, /1 task canceled/]]) {
		await visit(path);
		await page.click("[value=cancel]");
		const form = await copyForm();
		await page.click("[value=cancel]");
		assert.match(await text(), outcome);
		assert.match(await post(form), /ann already canceled it.*1 task was already canceled/s);
		assert.equal(sql(`SELECT actor FROM payonce.task_event WHERE task_id = ${task} AND reason LIKE 'cancel%'`), "ann");
	}
}

try {
	const tasks = [];
	for (let n = 0; n < 6; n++)
		tasks.push(await park(`scene ${n}`, `Grace ${n}`));
	await repeatedRequeue(tasks[0]);
	await doubleClick(tasks[0]);
	await selection(tasks);
	await repeatedRetry(tasks[1]);
	await cancels();
	await cancelAfterFreeRefusal();
	assert.deepEqual(page.complaints, []);
} finally {
	await page.close();
}

// slips.mjs - an operator mistypes amounts and ids, and undoes that; see t_undo.sh.
import assert from "node:assert/strict";
import { bills, enter, fill, fillId, order, page, park, payonce, picture, reaches, reload, requestOf, sees, sql, text, until, visit }
    from "./operator.mjs";

const column = (task, name) => sql(`SELECT ${name} FROM payonce.generation_task WHERE id = ${task}`);
const estimate = () => sql("SELECT trim_scale(cost) FROM payonce.estimate('image')");

async function open(task, action) {
	await visit(`/?task=${task}`);
	await page.click(`button[value=${action}]`);
	await fill("note", "from the dashboard");
}

async function adopt(task, id) {
	await visit(`/?task=${task}`);
	await fillId(task, id);
	await page.click("button[value=found]");
	await fill("note", "found it");
	await enter();
	assert.match(await text(), /1 task decided/);
}

async function requeue(task) {
	await open(task, "requeue");
	await page.ask(`document.querySelector("[name=force]")?.click()`);
	await page.click("button.costs");
}

async function wrongAmount() {
	for (const prompt of ["one", "two", "three"])
		await reaches(order({ prompt }), "SUCCEEDED");
	const task = await park("a fox", "Ada");
	await open(task, "failed");
	await fill("cost", "30");
	await enter();
	assert.match(await text(), /Nothing was decided.*\$30\.00 is more than ten times the estimate of \$0\.03/s);
	// The tick is for the total that it shows.
	await page.click("[name=total]", false);
	await fill("cost", "300");
	await enter();
	assert.match(await text(), /Nothing was decided.*book \$300\.00 for 1 task/s);
	assert.equal(column(task, "status"), "OUTCOME_UNKNOWN");
	await picture("unusual");
	await page.click("[name=total]", false);
	await page.click("button.main");
	assert.match(await text(), /1 task decided.*The books have \$300\.00 for each/s);

	await until("the average", () => Number(estimate()) > 50);
	const waiting = order({ prompt: "of another customer" }, ", customer => 'Grace'");
	await visit("/");
	await sees(/image is held/);
	await visit(`/task/${task}`);
	await page.click("button[value=correct]");
	assert.match(await text(), /has \$300\.00 in the books/);
	await fill("note", "a slip");
	await fill("cost", "0.03");
	await enter();
	assert.match(await text(), /1 amount corrected/);
	assert.equal(estimate(), "0.03");
	await reaches(waiting, "SUCCEEDED");
	assert.equal(sql("SELECT actor, booked, billed FROM payonce.cost_correction"), "ann|300|0.03");
	await visit("/");
	assert.match(await text(), /Nothing waits for you.*ann\s+corrected the amount of #\d+\s+a slip.*ann\s+gave up/s);
}

// As many wrong ids as the kind has slots.
async function wrongIds() {
	const tasks = [];
	for (let n = 0; n < 4; n++)
		tasks.push(await park(`scene ${n}`, "Ada"));
	await visit(`/?task=${tasks[0]}`);
	await fill(`found-${tasks[0]}.1`, "typed");
	await page.click("button[value=failed]");
	assert.match(await text(), /Tasks whose ids you have entered are left out \(1\)/);
	for (const task of tasks)
		await adopt(task, `mistyped-${task}`);
	sql(`SELECT payonce.cancel(${tasks[3]})`);
	await reaches(order({ prompt: "needs a slot" }), "SUCCEEDED");
	for (const task of tasks) {
		await reaches(task, "OUTCOME_UNKNOWN");
		assert.equal(column(task, "reason, remote_request_id"), "id_not_found|");
	}
	await visit("/");
	assert.match(await text(), /4 × image.*does not know the request id that was entered/s);
	await picture("wrong-ids");

	await adopt(tasks[0], requestOf(tasks[0]));
	await reaches(tasks[0], "SUCCEEDED");
	await requeue(tasks[1]);
	await reaches(tasks[1], "OUTCOME_UNKNOWN", 2);
	payonce("resolve", tasks[2], tasks[3], "failed", "--actor", "ann", "--note", "not worth it");
	assert.deepEqual(tasks.map(bills), [1, 2, 1, 1]);
	return tasks[1];
}

// Another key has sent it, until that key is set again.
async function otherAccount() {
	const task = await park("under another key", "Ada");
	const digest = column(task, "key_digest");
	const setDigest = (value) => sql(`UPDATE payonce.generation_task SET key_digest = '${value}' WHERE id = ${task}`);
	setDigest("other");
	await adopt(task, "mistyped");
	await reaches(task, "OUTCOME_UNKNOWN");
	assert.equal(sql(`SELECT cause, request_id FROM payonce.parked WHERE id = ${task}`), "other_key|mistyped");
	setDigest(digest);
	sql(`SELECT payonce.request_rechecks('{${task}}')`);
	await until("the recheck", () => column(task, "payonce.is_rechecking(id)") === "f");
	assert.equal(column(task, "reason, remote_request_id"), "id_not_found|");
	payonce("resolve", task, "failed", "--actor", "ann", "--note", "not worth it");
}

async function lostAgain(task) {
	await requeue(task);
	await reaches(task, "OUTCOME_UNKNOWN", 3);
	const sentence = /Attempt 3: 3 requests may have cost \$0\.09 in all/;
	assert.equal(bills(task), 3);
	for (const path of ["/", "/find?status=parked", `/task/${task}`]) {
		await visit(path);
		assert.match(await text(), sentence, path);
	}
	await open(task, "requeue");
	assert.match(await text(), sentence);
	assert.match(await text(), /1 task for about \$0\.03/);
	assert.match(payonce("resolve", "--kind", "image", "failed", "--actor", "ann", "--note", "x", "--dry-run"), sentence);
	assert.match(payonce("show", task), sentence);
	assert.match(payonce("show", task), /attempt 1 ended by ann.*at\s+risk\s+\$0\.03/s);
}

async function reloadService() {
	const login = `eve:${/: (\w+)\n$/.exec(payonce("console", "--add", "eve"))[1]}`;
	const address = await page.ask("location.origin");
	const status = () => fetch(address, { headers: { Authorization: `Basic ${btoa(login)}`, Connection: "close" } })
	    .then((response) => response.status, () => 0);
	payonce("reload");
	await until("the next console", async () => await status() === 200);
}

async function openForm(task) {
	await open(task, "failed");
	await reloadService();
	await reload();
	assert.match(await text(), new RegExp(`Give them up.*#${task}`, "s"));
	await fill("note", "from the dashboard");
	await reloadService();
	await page.click("button.main");
	await reaches(task, "FAILED", 3);
	assert.equal(column(task, "decided_by, detail"), "ann|from the dashboard");
}

// The task has three attempts, none of which has a bill.
async function severalAmounts(task) {
	const amounts = () => sql(`SELECT string_agg(trim_scale(spent) || '+' || trim_scale(at_risk), ' ' ORDER BY attempt)
	    FROM payonce.attempt_cost WHERE task_id = ${task}`);
	await visit("/money");
	for (const attempt of [1, 3])
		await page.click(`[name=id][value^="${task}.${attempt}"]`, false);
	await picture("unbilled");
	await page.click("button[value=correct]");
	assert.match(await text(), /Attempt 1 of #\d+ has \$0\.03 in the books\s+Attempt 3 of/);
	await fill("note", "from the dashboard");
	await fill("cost", "1");
	await enter();
	assert.match(await text(), /Nothing was decided.*book \$2\.00 for 1 task/s);
	await picture("several");
	await fill("cost", "0.02");
	await enter();
	assert.match(await text(), /2 amounts corrected/);
	assert.equal(amounts(), "0.02+0 0+0.03 0.02+0");
	await visit(`/task/${task}`);
	assert.match(await text(), /entered \$0\.02 for attempt 1.*Without a bill, the books have \$0\.03 for attempt 2/s);
	for (const attempt of [1, 3])
		assert.match(payonce("resolve", task, "correct", "--attempt", attempt, "--cost", "0.03", "--actor", "ann", "--note", "x"),
		    /its attempt 2 has no bill either/);
}

try {
	await wrongAmount();
	await otherAccount();
	const task = await wrongIds();
	await lostAgain(task);
	await openForm(task);
	await severalAmounts(task);
	assert.deepEqual(page.complaints, []);
} finally {
	await page.close();
}

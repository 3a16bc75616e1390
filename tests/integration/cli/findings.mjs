// findings.mjs - Home says when a person is needed, and stops saying so; see t_findings.sh.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { execSync } from "node:child_process";
import { bills, charges, enter, fill, order, page, park, payonce, picture, reaches, requestOf, sees, sql, text, until, visit }
    from "./operator.mjs";

const port = readFileSync(`${process.argv[6]}/mock.port`, "utf8").trim();
const outage = (how) => fetch(`http://127.0.0.2:${port}/_mock/outage/${how}`, { method: "POST" });
const CALM = /Nothing waits for you/;

// The errors of these tasks become a minute older.
async function keepFailing(tasks) {
	const where = `id IN (${tasks}) AND last_error IS NOT NULL`;
	await until("the errors", () => sql(`SELECT count(*) FROM payonce.generation_task WHERE ${where}`) === `${tasks.length}`);
	sql(`SET session_replication_role = replica;
		UPDATE payonce.generation_task SET last_error_at = last_error_at - interval '1 minute',
		    submit_started_at = submit_started_at - interval '1 minute'`);
	sql(`SET session_replication_role = replica;
		UPDATE payonce.generation_task SET finished_at = finished_at - interval '1 minute'`);
}

// The finding leads to a page that shows linked.  It has no command, since the console can do that step.
async function shows(pattern, linked) {
	await visit("/");
	await sees(pattern);
	assert.doesNotMatch(await text(), CALM);
	for (const verb of ["status", "doctor"])
		assert.match(payonce(verb), pattern);
	const commands = payonce("status").match(/(?<=^ {7})payonce .*/gm);
	for (const command of [...commands, ...commands])
		execSync(`./${command}`);
	assert.equal(await text(".finding pre"), undefined);
	await page.click(`${await page.ask(`(() => {
		const card = [...document.querySelectorAll(".finding")].find((e) => ${pattern}.test(e.innerText));
		return '[data-key="' + card.dataset.key + '"]';
	})()`)} a`);
	assert.match(await text(), linked);
	await visit("/");
}

async function refusedConnections() {
	await outage("refuse");
	const task = order({ prompt: "the only order" });
	await until("the outage", () => sql("SELECT count(since) FROM payonce.outage") === "1");
	sql("UPDATE payonce.outage SET since = since - interval '20 seconds'");
	await shows(/the vendor takes no order of kind image/, /the only order|connect/i);
	await outage("off");
	await reaches(task, "SUCCEEDED");
	await sees(CALM);
	assert.equal(bills(task), 1);
}

async function failingPolls() {
	const task = order({ prompt: "at the vendor", mock: { latency_ms: 3000 } });
	await reaches(task, "SUBMITTED");
	await outage("503");
	await keepFailing([task]);
	await shows(/every poll of kind image fails/, /submitted/);
	await outage("off");
	await reaches(task, "SUCCEEDED");
	await sees(CALM);
	assert.equal(bills(task), 1);
}

async function failuresAndNoHost() {
	const tasks = Array.from({ length: 5 }, () => order({ prompt: "a fox", mock: { end: "done_error" } }));
	for (const task of tasks)
		await reaches(task, "FAILED");
	await shows(/5 orders of kind image have failed in a row/, new RegExp(`Task ${tasks[4]}:`));
	const unserved = sql("SELECT payonce.enqueue('dance', '{}')");
	await shows(/1 pending of kind dance, which no running host serves/, /dance\s+pending/);
	await picture("findings");
	payonce("cancel", unserved);
	await reaches(order({ prompt: "a fox" }), "SUCCEEDED");
	await sees(CALM);
}

async function customerAtLimit() {
	payonce("budget", "--customer", "Ada", "--limit", "0.01", "--per", "ever");
	const task = order({ prompt: "too dear" }, ", customer => 'Ada'");
	await shows(/1 order of kind image waits for the limit of a customer/, /Budgets/);
	assert.equal(await text("section.alarm"), undefined);
	await picture("notice");
	payonce("budget", "--customer", "Ada", "--limit", "5", "--per", "ever");
	await reaches(task, "SUCCEEDED");
	await sees(CALM);
}

async function correctedAmount() {
	payonce("budget", "--customer", "Grace", "--limit", "20", "--per", "ever");
	const slip = await park("a slip", "Grace");
	const decide = (action, cost) => payonce("resolve", slip, action, "--cost", cost, "--actor", "ann", "--note", "x");
	decide("failed", "300");
	const task = order({ prompt: "the next" }, ", customer => 'Grace'");
	await until("the spent budget", () => /is spent for Grace/.test(payonce("status")));
	await shows(/waits for the limit of a customer/, /Budgets/);
	decide("correct", "0.03");
	await reaches(task, "SUCCEEDED");
	assert.doesNotMatch(payonce("status"), /is spent/);
	await sees(CALM);
}

async function badRelease() {
	const tasks = Array.from({ length: 10 }, (_, n) => order({ prompt: "a fox", mock: { end: "done_422" } }, `, customer => 'c${n % 2}'`));
	for (const task of tasks)
		await reaches(task, "FAILED");
	await shows(/10 orders of kind image have failed in a row, for their input/, new RegExp(`Task ${tasks[9]}:`));
	const failed = sql("SELECT id FROM payonce.generation_task WHERE status = 'FAILED'").split("\n");
	const billed = failed.reduce((sum, task) => sum + charges(task), 0);
	assert.ok(billed >= 0.29);
	assert.match(await text(".glance .urgent"), new RegExp(`Failed, last hour\\s+${failed.length}\\s+\\$${billed.toFixed(2)} billed`));
	await picture("bad-release");
	await reaches(order({ prompt: "a fox" }), "SUCCEEDED");
	await sees(CALM);
}

const orderJob = (steps) => {
	const job = sql(`SELECT payonce.enqueue_job($$${JSON.stringify({ steps })}$$)`);
	return Object.keys(steps).map((step) => sql(`SELECT id FROM payonce.generation_task WHERE job_id = ${job} AND step = '${step}'`));
};

async function takenBack() {
	const other = await park("of another customer", "Olga");
	const [still, clip] = orderJob({ still: { kind: "image", input: { prompt: "a still", mock: { submit: "drop_after_read" } } },
	    clip: { kind: "clip", input: { prompt: "it moves", image_url: { from: "still", as: "url" } } } });
	await reaches(still, "OUTCOME_UNKNOWN");
	payonce("hold", "speech", "--actor", "bob", "--note", "a mere notice");
	await visit("/");
	assert.match(await text("section.alarm"), /2 tasks wait for a person\s*for \d/);
	assert.match(await text(), /wait for a person.*2 × image.*speech is held/s);
	await picture("parked-first");
	await page.click("[data-key='held speech'] button");

	const adopt = (task, id) => payonce("resolve", task, "adopt", "--request-id", id, "--actor", "ann", "--note", "x");
	adopt(still, requestOf(other));
	await reaches(clip, "SUCCEEDED");
	await visit(`/task/${still}`);
	await page.click("button[value=unadopt]");
	assert.match(await text(), new RegExp(`will be withheld.*#${clip} clip clip, \\$0\\.50`, "s"));
	assert.equal(sql(`SELECT status FROM payonce.generation_task WHERE id = ${clip}`), "SUCCEEDED");
	await picture("withheld");
	await fill("note", "the wrong row");
	await enter();
	adopt(other, requestOf(other));
	adopt(/parked as task #(\d+)/.exec(await text())[1], requestOf(still));
	await shows(/1 task has failed, because a result was taken back/, new RegExp(`Task ${clip}:`));
	await page.click("[data-key^=taken_back] a");
	await page.click("[value=retry]");
	await page.click("button.costs");
	const again = sql(`SELECT retried_as FROM payonce.generation_task WHERE id = ${clip}`);
	await reaches(again, "SUCCEEDED");
	await visit("/");
	await sees(CALM);
	assert.deepEqual([other, still, clip, again].map(bills), [1, 1, 1, 1]);
}

async function spentBudget() {
	// A third lost response in a row would hold the kind for that reason.
	await reaches(order({ prompt: "a fox" }), "SUCCEEDED");
	sql("INSERT INTO payonce.budget (name, hard, currency, per, by_host) VALUES ('all', 20, 'USD', 'ever', 'a')");
	const slip = await park("another slip", "Ada");
	const decide = (action, cost) => payonce("resolve", slip, action, "--cost", cost, "--actor", "ann", "--note", "x");
	decide("failed", "300");
	const task = order({ prompt: "the next" });
	await visit("/");
	await sees(new RegExp(`image is held.*entered 300 USD for task ${slip}.*task #${slip}`, "s"));
	await picture("spent-budget");
	for (const path of ["/", "/live"]) {
		await visit(path);
		assert.equal(await text("button[value=release]"), undefined);
	}
	decide("correct", "0.03");
	await reaches(task, "SUCCEEDED");
}

async function lostConsole() {
	await visit("/");
	await sees(CALM);
	const offline = (isOffline) => page.send("Network.emulateNetworkConditions",
	    { offline: isOffline, latency: 0, downloadThroughput: -1, uploadThroughput: -1 });
	await offline(true);
	await sees(/cannot be reached.*payonced may have stopped/s, "#stale");
	assert.doesNotMatch(await text(), CALM);
	await picture("lost-console");
	for (let n = 0; n < 2; n++)
		execSync(`./${await text("#stale code")}`);
	await offline(false);
	await sees(CALM);
	page.complaints.length = 0;
}

async function vendorIsDown() {
	await outage("503/fal");
	const lost = Array.from({ length: 3 }, () => order({ prompt: "in the outage" }));
	await visit("/");
	await sees(/image is held/);
	const waiting = order({ prompt: "it waits" });
	const [portrait, spare] = orderJob({ portrait: { kind: "image", input: { prompt: "a portrait" }, start_within: 1 },
	    spare: { kind: "picture", input: { prompt: "a spare" }, fallback_for: "portrait" } });
	await reaches(spare, "SUCCEEDED");
	await sees(/because fal is down.*fal has been failing since [\d:]+ UTC.*1 order waits, and 1 fell back.*resumes by itself/s, ".finding");
	assert.equal(await page.ask(`document.querySelector(".finding button").checkVisibility()`), false);
	await page.click(".finding summary", false);
	assert.match(await text(".finding"), /may be billed without a result.*Resume anyway/s);
	await picture("outage");
	await outage("off");
	await reaches(waiting, "SUCCEEDED");
	await visit(`/task/${portrait}`);
	assert.match(await text(".card"), /fell back.*has been failing since.*has delivered.*Vendor\s+fal/s);
	assert.deepEqual([portrait, spare, waiting].map(bills), [0, 1, 1]);
	assert.ok(lost.every((task) => bills(task) <= 1));
}

try {
	await visit("/");
	await sees(CALM);
	await refusedConnections();
	await failingPolls();
	await failuresAndNoHost();
	await customerAtLimit();
	await correctedAmount();
	await badRelease();
	await takenBack();
	await spentBudget();
	await lostConsole();
	await vendorIsDown();
	assert.deepEqual(page.complaints, []);
} finally {
	await page.close();
}

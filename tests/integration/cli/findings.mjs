// findings.mjs - Home says when a person is needed, and stops saying so; see t_findings.sh.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { execSync } from "node:child_process";
import { bills, order, page, park, payonce, picture, reaches, sees, sql, text, until, visit } from "./operator.mjs";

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

async function shows(pattern) {
	await visit("/");
	await sees(pattern);
	assert.doesNotMatch(await text(), CALM);
	for (const verb of ["status", "doctor"])
		assert.match(payonce(verb), pattern);
	const commands = await page.ask(`[...document.querySelectorAll(".finding pre")].map((e) => e.innerText)`);
	assert.notDeepEqual(commands, []);
	for (const command of [...commands, ...commands])
		execSync(`./${command}`);
}

async function refusedConnections() {
	await outage("refuse");
	const task = order({ prompt: "the only order" });
	await until("the outage", () => sql("SELECT count(since) FROM payonce.outage") === "1");
	sql("UPDATE payonce.outage SET since = since - interval '20 seconds'");
	await shows(/the vendor takes no order of kind image/);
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
	await shows(/every poll of kind image fails/);
	await outage("off");
	await reaches(task, "SUCCEEDED");
	await sees(CALM);
	assert.equal(bills(task), 1);
}

async function failuresAndNoHost() {
	const tasks = Array.from({ length: 5 }, () => order({ prompt: "a fox", mock: { end: "done_error" } }));
	for (const task of tasks)
		await reaches(task, "FAILED");
	await shows(/5 orders of kind image have failed in a row/);
	const unserved = sql("SELECT payonce.enqueue('dance', '{}')");
	await shows(/1 pending of kind dance, which no running host serves/);
	await picture("findings");
	payonce("cancel", unserved);
	await reaches(order({ prompt: "a fox" }), "SUCCEEDED");
	await sees(CALM);
}

async function customerAtLimit() {
	payonce("budget", "--customer", "Ada", "--limit", "0.01", "--per", "ever");
	const task = order({ prompt: "too dear" }, ", customer => 'Ada'");
	await shows(/1 order of kind image waits for the limit of a customer/);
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
	await shows(/waits for the limit of a customer/);
	decide("correct", "0.03");
	await reaches(task, "SUCCEEDED");
	assert.doesNotMatch(payonce("status"), /is spent/);
	await sees(CALM);
}

try {
	await visit("/");
	await sees(CALM);
	await refusedConnections();
	await failingPolls();
	await failuresAndNoHost();
	await customerAtLimit();
	await correctedAmount();
	assert.deepEqual(page.complaints, []);
} finally {
	await page.close();
}

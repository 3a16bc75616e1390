// unadopt.mjs - an operator enters a neighboring task's id, and takes it back; see t_undo.sh.
import assert from "node:assert/strict";
import { bills, charges, enter, fill, fillId, page, park, picture, reaches, requestOf, sql, text, visit } from "./operator.mjs";

const column = (task, name) => sql(`SELECT ${name} FROM payonce.generation_task WHERE id = ${task}`);

async function adopt(task, id, confirmation) {
	await visit(`/?task=${task}`);
	await fillId(task, id);
	await page.click("button[value=found]");
	assert.match(await text(), confirmation);
	await picture("adoption");
	await fill("note", "found it");
	await enter();
	await reaches(task, "SUCCEEDED");
}

try {
	const fox = await park("a <b>fox</b>", "Ida", ", dedupe_key => 'order-17'");
	const owl = await park("an owl", "Joe");
	await adopt(fox, requestOf(owl), /gets the id \S+\s+Customer: Ida\. Sent at [-\d]+ [:\d]+ UTC\.\s+a <b>fox<\/b>/);

	await visit(`/task/${fox}`);
	await page.click("button[value=unadopt]");
	assert.match(await text(), /loses the id.*Customer: Ida/s);
	await fill("note", "the neighboring row");
	await picture("unadopt");
	await enter();
	const again = /The order is parked as task #(\d+)/.exec(await text())[1];
	assert.equal(column(again, "dedupe_key, status"), "order-17|OUTCOME_UNKNOWN");
	await visit(`/task/${fox}`);
	assert.doesNotMatch(await text(), /Download|Take the id back/);
	await picture("taken-back");

	await adopt(owl, requestOf(owl), /Customer: Joe/);
	await adopt(again, requestOf(fox), /Customer: Ida/);
	assert.deepEqual([fox, owl, again].map(bills), [1, 1, 0]);
	for (const [customer, task] of [["Ida", fox], ["Joe", owl]]) {
		const books = `SELECT sum(spent + at_risk), count(*) FROM payonce.attempt_cost WHERE customer = '${customer}'`;
		assert.equal(sql(books), `${charges(task)}|1`);
		assert.equal(Number(sql(`SELECT sum(spent) FROM payonce.spend_day WHERE customer = '${customer}'`)), charges(task));
	}
	assert.deepEqual(page.complaints, []);
} finally {
	await page.close();
}

// support.mjs - support reads what became of a pair, and looks for one customer among many; see t_support.sh.
import assert from "node:assert/strict";
import { bills, charges, enter, fill, page, payonce, picture, reaches, sql, text, visit } from "./operator.mjs";

const count = (selector) => page.ask(`document.querySelectorAll(${JSON.stringify(selector)}).length`);

// The portrait's kind is held, so that the step expires.
function orderPair(customer, startWithin, spareMock) {
	const steps = {
		portrait: { kind: "clip", input: { prompt: "a portrait" }, start_within: startWithin },
		spare: { kind: "image", input: { prompt: "a spare", mock: spareMock }, fallback_for: "portrait" },
		frame: { kind: "image", input: { prompt: "a frame" }, after: ["portrait"] },
	};
	const job = sql(`SELECT payonce.enqueue_job($$${JSON.stringify({ steps })}$$, customer => '${customer}')`);
	return [job, ...Object.keys(steps).map((step) => sql(`SELECT id FROM payonce.generation_task WHERE job_id = ${job} AND step = '${step}'`))];
}

async function waitingPair() {
	const [job] = orderPair("Wanda Waiting", 3600, {});
	await visit(`/job/${job}`);
	assert.match(await text(".card"), /2\s+in all.*\$0\.53 to come.*0 of 2 done/s);
	assert.match(await text(".grid"), /waits for portrait \(pending\)\n/);
	sql(`SELECT count(*) FROM payonce.cancel_job(${job})`);
}

async function deliveredFallback() {
	const [job, portrait, spare, frame] = orderPair("Ann Smith", 1, {});
	await reaches(frame, "SUCCEEDED");
	assert.deepEqual([portrait, spare, frame].map(bills), [0, 1, 1]);
	const why = sql(`SELECT detail FROM payonce.generation_task WHERE id = ${portrait}`);

	await visit(`/job/${job}`);
	assert.match(await text(".card"), /^succeeded\s+2\s+succeeded\s+2\s+in all/);
	assert.ok((await text(".card")).includes(`$${(charges(spare) + charges(frame)).toFixed(2)} spent`));
	assert.doesNotMatch(await text(), /failed/);
	const tile = await text(`[data-key="${portrait}"]`);
	assert.match(tile, /portrait\s+fell back\s+fal, \S+\s.*Its fallback, spare, has delivered\./s);
	assert.ok(tile.includes(why));
	await picture("pair-job");

	await visit("/jobs");
	assert.match(await text("tbody tr"), /succeeded\s+2 of 2 done/);
	await visit("/find?customer=Ann%20Smith");
	assert.match(await text("tbody"), new RegExp(`fell back to #${spare}`));
	assert.equal(await count("tbody input"), 0);

	await visit(`/task/${portrait}`);
	assert.match(await text(".card"), /^fell back.*Its fallback, spare, has delivered\..*Vendor\s+fal\s+Model\s+\S+/s);
	assert.doesNotMatch(await text(), /again|Retry|gone on without/);
	await picture("pair-task");
	await page.click(".card .why a");
	assert.match(await text(), new RegExp(`Task ${spare}.*Fallback for\\s+portrait \\(fell back\\)`, "s"));
	await visit(`/find?word=Job%20${job}`);
	assert.equal(await count("tbody tr"), 3);
}

async function failedPair() {
	const [job, portrait, spare, frame] = orderPair("Fay Failed", 1, { end: "failed" });
	await reaches(frame, "CANCELED");
	await visit(`/job/${job}`);
	assert.match(await text(".card"), /^failed\s+1\s+failed\s+1\s+canceled\s+2\s+in all/);
	assert.equal(await page.ask(`document.querySelector(".grid figure").dataset.key`), spare);
	assert.match(await text(`[data-key="${portrait}"]`), /Its fallback, spare, has failed too/);
	assert.match(await text(`[data-key="${frame}"]`), /needed spare \(failed\)/);
	await picture("pair-failed");
	await page.click(".card button[value=retry]");
	assert.match(await text(), /3 tasks, about \$0\.53.*bought only instead of portrait/s);
}

// Each of the customers has used more of their limit than the service has of its own.
async function money() {
	sql(`INSERT INTO payonce.budget (name, hard, currency, per, customer, by_host) VALUES
	        ('whole', 100000, 'USD', 'day', NULL, 'a'), ('member', 10, 'USD', 'day', '*', 'a');
	    INSERT INTO payonce.spend_day (day, kind, customer, currency, attempts, billed, unpriced, spent, estimated)
	    SELECT now() AT TIME ZONE 'UTC', 'image', CASE n WHEN 1 THEN 'Zo' || chr(235) || ' <Last>' ELSE 'member ' || n END,
	        'USD', 1, 1, 0, 2 + n / 100.0, 0 FROM generate_series(1, 120) n`);
	const customers = Number(sql("SELECT count(*) FROM payonce.budget_status WHERE customer IS NOT NULL"));
	await visit("/money");
	assert.match(await text(".money tbody tr"), /^whole/);
	assert.match(await text(), new RegExp(`Not shown: ${customers - 20} more limits of customers.*50 largest, and \\d+ more are not shown`, "s"));
	assert.doesNotMatch(await text(), /<Last>/);
	await picture("many-customers");
	await fill("customer", "ZOE");
	await enter();
	assert.match(await text(), /whole.*member, Zoë <Last>.*By customer.*Zoë <Last>\s+1\s+\$2\.01/s);
	assert.doesNotMatch(await text(), /Not shown|member 7/);
	await page.click(".money a[href^='/find']");
	assert.equal(await page.ask(`document.querySelector("[name=customer]").value`), "Zoë <Last>");
	sql("DELETE FROM payonce.budget WHERE name IN ('whole', 'member')");
}

async function oldCustomers() {
	const later = (customer, tasks) => sql(`SELECT count(payonce.enqueue('speech', '{}', customer => ${customer},
	    run_at => '2100-01-01')) FROM generate_series(1, ${tasks}) n`);
	later("'Carla Müller'", 1);
	later("'Jörg Weiß'", 1);
	later("'newcomer ' || n % 25", 3001);
	for (const [field, typed, name] of [["word", "smith", "Ann Smith"], ["customer", "SMITH", "Ann Smith"],
	    ["word", "MU\u0308LLER", "Carla Müller"], ["word", "carla muller", "Carla Müller"], ["word", "WEISS", "Jörg Weiß"]]) {
		await visit(`/find?${field}=${encodeURIComponent(typed)}`);
		assert.match(await text(), new RegExp(`Did you mean: ${name}$`, "m"));
	}
	await page.click("main p a[href*=customer]");
	assert.equal(await count("tbody tr"), 1);
	await visit("/find?word=comer");
	assert.match(await text(), /More customers have that in their names/);
	await visit("/find?word=%25");
	assert.doesNotMatch(await text(), /Did you mean/);
}

// So many free refusals have followed the decisions that Home reads none of them.
async function olderDecisions() {
	const add = (action, rows) => sql(`INSERT INTO payonce.past_attempt (task_id, attempt, status, action, superseded_by, note, superseded_at)
	    SELECT 1, 0, 'OUTCOME_UNKNOWN', '${action}', 'olga', 'note ' || n, now() - n * interval '1 day' FROM generate_series(1, ${rows}) n`);
	add("adopt", 60);
	add("released", 2001);
	await visit("/");
	await page.click("a[href='/?decisions=1']");
	assert.equal(await count("tbody tr"), 50);
	assert.match(await text(), /note 1\b/);
	await page.click("a[href='/?decisions=2']");
	assert.match(await text(), /note 60\s+Newer$/);
}

try {
	payonce("hold", "clip", "--actor", "bob", "--note", "too late");
	await waitingPair();
	await deliveredFallback();
	await failedPair();
	await money();
	await oldCustomers();
	await olderDecisions();
	assert.deepEqual(page.complaints, []);
} finally {
	await page.close();
}

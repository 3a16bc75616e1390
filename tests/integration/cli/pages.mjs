// pages.mjs - an operator watches, searches and reads on a phone; see t_pages.sh.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { back, enter, fill, order, page, park, payonce, picture, reaches, requestOf, sees, sql, text, until, visit }
    from "./operator.mjs";

const LONG_NAME = "augusta.ada.king.countess.of.lovelace@analyticalengine.example";
const LONG_PROMPT = "A heron stands in the shallow water of a lake at dawn, ".repeat(5);
const LONG_URL = `https://dashboard.example/requests/${"0123456789abcdef".repeat(6)}`;
const focused = () => page.ask("document.activeElement.getAttribute('href') ?? document.activeElement.name");
const offline = (isOffline) => page.send("Network.emulateNetworkConditions",
    { offline: isOffline, latency: 0, downloadThroughput: -1, uploadThroughput: -1 });

async function waitingSteps() {
	const steps = { picture: { kind: "image", input: { prompt: `${LONG_PROMPT}in red` } },
	    clip: { kind: "clip", input: { prompt: "it flies", mock: { end: "failed" } } },
	    poster: { kind: "image", input: { prompt: "a poster" }, after: ["picture", "clip"] } };
	sql("SELECT payonce.hold('clip', 'bob', 'not yet')");
	sql(`SELECT payonce.enqueue_job($$${JSON.stringify({ steps })}$$, dedupe_key => 'Order-17', customer => '${LONG_NAME}')`);
	const [job, poster] = sql("SELECT job_id, id FROM payonce.generation_task WHERE step = 'poster'").split("|");
	await visit(`/task/${poster}`);
	await sees(/Depends on\s+clip \(pending\)\s+Depends on\s+picture \(succeeded\)/);
	await visit(`/job/${job}`);
	assert.match(await text(), /Key of the order: Order-17/);
	assert.match(await text(".grid"), /waits for clip \(pending\)\n.* … .*in red/s);
	await picture("job");

	await page.ask(`document.querySelector("[download]").focus(); window.image = document.querySelector("img"); 0`);
	const download = await focused();
	sql("SELECT payonce.release_kind('clip', 'bob')");
	await sees(/clip\s+failed/, ".grid");
	assert.equal(await focused(), download);
	assert.ok(await page.ask("image.isConnected"));
	return job;
}

async function live() {
	await visit("/live");
	await page.click("summary", false);
	await fill("note", "half a reas");
	sql("SELECT payonce.set_customer_limit('Poor', 0.01)");
	order({ prompt: "too dear" }, ", customer => 'Poor'");
	await sees(/image: 1 task waits for a budget \(#\d+\): .*Poor.*alive/s);
	await page.type("on");
	assert.equal(await page.ask("document.activeElement.value"), "half a reason");
	await picture("live");
	assert.deepEqual(page.complaints, []);

	await offline(true);
	await sees(/not up to date: the console cannot be reached\. Its data is \d+ s old/, "body");
	assert.doesNotMatch(await text(), /alive/);
	await picture("stale");
	await offline(false);
	await sees(/alive/);
	assert.doesNotMatch(await text("body"), /not up to date/);

	sql("ALTER DATABASE payonce ALLOW_CONNECTIONS false", "postgres");
	sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'payonce'", "postgres");
	await sees(/no response from its database\. Its data is/, "body");
	sql("ALTER DATABASE payonce ALLOW_CONNECTIONS true", "postgres");
	await sees(/alive/);
	page.complaints.length = 0;
}

// A task that is parked meanwhile appears, but joins no selection.
async function updatedSelection() {
	const tasks = [await park(`${LONG_PROMPT}in green`, LONG_NAME), await park(`${LONG_PROMPT}in blue`, LONG_NAME)];
	await visit("/");
	assert.match(await text(), / … .*in green.* … .*in blue/s);
	await page.click(`[value="${tasks[0]}.1"]`, false);
	await fill(`found-${tasks[1]}.1`, "half an id");
	tasks.push(await park("a third", "Grace Hopper"));
	await sees(/a third/);
	assert.deepEqual(await page.ask(`[...document.querySelectorAll("[name=id]")].map((box) => box.checked)`), [false, true, false]);
	assert.equal(await page.ask("document.activeElement.value"), "half an id");
	return tasks;
}

async function attempts([adopted, givenUp, requeued]) {
	for (const id of ["mistyped", requestOf(adopted)])
		sql(`SELECT payonce.resolve(${adopted}, 'adopt', 'ann', '${LONG_URL}', request_id => '${id}')`);
	await reaches(adopted, "SUCCEEDED");
	sql(`SELECT payonce.resolve(${givenUp}, 'failed', 'ann', 'not billed', cost => 0)`);
	for (const task of [adopted, givenUp]) {
		await visit(`/task/${task}`);
		assert.match(await text("dl"), /\$0\.0[03] billed/);
		assert.doesNotMatch(await text(), /Attempt 1|\d may have been billed/);
	}
	sql(`SELECT payonce.resolve(${requeued}, 'requeue', 'ann', '${LONG_URL}', force => true)`);
	await reaches(requeued, "OUTCOME_UNKNOWN", 2);
	await visit(`/task/${requeued}`);
	assert.match(await text(), /Attempt 1, ended by ann \(requeue\).*\$0\.03 may have been billed/);
}

async function finds(field, value, count) {
	await visit("/find");
	await fill(field, value);
	await enter();
	assert.equal(await page.ask("document.querySelectorAll('tbody tr').length"), count, `${field} ${value}`);
}

async function search(adopted, job) {
	for (const [customer, key] of [["GRACE HOPPER", "abc-1"], ["Grace Hopperton", "Straße-Ä"], ["Émile Ångström", "ABC-2"], ["50%_", "x"]])
		order({}, `, customer => '${customer}', dedupe_key => '${key}', run_at => '2100-01-01'`);
	for (const [field, value, count] of [["customer", " grace hopper\u00a0", 2], ["customer", "éMILE åNGSTRÖM", 1],
	    ["customer", "50%_", 1], ["customer", "5%", 0], ["word", "ABC-1 ", 1], ["word", "abc-2", 1], ["word", "abc", 0],
	    ["word", "straße-ä", 1], ["word", "order-17", 3], ["word", requestOf(adopted).toUpperCase(), 1],
	    ["kind", " Clip ", 1], ["job", ` ${job} `, 3], ["text", " IN BLUE ", 1],
	    ["word", "émile ångström", 1], ["word", `#${adopted}`, 1], ["customer", "grace", 0]])
		await finds(field, value, count);
	assert.match(await text(), /must be given whole.*GRACE HOPPER.*Grace Hopperton/s);
	await page.click("a[href*=Hopperton]");
	assert.equal(await page.ask("document.querySelectorAll('tbody tr').length"), 1);
	await finds("word", "opperto", 0);
	assert.match(await text(), /Did you mean: Grace Hopperton$/m);
	await finds("word", "der-17", 0);
	assert.match(await text(), /Did you mean: Order-17$/m);
	order({}, `, customer => '${adopted}', run_at => '2100-01-01'`);
	await finds("word", adopted, 1);
	assert.match(await text(), /There is also a customer/);
}

const count = (selector) => page.ask(`document.querySelectorAll(${JSON.stringify(selector)}).length`);

// Orders by the task API, as a client that is added for this.
async function clientOf(name) {
	const key = /again: (\S+)/.exec(payonce("gateway", "--add", name))[1];
	const url = /PAYONCE_URL=['"]?([^\s'"]+)/.exec(readFileSync(`${process.argv[6]}/sandbox.env`, "utf8"))[1];
	payonce("reload");
	return async (path, orderKey, body) => {
		const headers = { Authorization: `Bearer ${key}`, "Idempotency-Key": orderKey, "Content-Type": "application/json" };
		let response;
		await until(`an order of ${name}`, async () => {
			response = await fetch(`${url}/payonce/v1/${path}`, { method: "POST", headers, body: JSON.stringify(body) }).catch(() => null);
			return response && ![401, 503].includes(response.status);
		});
		assert.ok(response.ok, await response.clone().text());
		return String((await response.json()).id);
	};
}

async function keysOfClients() {
	const shop = await clientOf("shop"), kiosk = await clientOf("Kiosk");
	const image = { kind: "image", input: { prompt: "by a key" } };
	const task = await shop("tasks", "Order-7788", image);
	const numbered = await shop("tasks", "1", image);
	const job = await kiosk("jobs", "film-1", { steps: { a: image, b: { ...image, after: ["a"] } } });
	await reaches(task, "SUCCEEDED");
	await reaches(numbered, "SUCCEEDED");
	const listed = (word) => payonce("list", word, "--json").trim().split("\n").map((line) => String(JSON.parse(line).id));
	assert.deepEqual(listed("Order-7788"), [task]);
	assert.deepEqual(listed("1"), [numbered, "1"]);
	assert.equal(String(JSON.parse(payonce("show", "Order-7788", "--json")).id), task);
	assert.equal(String(JSON.parse(payonce("show", "film-1", "--json")).job), job);
	assert.equal(JSON.parse(payonce("show", "1", "--json")).id, 1);
	assert.equal(payonce("trace", "Order-7788"), payonce("trace", task));
	assert.equal(sql("SELECT id FROM payonce.find('1', NULL, NULL, NULL, NULL, NULL, NULL, NULL, 9)"), "1");

	const other = await kiosk("tasks", "Order-7788", image);
	assert.throws(() => payonce("show", "Order-7788"), new RegExp(`(?=.*task ${task} .api:shop)(?=.*task ${other} .api:Kiosk)`, "s"));
	assert.equal(String(JSON.parse(payonce("show", "api:Kiosk:Order-7788", "--json")).id), other);
	for (const [word, rows] of [["Order-7788", 2], [" order-7788", 2], ["FILM-1", 2], ["7788", 0]])
		await finds("word", word, rows);

	// The box forgets the filters of the last search.
	await visit("/find?customer=Grace%20Hopperton");
	await fill("word", "film-1");
	await enter();
	assert.equal(await count("tbody tr"), 2);
}

async function stepsAndFiles() {
	const image = (mock, more) => ({ kind: "image", input: { prompt: "a step", mock }, ...more });
	const refused = { end: "failed" };
	const steps = { four: image({ count: 4 }), extra: image({ end: "failed" }, { optional: true }),
	    first: { kind: "speech", input: { text: "held" }, start_within: 1 },
	    second: { kind: "clip", input: { prompt: "instead" }, fallback_for: "first" },
	    last: { kind: "clip", input: { prompt: "the end" }, after: ["extra", "first"] } };
	const enqueue = (job, key) => {
		sql(`SELECT payonce.enqueue_job($$${JSON.stringify({ steps: job })}$$, dedupe_key => '${key}')`);
		return sql(`SELECT id FROM payonce.job WHERE dedupe_key = '${key}'`);
	};
	sql("SELECT payonce.hold('speech', 'bob', 'too late')");
	const job = enqueue(steps, "optional");
	await visit(`/job/${job}`);
	await sees(/^succeeded/, ".card");
	assert.match(await text(".card"), /1\s+failed, not required/);
	for (const pattern of [/extra\s+failed[^\n]*\s+fal, \S+\s+optional/, /first\s+fell back.*Its fallback, second, has delivered/s, /fallback for first/, /file 4 of 4/])
		assert.match(await text(".grid"), pattern);
	assert.deepEqual([await count(".grid img"), await count(".grid [download]")], [4, 6]);
	assert.equal(await count("button[value=retry], .grid input"), 0);
	await fits("optional");
	await page.click(".grid figcaption a");
	assert.equal(await count("button[value=retry]"), 0);
	assert.ok(await page.ask(`[...document.querySelectorAll("details")].map((box) => (box.open = true, box.querySelector("pre")))
	    .every((pre) => pre.scrollWidth <= pre.clientWidth)`));
	await page.look(1280, 800, "light");

	const failed = enqueue({ only: image(refused), next: image({}, { after: ["only"] }) }, "failed");
	await visit(`/job/${failed}`);
	await sees(/^failed/, ".card");
	assert.equal(await count(".grid input"), 1);
	await page.click(".card button[value=retry]");
	sql("SELECT payonce.hold('image', 'bob', 'not yet')");
	await page.click("button.costs");
	await back();
	assert.match(await text(), /already been retried/);
	sql("SELECT payonce.release_kind('image', 'bob')");
}

async function latestDecisions() {
	const tasks = [await park("one of two", "Ada"), await park("two of two", "Ada")];
	await visit(`/find?word=%23${tasks[0]}`);
	assert.match(await text("tbody"), /one of two/);
	payonce("resolve", ...tasks, "failed", "--actor", "ann", "--note", "together");
	await visit("/");
	for (const task of tasks)
		assert.equal(await count(`[data-key=decisions] a[href="/task/${task}"]`), 1);
}

async function busyList() {
	await visit("/find");
	await page.click("[name=id]", false);
	sql("SELECT payonce.enqueue('speech', '{}', run_at => '2100-01-01') FROM generate_series(1, 50)");
	await sees(/a task that you have ticked would leave it\. Its data is/, "body");
	await page.click("[name=id]:checked", false);
	await sees(/speech/);
}

async function fits(name) {
	for (const width of [1280, 390]) {
		await page.look(width, 800, "light");
		assert.deepEqual(await page.ask(`[...document.querySelectorAll("html, td, th, li, a, input, button")]
		    .filter((e) => e.checkVisibility() && Math.max(e.getBoundingClientRect().right, e.scrollWidth) > ${width})
		    .map((e) => e.outerHTML.slice(0, 200))`), [], `${name} at ${width}`);
		await picture(`${name}-${width}`);
	}
}

try {
	const job = await waitingSteps();
	const tasks = await updatedSelection();
	await attempts(tasks);
	await search(tasks[0], job);
	order({ prompt: "wide" }, `, customer => '${"W".repeat(150)}', model => 'fal-ai/${"m".repeat(60)}'`);
	await until("the last bill", () => sql("SELECT count(*) FROM payonce.attempt_cost WHERE customer LIKE 'WWW%'") === "1");
	await park(LONG_URL, LONG_NAME);
	for (const path of ["/find", "/money", "/live", "/jobs", `/job/${job}`, `/task/${tasks[0]}`, `/task/${tasks[2]}`, "/"]) {
		await visit(path);
		await fits(`page${path.replaceAll("/", "-")}`);
	}
	await page.click("button[value=requeue]");
	await fits("confirmation");
	await page.look(1280, 800, "light");
	await busyList();
	await live();
	await keysOfClients();
	await stepsAndFiles();
	await latestDecisions();
} finally {
	await page.close();
}

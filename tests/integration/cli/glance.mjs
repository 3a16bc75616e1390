// glance.mjs - what an operator sees of a day's work; see t_console_layout.sh.
import assert from "node:assert/strict";
import { charges, order, page, park, picture, reaches, sees, sql, text, until, visit } from "./operator.mjs";

const count = (selector) => page.ask(`document.querySelectorAll(${JSON.stringify(selector)}).length`);
const enqueue = (kind, input, more = "") => sql(`SELECT payonce.enqueue('${kind}', $$${JSON.stringify(input)}$$${more})`);
const orderJob = (steps) => sql(`SELECT payonce.enqueue_job($$${JSON.stringify({ steps })}$$,
    dedupe_key => 'film 17', customer => 'studio')`);
const stepOf = (name) => sql(`SELECT max(id) FROM payonce.generation_task WHERE step = '${name}'`);

async function makeDay() {
	sql(`SELECT payonce.enqueue('image', jsonb_build_object('prompt', 'product photo ' || n),
	    customer => (ARRAY['acme', 'globex', 'initech'])[1 + n % 3]) FROM generate_series(1, 24) n`);
	const free = enqueue("clip", { prompt: "a storm", mock: { end: "failed" } }, ", customer => 'acme'");
	await until("the day's work", () => sql("SELECT count(*) FROM payonce.generation_task WHERE finished_at IS NULL") === "0");
	sql(`SET session_replication_role = replica; UPDATE payonce.generation_task
	    SET finished_at = finished_at - (id * id % 55) * interval '1 minute' WHERE kind = 'image'`);
	sql(`INSERT INTO payonce.spend_day (day, kind, provider, model, customer, currency, attempts, billed, unpriced, spent, estimated)
	    SELECT (now() AT TIME ZONE 'UTC')::date - n, k.*, 'USD', 40, 0, 0, k2.cost, k2.cost / 8
	      FROM generate_series(0, 20) n, (VALUES ('clip', 'fal', 'old-model', 'acme'), ('clip', 'fal', 'new-model', 'globex')) k,
	           LATERAL (SELECT 4.0 + n * 7 % 9) k2(cost);
	    INSERT INTO payonce.spend_day (day, kind, customer, currency, attempts, billed, unpriced, spent, estimated)
	    VALUES (now() AT TIME ZONE 'UTC', 'speech', 'hooli', 'USD', 1, 0, 0, 0.000412, 0)`);
	const parked = [];
	for (const [prompt, customer] of [["a red fox in the snow", "acme"], ["a lighthouse at dusk", "globex"],
	    ["a bowl of ramen", "acme"], ["a paper boat", "initech"]])
		parked.push(await park(prompt, customer));
	sql(`SELECT payonce.resolve(${parked[3]}, 'failed', 'bob', 'the order was refunded', cost => 0.03)`);
	sql(`SELECT payonce.resolve(${parked[1]}, 'requeue', 'ann', 'not in the dashboard', force => true)`);
	await reaches(parked[1], "OUTCOME_UNKNOWN", 2);
	const flying = enqueue("clip", { prompt: "a slow pan", mock: { never: true } }, ", customer => 'acme'");
	await reaches(flying, "SUBMITTED");
	return { parked, free };
}

async function home() {
	await visit("/");
	assert.match(await text(".glance"), /Parked\s+3\s+\$0\.12 at risk\s+Held kinds\s+0\s+Under way\s+1\s+Oldest wait\s+none.*of \$50\.00 a day/s);
	assert.equal(await text("nav .count"), "3");
	assert.match(await text(), /3 × image.*Latest decisions.*ann\s+resent.*bob\s+gave up/s);
	assert.doesNotMatch(await text(), /Look in the dashboard/);
	if (process.env.PAYONCE_PICTURES) {
		await page.look(1280, 936, "light");
		await page.picture(`${process.env.PAYONCE_PICTURES}/console.png`, false);
	}
	sql("SELECT payonce.hold('speech', 'bob', 'the voice is wrong')");
	enqueue("speech", { text: "hello" });
	for (let n = 0; n < 4; n++)
		await park(`scene ${n}`, "studio");
	await sees(/^7$/, "nav .count");
	await sees(/Held kinds\s+1\s+speech.*Oldest wait\s+\d+ s.*2 more tasks.*speech is held.*Held by bob: the voice is wrong/s);
}

async function live() {
	await visit("/live");
	assert.match(await text(".kinds"), /speech held.*Held by bob: the voice is wrong/s);
	assert.equal(await page.ask(`document.querySelector("[data-key=image] svg").ariaLabel`), "Tasks that ended in the last hour: 32");
}

async function money() {
	await visit("/money");
	await page.click(".periods a");
	assert.match(await text(), /Limit.*\$50\.00.*By kind.*clip\s+\d+\s+\$8\.00/s);
	const points = await page.ask(`[...document.querySelectorAll(".money")[1].querySelectorAll("[data-label=spent]")].map((cell) => {
		const range = new Range(), at = cell.textContent.indexOf(".");
		range.setStart(cell.firstChild, at);
		range.setEnd(cell.firstChild, at + 1);
		return range.getBoundingClientRect().x;
	})`);
	assert.ok(points.length >= 3 && Math.max(...points) - Math.min(...points) < 1, String(points));
	for (const by of ["kind", "kind,job"]) {
		const csv = await page.ask(`fetch("/money.csv?since=today&by=${by}").then((response) => response.text())`);
		const [head, ...rows] = csv.trim().split(/\r?\n/).map((line) => line.split(","));
		const clip = rows.find((row) => row[0] === "clip");
		assert.deepEqual([head.at(-1), Number(clip.at(-1))], ["reserved", 0.5]);
		assert.equal(Number(clip[head.indexOf("spent")]), by === "kind" ? 8.5 : 0.5);
	}
}

async function steps() {
	const film = { voice: { kind: "speech", input: { text: "one" } }, cut: { kind: "render", after: ["voice"] } };
	orderJob(film);
	await visit(`/task/${stepOf("cut")}`);
	await page.click("[value=cancel]");
	assert.match(await text(), /local, free/);
	assert.doesNotMatch(await text(), /\{\}/);
	const replaced = stepOf("voice");
	orderJob({ ...film, voice: { kind: "speech", input: { text: "two" } } });
	await reaches(replaced, "CANCELED");
	await visit(`/task/${replaced}`);
	assert.equal(await count("[value=retry]"), 0);
}

async function cancelTooLate() {
	const task = order({ prompt: "soon done" }, ", run_at => '2100-01-01'");
	await visit(`/task/${task}`);
	await page.click("[value=cancel]");
	sql(`UPDATE payonce.generation_task SET run_at = now() WHERE id = ${task}`);
	await reaches(task, "SUCCEEDED");
	await visit(await page.ask("location.pathname"));
	assert.match(await text(), /it has already ended/);
	assert.doesNotMatch(await text(), /Tasks to cancel/);
}

async function looks(name) {
	for (const [width, scheme] of [[1280, "light"], [1280, "dark"], [390, "light"], [390, "dark"]]) {
		await page.look(width, 800, scheme);
		assert.equal(await page.ask("document.documentElement.scrollWidth"), width, name);
		await picture(`${name}-${width}-${scheme}`);
	}
	assert.equal(await count("input[type=search][name=word]"), 1, name);
	await page.look(1280, 800, "light");
}

async function reader() {
	await page.send("Network.setExtraHTTPHeaders", { headers: { Authorization: `Basic ${btoa(process.env.READER)}` } });
	await visit("/");
	assert.equal(await count(".card :is(input:not([type=hidden]), button)"), 0);
	assert.doesNotMatch(await page.ask("document.body.textContent"), /enter their ids/);
}

try {
	const { parked, free } = await makeDay();
	await home();
	await live();
	await money();
	await steps();
	await cancelTooLate();
	await visit(`/task/${free}`);
	assert.equal(await count("[value=retry]"), 1);
	assert.match(await text("dl"), /\$0\.00 billed/);
	assert.equal(charges(free), 0);
	const job = sql("SELECT max(id) FROM payonce.job");
	for (const [name, path] of [["find", "/find"], ["live", "/live"], ["jobs", "/jobs"], ["job", `/job/${job}`],
	    ["money", "/money"], ["task", `/task/${parked[3]}`], ["home", "/"]]) {
		await visit(path);
		await looks(name);
	}
	await page.click("button[value=requeue]");
	await looks("confirm");
	await reader();
	assert.deepEqual(page.complaints, []);
} finally {
	await page.close();
}

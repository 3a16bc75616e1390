// operator.mjs - a browser that is logged in to a sandbox's console, for in_browser of console.sh.
// With PAYONCE_PICTURES=DIR, screenshots are saved there.
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { open } from "../../lib/chromium.mjs";

const [program, profile, address, login, sandbox] = process.argv.slice(2);

export const page = await open(program, profile);
await page.send("Network.setExtraHTTPHeaders", { headers: { Authorization: `Basic ${btoa(login)}` } });
await page.look(1280, 800, "light");

export const sql = (text, database = "payonce") => execFileSync("psql", ["-XqAt", "-v", "ON_ERROR_STOP=1",
    "-h", `${sandbox}/run`, "-p", "5432", "-U", "payonce", "-d", database, "-c", text], { encoding: "utf8" }).trim();
export const payonce = (...words) => execFileSync("./payonce", ["-c", `${sandbox}/payonce.conf`, ...words], { encoding: "utf8" });
export const visit = (path) => page.visit(address + path);
export const text = (selector = "main") => page.ask(`document.querySelector(${JSON.stringify(selector)})?.innerText`);
const ledger = (task) => readFileSync(`${sandbox}/ledger.jsonl`, "utf8").split("\n").filter((line) => line.includes(`"task":${task},`));
export const bills = (task) => ledger(task).length;
export const charges = (task) => ledger(task).reduce((sum, line) => sum + Number(JSON.parse(line).charged ?? 0), 0);
export const requestOf = (task) => JSON.parse(ledger(task)[0]).request_id;
export const order = (input, more = "") => sql(`SELECT payonce.enqueue('image', $$${JSON.stringify(input)}$$${more})`);

export async function until(what, isTrue) {
	for (const deadline = Date.now() + 90000; Date.now() < deadline; await sleep(100))
		if (await isTrue())
			return;
	throw new Error(`in vain: ${what}\n${await text("body")}`);
}

// A question to a page that is being left fails.
export const sees = (pattern, selector) => until(pattern, async () => pattern.test(await text(selector).catch(() => "")));

export const reaches = (task, status, attempt = 1) => until(`task ${task} is ${status}`, () => sql(
    `SELECT status || '.' || attempt FROM payonce.generation_task WHERE id = ${task}`) === `${status}.${attempt}`);

// Each request of this task is billed, and gets no response.
export async function park(prompt, customer, more = "", mock = {}) {
	const task = order({ prompt, mock: { ...mock, submit: "drop_after_read" } }, `, customer => $$${customer}$$${more}`);
	await reaches(task, "OUTCOME_UNKNOWN");
	return task;
}

// Does what leads to another document, and waits for that.
export async function leave(action) {
	await page.ask(`window.isLeft = true; addEventListener("pagehide", () => { window.isLeft = false; })`);
	await action();
	await until("the next page", () => page.ask(`!window.isLeft && document.readyState === "complete"`).catch(() => false));
}

export const reload = () => leave(() => page.send("Page.reload"));
export const back = () => leave(() => page.ask("setTimeout(() => history.back())"));
export const enter = () => leave(() => page.send("Input.dispatchKeyEvent",
    { type: "keyDown", key: "Enter", code: "Enter", text: "\r", windowsVirtualKeyCode: 13 }));

export async function fill(name, value) {
	await page.ask(`document.querySelector('[name="${name}"]').closest("details")?.setAttribute("open", "")`);
	await page.ask(`document.querySelector('[name="${name}"]').select()`);
	await page.ask(`document.querySelector('[name="${name}"]').focus()`);
	await page.type(value);
}

// The field's name has the task's attempt, and its last change if it has had one.
export async function fillId(task, id) {
	await fill(await page.ask(`document.querySelector('[name^="found-${task}."]').name`), id);
}

export async function picture(name) {
	if (process.env.PAYONCE_PICTURES)
		await page.picture(`${process.env.PAYONCE_PICTURES}/${name}.png`, true);
}

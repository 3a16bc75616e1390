// studio.mjs - a customer of the example application, in Chromium.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { open } from "../lib/chromium.mjs";

// Each block of commands in a guide, with the title of its section.
export const commandsOf = (page) => readFileSync(new URL(`../../${page}`, import.meta.url), "utf8")
    .replace(/^```ts[^]*?^```/gm, "").split("\n## ")
    .flatMap((section) => (section.match(/(^ {4}.*\n)+/gm) ?? [])
	.map((block) => [section.split("\n")[0], block.replace(/^ {4}/gm, "")]));
export const manual = commandsOf("etc/examples/studio/README.md");

// Repeats an assertion until it holds.
export async function eventually(check) {
	for (let tries = 0; ; tries++) {
		try {
			return await check();
		} catch (error) {
			if (tries === 900)
				throw error;
		}
		await sleep(200);
	}
}

export const addressIn = (log) => eventually(() =>
    /^studio: (\S+)\n/m.exec(log())?.[1] ?? assert.fail(log()));

export const charges = (ledger) => readFileSync(ledger, "utf8").split("\n").filter(Boolean)
    .map((line) => JSON.parse(line)).filter((row) => Number(row.charged) > 0);

// The studio and its sandbox, in a new directory.  start() returns the studio's address.
export function sandbox() {
	const top = mkdtempSync(`${tmpdir()}/payonce-studio.`), dir = `${top}/s`;
	let studio, ended;

	async function stop() {
		studio?.kill();
		await ended;
	}

	chmodSync(top, 0o755);
	return {
		top, dir, stop,
		sql: (query) => execFileSync("psql", ["-XqAt", "-h", `${dir}/run`, "-p", "5432", "-U", "payonce",
		    "-c", query]).toString().trim(),
		payonce: (...words) => execFileSync("./payonce", ["-c", `${dir}/payonce.conf`, ...words]).toString(),
		bill: () => charges(`${dir}/ledger.jsonl`).reduce((sum, row) => sum + Number(row.charged), 0).toFixed(3),
		start(...options) {
			let log = "";

			studio = spawn(`${process.env.srcdir}/etc/examples/studio/try`, [dir, ...options], { stdio: ["ignore", "pipe", "inherit"],
			    env: { ...process.env, PORT: "0", PATH: `${process.cwd()}:${process.env.PATH}` } });
			ended = once(studio, "exit");
			studio.stdout.on("data", (bytes) => log += bytes);
			return addressIn(() => log);
		},
		async remove() {
			await stop();
			rmSync(top, { recursive: true, maxRetries: 5 });
		}
	};
}

export async function customer(url, profile) {
	const page = await open("chromium", profile);
	const text = (selector) => page.ask(`document.querySelector(${JSON.stringify(selector)}).innerText`);
	const sees = (selector, words) => eventually(async () => assert.match(await text(selector), words));
	const has = (test) => eventually(async () => assert.ok(await page.ask(test), await text("body")));

	await page.look(860, 900, "light");
	await page.visit(url);
	return {
		...page, text, sees, has,
		async order(scene) {
			await page.ask("document.forms[0].scene.select()");
			await page.type(scene);
			await page.click("#offer button");
			assert.equal(await text("article h2"), scene);
		},
		async decide(action, name) {
			await has(`document.querySelector("[value=${action}]:enabled") !== null`);
			await page.click("[name=actor]", false);
			await page.type(name);
			await page.click(`[value=${action}]`);
		},
		watches: () => has(`document.querySelector("article").querySelector("video")?.duration > 0`)
	};
}

// Ends the wait for a request that may still be running.
export const EXPIRE = `SET session_replication_role = replica;
    UPDATE payonce.generation_task SET send_until = now() WHERE status = 'OUTCOME_UNKNOWN'`;
export const DECIDERS = "SELECT string_agg(actor, ' ' ORDER BY id) FROM payonce.task_event WHERE detail ~ 'decided in the studio'";

// found.mjs - the console's first page and a run's page; t_listed_results.py calls it.
// With PAYONCE_PICTURES=DIR, screenshots are saved there.
import assert from "node:assert/strict";
import { open } from "../lib/chromium.mjs";

const [profile, address] = process.argv.slice(2);
const { origin, username, password } = new URL(address);
const page = await open("chromium", profile);

function checkErrors() {
	const errors = page.complaints.filter((text) => !text.includes("favicon"));
	assert.deepEqual(errors, [], errors.join("; "));
}

function rows() {
	checkErrors();
	return page.ask(`[...document.querySelectorAll("tbody tr")].map(
	    (row) => [...row.cells].map((cell) => cell.innerText))`);
}

async function check(name) {
	for (const width of [390, 1280]) {
		await page.look(width, 900, "light");
		assert.ok(await page.ask(`document.documentElement.scrollWidth <= ${width}`), name);
		if (process.env.PAYONCE_PICTURES)
			await page.picture(`${process.env.PAYONCE_PICTURES}/${name}-${width}.png`, false);
	}
}

async function search(text) {
	await page.click("[name=text]", false);
	await page.ask(`document.querySelector("[name=text]").select()`);
	await page.type(text);
	await page.click("#search button");
	return rows();
}

// A periodic refresh would replace a button between press and release.
await page.send("Page.addScriptToEvaluateOnNewDocument", { source: "setTimeout = () => 0" });
await page.send("Network.setExtraHTTPHeaders", {
    headers: { Authorization: "Basic " + btoa(`${username}:${password}`) } });
await page.visit(origin);
await check("home");
assert.deepEqual((await rows()).map((row) => row.slice(0, 3)),
    [["<night>", "run", "65 of 65 done"], ["sorted", "batch", "2 of 2 done"]]);

await page.click("main a[href^='/job/']");
await check("run");
const calls = await rows();
assert.equal(calls.length, 60);
assert.match(calls[0].join("|"), /^#1\|tag1 <b>I was<\/b> charged .*\|tag1 gen\d+x\|\$0.0125\|replayed\|1$/s);
assert.deepEqual([calls[2][4], calls[5][2]], ["bought earlier", "step({})"]);
assert.ok(await page.ask(`document.querySelector("tbody").offsetHeight < 60 * 45`));
await page.click("[name=after]");
assert.deepEqual((await rows()).map((row) => row[4]).slice(3), ["bought earlier", "bought"]);
assert.deepEqual((await search("ŻÓŁW")).map((row) => row[1]), ["tag2 Żółw"]);
assert.equal((await search(calls[2][2].split(" ")[1])).length, 1);
assert.deepEqual(await search('"><i>'), []);

await page.click("nav a[href='/find']");
await page.click("main summary", false);
assert.match((await search("a pear")).join("\n"), /^.*tag201 a pear$/);
await check("find");
checkErrors();
await page.close();

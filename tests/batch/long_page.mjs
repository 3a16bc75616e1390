// long_page.mjs - searches a long index.html, marks the row that it finds, and prints what the page shows.
// usage: long_page.mjs CHROMIUM PROFILE PAGE TEXT
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { open } from "../lib/chromium.mjs";

const [program, profile, path, text] = process.argv.slice(2);
const page = await open(program, profile);
const count = () => page.ask(`document.querySelectorAll("article").length`);
const filter = (value) => page.ask(`Object.assign(document.getElementById("filter"), { value: "${value}" })
    .dispatchEvent(new Event("change")), document.getElementById("shown").textContent`);

try {
	await page.look(1440, 900, "light");
	await page.visit(pathToFileURL(path).href);
	assert.ok(await count() <= 120);
	await page.ask(`document.getElementById("search").focus()`);
	await page.type(text);
	await page.click(".mark", false);
	await page.ask("choicesLoaded");
	await page.visit(pathToFileURL(path).href);
	await page.ask("choicesLoaded");
	const seen = { command: await page.ask(`document.getElementById("command").value`),
	    open: await filter("open"), several: await filter("several") };
	await page.send("Emulation.setScriptExecutionDisabled", { value: true });
	await page.visit(pathToFileURL(path).href);
	assert.deepEqual(page.complaints, []);
	console.log(JSON.stringify({ ...seen, unscripted: await count() }));
} finally {
	await page.close();
}

// search.mjs - presses "Search and adopt" for the parked tasks on a console's Home, and prints the outcome.
// usage: search.mjs CHROMIUM PROFILE URL AUTHORIZATION
import assert from "node:assert/strict";
import { open } from "../lib/chromium.mjs";

const [program, profile, url, authorization] = process.argv.slice(2);
const page = await open(program, profile);
const text = () => page.ask(`document.querySelector("main").innerText`);

try {
	await page.send("Network.setExtraHTTPHeaders", { headers: { Authorization: authorization } });
	await page.look(1280, 800, "light");
	await page.visit(url);
	await page.click("button[value=search]");
	assert.match(await text(), /Search and adopt.*This costs nothing/s);
	await page.click("[name=note]", false);
	await page.type("lost");
	await page.click("button.main");
	console.log(await text());
	assert.deepEqual(page.complaints, []);
} finally {
	await page.close();
}

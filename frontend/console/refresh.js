// Brings the page up to date in place, and says so if it cannot.  An element that is
// still wanted stays, with its focus, its typed text and its playing clip.
// @ts-check
"use strict";
const PERIOD = 3000, LONGEST_WAIT = 15000, STALE_AFTER = 12000, TIMEOUT = 30000;
let wait = PERIOD, timer = 0, isFetching = false;
let updatedAt = Date.now();
let problem = "";
const LOST = "the console cannot be reached";

/**
 * Nodes with different keys are never turned into each other, so that a tick or the
 * focus cannot pass to another task.
 * @param {Node} node
 */
function keyOf(node) {
	if (!(node instanceof Element))
		return node.nodeName;
	const parts = ["data-key", "href", "src", "action", "name", "type", "data-tick"].map((name) => node.getAttribute(name));
	if (node.matches("button, [type=hidden], [type=checkbox]"))
		parts.push(node.getAttribute("value"));
	else if (node.matches("tr, figure") && !parts[0])
		parts.push(node.querySelector("a")?.getAttribute("href") ?? node.firstChild?.textContent ?? null);
	return JSON.stringify([node.nodeName, ...parts]);
}

/** @param {Element} element @param {Element} fresh */
function updateAttributes(element, fresh) {
	for (const name of new Set([...element.getAttributeNames(), ...fresh.getAttributeNames()])) {
		const value = fresh.getAttribute(name);
		// A list is closed only by the person, and opened only when that becomes its default.
		if (name === "open" || value === element.getAttribute(name))
			continue;
		if (name === "data-open" && value !== null)
			element.setAttribute("open", "");
		if (value === null)
			element.removeAttribute(name);
		else
			element.setAttribute(name, value);
	}
}

/** @param {Element} element @param {Element} fresh */
function updateChildren(element, fresh) {
	const unused = new Map();
	for (const child of element.childNodes) {
		const key = keyOf(child);
		if (!unused.has(key))
			unused.set(key, []);
		unused.get(key).push(child);
	}
	const pairs = [...fresh.childNodes].map((child) => [unused.get(keyOf(child))?.shift(), child]);
	for (const child of [...unused.values()].flat())
		child.remove();
	let next = element.firstChild;
	for (const [old, child] of pairs) {
		if (old && old === next)
			next = old.nextSibling;
		else
			element.insertBefore(old ?? child, next);
		if (old)
			update(old, child);
	}
}

/** @param {Node} node @param {Node} fresh */
function update(node, fresh) {
	if (node.isEqualNode(fresh))
		return;
	if (node instanceof Element && fresh instanceof Element) {
		updateAttributes(node, fresh);
		updateChildren(node, fresh);
	} else
		node.nodeValue = fresh.nodeValue;
}

/** @param {number} ms */
function formatAge(ms) {
	const seconds = Math.round(ms / 1000);
	if (seconds < 120)
		return `${seconds} s`;
	return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

function showAge() {
	const age = Date.now() - updatedAt;
	const isStale = problem !== "" || age > STALE_AFTER;
	const [cause, span, advice] = document.querySelectorAll("#stale > *");
	const text = isStale ? `This page is not up to date: ${problem || "the console has not responded yet"}.` : "";
	document.body.classList.toggle("stale", isStale);
	advice.toggleAttribute("hidden", !isStale || !["", LOST].includes(problem));
	// A screen reader announces each change of the cause, but not of the age.
	if (cause.textContent !== text)
		cause.textContent = text;
	span.textContent = isStale ? `Its data is ${formatAge(age)} old.` : "";
}

/**
 * New tasks push older ones off a list, which must not shorten a selection unnoticed.
 * @param {Element} fresh
 */
function dropsSelection(fresh) {
	return [...document.querySelectorAll("[action='/tasks'] [name=id]:checked")].some((box) =>
	    !fresh.querySelector(`a[href="/task/${box.getAttribute("value")?.split(".")[0]}"]`));
}

// Returns why the page could not be updated, or "".
async function load() {
	const askedAt = Date.now();
	const response = await fetch(location.href, { signal: AbortSignal.timeout(TIMEOUT) });
	const page = new DOMParser().parseFromString(await response.text(), "text/html");
	const main = document.querySelector("main"), fresh = page.querySelector("main");
	if (response.status === 401)
		return "the console no longer accepts your login";
	if (response.status >= 500 && fresh)
		return "the console gets no response from its database";
	// Such a response is that of a proxy in front of the console.
	if (response.status >= 502)
		return LOST;
	if (!main || !fresh)
		return `the console responds with status ${response.status}`;
	if (dropsSelection(fresh))
		return "a task that you have ticked would leave it";
	// A confirmation, which the database's outage has delayed, must not change while it is read.
	if (!page.querySelector("script[src='/refresh.js']"))
		location.reload();
	const focused = document.activeElement;
	update(main, fresh);
	const nav = document.querySelector("nav"), freshNav = page.querySelector("nav");
	if (nav && freshNav)
		update(nav, freshNav);
	document.title = page.title;
	// Moving an element takes its focus.
	if (focused instanceof HTMLElement && focused !== document.activeElement)
		focused.focus({ preventScroll: true });
	dispatchEvent(new Event("updated"));
	updatedAt = askedAt;
	return "";
}

async function refresh() {
	problem = await load().catch(() => LOST);
	wait = problem === "" ? PERIOD : Math.min(wait * 2, LONGEST_WAIT);
	showAge();
}

async function poll() {
	if (isFetching || document.hidden)
		return;
	clearTimeout(timer);
	isFetching = true;
	await refresh();
	isFetching = false;
	timer = window.setTimeout(poll, wait);
}

timer = window.setTimeout(poll, wait);
setInterval(showAge, 1000);
document.addEventListener("visibilitychange", poll);

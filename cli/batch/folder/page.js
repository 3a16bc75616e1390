// The script of a batch's index.html. It composes the command for the chosen
// takes, filters the rows, and loads clips and sounds when they come into view.
// @ts-check
"use strict";

/** @param {string} id */
const byId = (id) => /** @type {HTMLInputElement} */ (document.getElementById(id));
const rows = [...document.querySelectorAll("article")];
/** @type {Map<HTMLElement, HTMLInputElement>} */
const choices = new Map();

/** @param {string} word */
function quote(word) {
	return /^[\w.,=+@/-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/**
 * @param {number} amount
 * @param {string} currency
 */
function money(amount, currency) {
	const figure = amount >= 1 ? amount.toFixed(2) :
	    amount.toLocaleString("en", { maximumSignificantDigits: 3 }).replace(/^0\.\d$/, "$&0");
	return currency === "USD" ? `$${figure}` : `${figure} ${currency}`;
}

/** @param {HTMLElement[]} orders The figures of the new takes. */
function describePrice(orders) {
	/** @type {Map<string, number>} */
	const sums = new Map();
	const priced = orders.filter((order) => order.dataset.price);
	for (const { dataset } of priced) {
		const currency = dataset.currency || "USD";
		sums.set(currency, (sums.get(currency) ?? 0) + Number(dataset.price));
	}
	if (orders.length === 0)
		return "Free.";
	const parts = [`${orders.length} new take${orders.length === 1 ? "" : "s"}`];
	if (priced.length > 0)
		parts.push(`about ${[...sums].map(([currency, sum]) => money(sum, currency)).join(" + ")}`);
	if (priced.length < orders.length)
		parts.push(`${orders.length - priced.length} without a known price`);
	return `${parts.join(", ")}.`;
}

function compose() {
	const chosen = rows.filter((row) => choices.has(row));
	const list = chosen.map((row) => `${row.dataset.name}=${choices.get(row)?.value}`);
	byId("order").hidden = chosen.length === 0;
	byId("command").value = `${byId("order").dataset.command} --take ${quote(list.join(","))}`.trim();
	byId("copy").textContent = "Copy";
	byId("price").textContent = describePrice([...choices.values()].flatMap((input) => {
		const figure = input.closest("figure");
		return figure?.classList.contains("new") ? [figure] : [];
	}));
}

/** @param {HTMLInputElement} input */
function choose(input) {
	const row = /** @type {HTMLElement} */ (input.closest("article"));
	row.querySelector(".chosen")?.classList.remove("chosen");
	choices.delete(row);
	if (!input.defaultChecked) {
		choices.set(row, input);
		input.closest("figure")?.classList.add("chosen");
	}
}

/** @type {Record<string, (row: HTMLElement) => boolean>} */
const filters = {
	"": () => true,
	open: (row) => row.querySelector(".current .problem") !== null,
	several: (row) => row.querySelectorAll("figure:not(.new)").length > 1,
	chosen: (row) => choices.has(row),
};

function filter() {
	const text = byId("search").value.trim().toLowerCase();
	const matches = filters[byId("filter").value];
	let shown = 0;
	for (const section of document.querySelectorAll("section")) {
		const before = shown;
		for (const row of section.querySelectorAll("article")) {
			row.hidden = !matches(row) ||
			    (text !== "" && !row.firstElementChild?.textContent?.toLowerCase().includes(text));
			shown += Number(!row.hidden);
		}
		section.hidden = shown === before;
		section.style.containIntrinsicSize = `auto ${340 * (shown - before)}px`;
	}
	byId("shown").textContent = shown === rows.length ? "" : `${shown} of ${rows.length} rows`;
}

/**
 * A browser allows only so many players, so one that leaves the view is unloaded.
 * @param {IntersectionObserverEntry} entry
 */
function loadPlayer({ target, isIntersecting }) {
	if (target instanceof HTMLMediaElement) {
		if (isIntersecting)
			target.preload = "metadata";
	} else if (target instanceof HTMLElement && isIntersecting && !target.firstChild) {
		target.append(Object.assign(document.createElement(target.dataset.player ?? "video"),
		    { controls: true, playsInline: true, preload: "metadata", src: target.dataset.src }));
	} else if (!isIntersecting && target.firstChild instanceof HTMLMediaElement && target.firstChild.paused) {
		target.firstChild.removeAttribute("src");
		target.firstChild.load();
		target.replaceChildren();
	}
}

const players = new IntersectionObserver((entries) => entries.forEach(loadPlayer), { rootMargin: "50%" });
for (const player of document.querySelectorAll("video, audio, [data-player]"))
	players.observe(player);

document.querySelector("main")?.addEventListener("change", ({ target }) => {
	choose(/** @type {HTMLInputElement} */ (target));
	compose();
});
document.querySelector("main")?.addEventListener("keydown", ({ key, target }) => {
	if (key === "Enter" && target instanceof HTMLInputElement && choices.size > 0)
		byId("command").focus();
});
byId("command").addEventListener("focus", () => byId("command").select());
byId("copy").addEventListener("click", () => {
	byId("command").select();
	// The clipboard API is missing where a page is not served over HTTPS.
	if (document.execCommand("copy"))
		byId("copy").textContent = "Copied";
	byId("copy").focus();
});
byId("reset").addEventListener("click", () => {
	for (const row of choices.keys()) {
		const current = /** @type {HTMLInputElement} */ (row.querySelector(".current input"));
		current.checked = true;
		choose(current);
	}
	compose();
	filter();
});
byId("search").addEventListener("input", filter);
byId("filter").addEventListener("change", filter);
byId("tools").hidden = false;
filter();

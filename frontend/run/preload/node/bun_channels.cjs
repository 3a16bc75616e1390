// Watches the clients that Bun has built in.  They bypass the global fetch, so payonce reports their calls but does
// not protect them.
"use strict";

/** @param {string} how @param {() => [unknown, unknown]} read Returns the URL and the headers. */
function note(how, read) {
  require("./map.cjs").noteChannel(how, () => {
    const [url, headers] = read();
    return [String(url), Object(headers).next ? [] : require("./patches.cjs").pairsOf(headers)];
  });
}

/**
 * The same function or class, which also shows the result and the arguments of each call to `see`.
 * @param {any} original @param {(result: any, ...args: any[]) => void} see
 */
function watched(original, see) {
  const show = (/** @type {any} */ result, /** @type {unknown[]} */ args) => {
    try {
      see(result, ...args);
    } catch {}
    return result;
  };
  return new Proxy(original, { apply: (target, self, args) => show(Reflect.apply(target, self, args), args),
                               construct: (target, args, made) => show(Reflect.construct(target, args, made), args) });
}

/** @param {string} library @param {any} original A function with the arguments of fetch. */
function watchedFetch(library, original) {
  return watched(original, (_, input, init) => {
    if (/^post$/i.test(init?.method ?? input.method))
      note(`bun:${library}`, () => [input.url ?? input, init?.headers ?? input.headers]);
  });
}

/** For axios and got.  The key may be set after the request was made.  @param {any} request */
function seeRequest(request) {
  const read = () => /** @type {[URL, unknown]} */ (
    [new URL(request.path, `${request.protocol}//${request.getHeader("host") ?? `${request.host}:${request.port}`}`), request.getHeaders()]);
  if (request.method === "POST") request.end = watched(request.end, () => note("bun:node:https", read));
}

/** @param {unknown} _ @param {unknown} url @param {any} protocols Or the options.  @param {any} options */
function seeSocket(_, url, protocols, options = protocols) {
  note("WebSocket", () => [url, options?.headers ?? { "sec-websocket-protocol": String(options?.protocols ?? protocols) }]);
}

/** @type {Record<string, (exports: any, name: string) => void>} */
const watchers = {
  "node:http node:https"(http) {
    http.request = watched(http.request, seeRequest);
  },
  "node:http2"(http2) {
    http2.connect = watched(http2.connect, (session, url) => require("./patches.cjs").watchSession(session, new URL(url).host));
  },
  undici(undici) {
    for (const name of ["fetch", "request"]) undici[name] = watchedFetch("undici", undici[name]);
  },
  // These modules are functions themselves.
  "node-fetch isomorphic-fetch"(original, name) {
    const exports = watchedFetch(name, original);
    Object.assign(original, { default: exports, fetch: exports });
    Reflect.set(require.cache, name, { id: name, loaded: true, exports });
  },
  ws(original, name) {
    const exports = original.WebSocket = watched(original, seeSocket);
    Reflect.set(require.cache, name, { id: name, loaded: true, exports });
    original.default = exports;
  },
};

/** @type {Set<string>} */
const searched = new Set();

/** Bun.fetch can be neither replaced nor watched, so the loaded sources are searched for its name. */
function searchSources() {
  const fs = require("node:fs");
  const use = /\bBun(\??\.fetch\b|\[["']fetch["'])|\bfetch\b[^{}]{0,200}}\s*(=\s*Bun\b|(from|=\s*require\()\s*["']bun["'])/;
  for (const path of ["the command line", ...Object.keys(require.cache)])
    try {
      if (searched.has(path) || path.startsWith(__dirname)) continue;
      searched.add(path);
      if (use.test(/\.[cm]?[jt]sx?$|\/\w+$/.test(path) ? fs.readFileSync(path, "latin1") : process.execArgv.join(" ")))
        return fs.writeFileSync(`${require("./map.cjs").map.notes}/.bun-fetch`, path, { flag: "wx" });
    } catch {}
}

// A process that is killed has no exit event.
setTimeout(searchSources, 200).unref();
process.on("exit", searchSources);
globalThis.WebSocket = watched(globalThis.WebSocket, seeSocket);
for (const [names, watch] of Object.entries(watchers))
  for (const name of names.split(" "))
    try {
      watch(require(name), name);
    } catch (error) {
      require("./map.cjs").warn(`${name} is not as expected, so its calls are not reported: ${error}`);
    }

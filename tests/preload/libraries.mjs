// The same as libraries.py, for Node.js.
import { request } from "node:https";

const proxy = process.env.OFFICE_PROXY;
const agent = proxy && new (await import("https-proxy-agent")).HttpsProxyAgent(proxy);
if (proxy) {
  const undici = await import("undici");
  undici.setGlobalDispatcher(new undici.ProxyAgent(proxy));
  // Node 26 drops a new socket that has unread bytes.  On loopback, those can be the vendor's TLS handshake.
  const connect = agent.connect.bind(agent);
  agent.connect = async (...args) => {
    const socket = await connect(...args);
    socket._handle.hasPendingRead = () => false;
    return socket;
  };
}

async function text(pieces) {
  let data = "";
  for await (const piece of pieces) {
    const more = Buffer.from(piece).toString("latin1");
    if (!data && more.startsWith("data:")) console.log("event");
    data += more;
  }
  return data;
}

async function fetchWith(fetcher, url, options) {
  const response = await fetcher(url, options);
  return [response.status, response.url, await text(response.body)];
}

const libraries = {
  fetch: (url, options) => fetchWith(fetch, url, options),
  async undici(url, options) {
    const undici = await import("undici");
    const dispatcher = (proxy ? new undici.ProxyAgent(proxy) : new undici.Agent())
      .compose(undici.interceptors.redirect({ maxRedirections: 1 }));
    const response = await undici.request(url, { ...options, dispatcher });
    return [response.statusCode, String(response.context.history.at(-1)), await text(response.body)];
  },
  // The key is set after the request was made, and the body is chunked.
  https: (url, options) => new Promise((resolve, reject) => {
    const sent = request(url, { method: options.method, agent }, async (response) => {
      const body = await text(response), { location } = response.headers;
      resolve(location ? libraries.https(new URL(location, url), options)
                       : [response.statusCode, `${sent.protocol}//${sent.host}${sent.path}`, body]);
    }).on("error", reject);
    for (const [name, value] of Object.entries(options.headers)) sent.setHeader(name, value);
    if (options.body) sent.write(options.body);
    sent.end();
  }),
  async axios(url, { method, headers, body }) {
    const response = await (await import("axios")).default(
      { url, method, headers, data: body, httpsAgent: agent, responseType: "stream", validateStatus: null });
    return [response.status, response.request.res.responseUrl, await text(response.data)];
  },
};

const requests = process.argv[3].replace(/\$(\w+)/g, (_, name) => process.env[name]);
for (const library of process.argv[2].split(","))
  for (const [url, headers, body] of JSON.parse(requests.replaceAll("LIBRARY", library)))
    console.log(JSON.stringify([library, ...await libraries[library](url, {
      method: body ? "POST" : "GET", headers: { ...headers, "Content-Type": "application/json" },
      body: body ? JSON.stringify(body) : undefined,
    }).catch((error) => [0, url, String(error.cause ?? error)])]));

// server.ts - a web application that sells films; the manual has its README.
// It has no login, so it listens on loopback and serves one customer.
import { readFile } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { DatabaseError } from "pg";
import { again, cancel, charge, decide, fileOf, jobOf, list, offer, order, Refusal, signUp, type Wish } from "./films.ts";
import { page } from "./page.ts";

const customer = process.env.CUSTOMER ?? "ann";
const isSandbox = process.env.SANDBOX === "yes";

function wishOf(form: URLSearchParams): Wish {
  return {
    scene: form.get("scene") || "A red fox in the snow",
    words: form.get("words") || "She has heard something.",
    mock: isSandbox && form.has("lose") ? { submit: "drop_after_read", once: true } : undefined,
  };
}

async function readForm(request: IncomingMessage): Promise<URLSearchParams> {
  let body = "";
  for await (const part of request.setEncoding("utf8"))
    if ((body += part).length > 16384) throw new Refusal("The form is larger than 16 kB.");
  return new URLSearchParams(body);
}

async function serve(request: IncomingMessage, response: ServerResponse): Promise<ServerResponse> {
  const url = new URL(request.url ?? "/", `http://${request.headers.host}`);
  // Another site's page in the same browser must not order films.
  if (!["127.0.0.1", "localhost"].includes(url.hostname) || (request.headers.origin ?? url.origin) !== url.origin)
    throw new Refusal("The studio responds only to its own page on 127.0.0.1.");
  const form = request.method === "POST" ? await readForm(request) : url.searchParams;
  const field = (name: string): string => form.get(name) ?? "";
  const wish = wishOf(form);

  switch (`${request.method} ${url.pathname}`) {
  case "GET /": {
    await charge(customer);
    const html = page(customer, wish, await offer(customer, jobOf(wish).steps), await list(customer), isSandbox);
    return response.writeHead(200, { "Content-Type": "text/html", "Cache-Control": "no-store",
      "X-Frame-Options": "DENY" }).end(html);
  }
  case "POST /order":
    await order(customer, field("film"), wish);
    return response.writeHead(303, { Location: "/" }).end();
  case "POST /again":
    await again(customer, field("film"), field("step"), Number(field("try")));
    return response.writeHead(303, { Location: "/" }).end();
  case "POST /cancel":
    await cancel(customer, field("film"));
    return response.writeHead(303, { Location: "/" }).end();
  case "POST /decide":
    await decide(customer, field("task"), field("attempt"), field("action"), field("actor"));
    return response.writeHead(303, { Location: "/" }).end();
  case "GET /film": {
    const path = await fileOf(customer, field("id"));
    if (path) return response.setHeader("Content-Type", "video/mp4").end(await readFile(path));
  }
  }
  return response.writeHead(404).end("Not found.");
}

// SQLSTATE class 22 is bad input, and 55000 is a decision that payonce refuses for now.
const server = createServer((request, response) => serve(request, response).catch((error: Error) => {
  const isRefusal = error instanceof Refusal || (error instanceof DatabaseError && /^(22|55000)/.test(error.code ?? ""));
  if (!isRefusal) console.error(error);
  response.writeHead(isRefusal ? 400 : 500, { "Content-Type": "text/plain; charset=utf-8" })
    .end(isRefusal ? error.message : "The studio has failed. Reloading this page is safe.");
}));

signUp(customer).then(() => server.listen(Number(process.env.PORT ?? 3000), "127.0.0.1", () =>
  console.log(`studio: http://127.0.0.1:${(server.address() as AddressInfo).port}/`)));

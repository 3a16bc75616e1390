// shop.ts - the shop of APPLICATION.md, in TypeScript.
import { Payonce, verifyWebhook } from "payonce-client";
import { orders } from "./orders.ts";

const { PAYONCE_URL, PAYONCE_KEY, PAYONCE_WEBHOOK_SECRET } = process.env;
const payonce = new Payonce({ url: PAYONCE_URL!, key: PAYONCE_KEY! });

export const upload = (customer: string, photo: Blob) =>
  payonce.upload(photo, { customer });

export function plan(photo: string, prompt: string) {
  const image = { from: photo, as: "auto" };
  const still = { from: "portrait", as: "url" };
  return {
    portrait: { kind: "portrait", input: { prompt, image_url: image } },
    clip: { kind: "clip", attempts: 3, input: { prompt: "a smile", image_url: still } },
  };
}

export const price = (photo: string, prompt: string) =>
  payonce.estimate({ steps: plan(photo, prompt) });

export async function buy(id: string, who: string, photo: string, prompt: string) {
  await orders.add({ id, customer: who, steps: plan(photo, prompt) });
  await advance(id);
}

export const advance = (id: string) =>
  orders.lockIfOpen(id, async ({ customer, steps }) => {
    const job = await payonce.createJob(id, { customer, steps });
    if (job.status === "RUNNING" || job.status === "OUTCOME_UNKNOWN") return;
    const usable = job.tasks.filter((task) => task.status === "SUCCEEDED");
    await orders.settle(id, usable);
  });

export async function receive(headers: Headers, body: string) {
  const event = await verifyWebhook(PAYONCE_WEBHOOK_SECRET!, headers, body);
  if (event.type !== "job.ended") return;
  if (event.data.idempotency_key) await advance(event.data.idempotency_key);
}

async function sweep() {
  for (const { id } of await orders.allOpen()) {
    await advance(id).catch((error) => console.error(id, error));
  }
}
setInterval(() => sweep().catch(console.error), 60_000);

export const play = (customer: string, task: number, range?: string) =>
  payonce.serveFile(customer, task, { range });

export const erase = (customer: string) => payonce.deleteCustomer(customer);

// shop.test.ts - the vendor bills a clip and drops its response. Run it beside a sandbox.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Payonce } from "payonce-client";
import { orders } from "./orders.ts";
import * as shop from "./shop.ts";

const payonce = new Payonce({ url: process.env.PAYONCE_URL!, key: process.env.PAYONCE_KEY! });
after(() => setImmediate(() => process.exit())); // The shop's timer never ends.

test("a lost clip keeps its order open", async () => {
  const [id, customer] = [crypto.randomUUID(), "ann"];
  const photo = await shop.upload(customer, new Blob(["photo"], { type: "image/png" }));
  const steps = shop.plan(photo, "a fox");
  Object.assign(steps.clip.input, { mock: { submit: "drop_after_read" } });
  await orders.add({ id, customer, steps });
  const job = await payonce.createJob(id, { customer, steps });
  await payonce.waitForJob(job.id);
  await shop.advance(id);
  const { status, spent, at_risk } = await payonce.getJob(job.id);
  assert.deepEqual([status, spent, at_risk! > 0], ["OUTCOME_UNKNOWN", 0.04, true]);
  assert.ok((await orders.allOpen()).some((order) => order.id === id));
});

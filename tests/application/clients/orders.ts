// orders.ts - the table of the guide's shop, as files in the current directory. orders.py describes its pauses.
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Step, TaskSummary } from "payonce-client";

export interface Order {
  id: string;
  customer: string;
  steps: Record<string, Step>;
}

function write(name: string, value: object) {
  writeFileSync(`${process.pid}.new`, JSON.stringify(value));
  renameSync(`${process.pid}.new`, name);
}

function writeOnce(name: string, value: object) {
  if (!existsSync(name)) write(name, value);
}

const read = (name: string): Order => JSON.parse(readFileSync(name, "utf8"));

function readOpen() {
  const all = readdirSync(".").filter((name) => name.endsWith(".order"));
  return all.map(read).filter((order) => !existsSync(`${order.id}.settled`));
}

async function pauseIfAsked(name: string) {
  if (!existsSync(`pause-${name}`)) return;
  renameSync(`pause-${name}`, "paused");
  while (existsSync("paused")) await sleep(10);
}

/** The lock is an abstract socket's name, which a killed process gives up. */
async function lock(id: string): Promise<Server> {
  for (;;) {
    const holder = createServer().listen(`\0${basename(process.cwd())}/${id}`);
    try {
      await once(holder, "listening");
      return holder;
    } catch (error) {
      if ((error as { code?: string }).code !== "EADDRINUSE") throw error;
    }
    writeFileSync("blocked", "");
    await sleep(10);
  }
}

export const orders = {
  async add(order: Order) {
    writeOnce(`${order.id}.order`, order);
    return read(`${order.id}.order`);
  },
  async allOpen() {
    const found = readOpen();
    await pauseIfAsked("list");
    return found;
  },
  async findOpen(id: string | null) {
    const found = readOpen().find((order) => order.id === id);
    await pauseIfAsked("order");
    return found;
  },
  async lockIfOpen(id: string, work: (order: Order) => Promise<void>) {
    const holder = await lock(id);
    try {
      const order = await this.findOpen(id);
      if (order) await work(order);
    } finally {
      holder.close();
    }
  },
  async edit(id: string, steps: Order["steps"]) {
    await this.lockIfOpen(id, async (order) => write(`${id}.order`, { ...order, steps }));
  },
  async settle(id: string, usable: TaskSummary[]) {
    writeOnce(`${id}.settled`, Object.fromEntries(usable.map((task) => [task.step, task.id])));
  },
};

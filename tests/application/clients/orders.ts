// orders.ts - the table of API.md's shop, as files in the current directory.
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import type { Step, TaskSummary } from "payonce-client";

export interface Order {
  id: string;
  customer: string;
  steps: Record<string, Step>;
}

function writeOnce(name: string, value: object) {
  if (existsSync(name)) return;
  writeFileSync(`${process.pid}.new`, JSON.stringify(value));
  renameSync(`${process.pid}.new`, name);
}

const read = (name: string): Order => JSON.parse(readFileSync(name, "utf8"));

export const orders = {
  async add(order: Order) {
    writeOnce(`${order.id}.order`, order);
    return read(`${order.id}.order`);
  },
  async allOpen() {
    const all = readdirSync(".").filter((name) => name.endsWith(".order"));
    return all.map(read).filter((order) => !existsSync(`${order.id}.settled`));
  },
  async findOpen(id: string | null) {
    return (await this.allOpen()).find((order) => order.id === id);
  },
  async settle(id: string, usable: TaskSummary[]) {
    writeOnce(`${id}.settled`, Object.fromEntries(usable.map((task) => [task.step, task.id])));
  },
};

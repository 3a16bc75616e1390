// orders.d.ts - what shop.ts needs from orders.ts, your own table of orders and credits.
import type { Step, TaskSummary } from "payonce-client";

export interface Order {
  id: string;
  customer: string;
  steps: Record<string, Step>;
}

export const orders: {
  /** Stores the order and debits its customer, unless it is stored already. */
  add(order: Order): Promise<unknown>;
  allOpen(): Promise<Order[]>;
  /** Takes the order's lock, reads the order, and calls `work` if it is still open. */
  lockIfOpen(id: string, work: (order: Order) => Promise<void>): Promise<void>;
  /** Closes the order, and refunds the steps that were not delivered. */
  settle(id: string, usable: TaskSummary[]): Promise<void>;
};

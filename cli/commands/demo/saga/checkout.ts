/** The checkout saga of the demo, as a worker process runs it. At each point it waits for its parent, which may kill it there. */

import type { ReturningStore, StoreTransaction, WorkOptions } from "../../../../runtime/client.js";
import { endAtOnce } from "../../../../runtime/support/child-programs.js";

/** A point that ends in "ing" lies within its step. */
export const POINTS = [
  "reserving",
  "reserved",
  "charging",
  "charge answered",
  "charged",
  "slept",
  "reviewed",
  "shipping",
  "shipped",
  "refunding",
  "refunded",
  "restocking",
  "restocked",
] as const;

export const CALL_DEADLINE_MS = 600;

export type Point = (typeof POINTS)[number];
/** The message of a worker at a point. The parent answers with the same `serial`. */
export type Arrival = { serial: number; order: string; point: Point };
export type Effect = "reserved" | "shipped" | "restocked";
type Order = { order: string };

const OPTIONS: WorkOptions = { leaseMs: 1500, backoffMs: 100, maxAttempts: 100 };

/** `record` adds the effect of a step to its transaction. */
export function workCheckouts(
  app: Pick<ReturningStore, "queue">,
  paymentsUrl: string,
  record: (t: StoreTransaction, order: string, effect: Effect) => unknown = count,
): void {
  const at = reporter();
  const post = async (path: string, signal: AbortSignal): Promise<void> => {
    const { ok, status } = await fetch(`${paymentsUrl}/${path}`, { method: "POST", signal });
    if (!ok) throw new Error(`the payment service answered ${status}`);
  };
  const write = (order: string, effect: Effect, point: Point) => async (t: StoreTransaction) => {
    await record(t, order, effect);
    await at(order, point);
  };
  app.queue<Order>("checkout").work(async (job) => {
    const { order } = job.data;
    await job.step("reserve", write(order, "reserved", "reserving"), { undo: { queue: "restock", data: { order } } });
    await at(order, "reserved");
    const charge = async ({ key, signal }: { key: string; signal: AbortSignal }): Promise<void> => {
      await at(order, "charging");
      await post(`charge/${key}/${order}`, signal);
      await at(order, "charge answered");
    };
    await job.call("charge", charge, { undo: { queue: "refund", data: { order } }, deadlineMs: CALL_DEADLINE_MS });
    await at(order, "charged");
    await job.sleep("cooling-off", 200);
    await at(order, "slept");
    const review = await job.waitFor("review");
    await at(order, "reviewed");
    if (review !== "ok") job.fail("not approved");
    await job.transaction(write(order, "shipped", "shipping"));
    await at(order, "shipped");
  }, OPTIONS);
  app.queue<Order>("refund").work(async ({ data: { order }, undoing, signal, fail }) => {
    const { key } = undoing ?? fail("not a compensation");
    await at(order, "refunding");
    await post(`refund/${key}`, signal);
    await at(order, "refunded");
  }, OPTIONS);
  app.queue<Order>("restock").work(async ({ data: { order }, transaction }) => {
    await transaction(write(order, "restocked", "restocking"));
    await at(order, "restocked");
  }, OPTIONS);
}

/** Each effect has a counter, so one that happened twice would show. */
export function count(t: StoreTransaction, order: string, effect: Effect): void {
  t.add([effect, order], 1);
}

function reporter(): (order: string, point: Point) => Promise<void> {
  const waiting = new Map<unknown, () => void>();
  let serial = 0;
  process.on("message", (answered) => {
    waiting.get(answered)?.();
    waiting.delete(answered);
  });
  process.on("disconnect", endAtOnce);
  // The parent reports failed attempts in its own words.
  process.removeAllListeners("warning");
  return (order, point) =>
    new Promise((resolve) => {
      waiting.set(++serial, resolve);
      process.send?.({ serial, order, point } satisfies Arrival);
    });
}

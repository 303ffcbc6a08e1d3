/** An application that takes orders and runs their jobs until it is killed. It reports each step at once. */

import { AsyncResource } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Pool, PoolClient } from "pg";
import {
  connect,
  type Job,
  type JobOptions,
  join,
  open,
  type Store,
  type StoreTransaction,
  type WorkOptions,
} from "../../../runtime/client.js";
import { serve } from "../../../runtime/server/http/server.js";
import { report } from "../kill-loop.js";
import {
  connectTo,
  type Data,
  type Event,
  LIMITS,
  type Line,
  type Place,
  type QueueName,
  reached,
  unlessUnavailable,
} from "./place.js";

type Handler = (job: Job<Data, Store["transaction"]>, stamp: string) => Promise<unknown>;
type Sending = [queue: QueueName, data: Data, options: JobOptions];

/** No invariant depends on a live worker keeping this lease. */
const LEASE_MS = 1500;
/** The limits are tested only while more parcels wait than they admit. */
const PARCELS = 8;

/** A process without a name takes no orders. */
const [given = "", name = ""] = process.argv.slice(2);
const place = JSON.parse(given) as Place;
const { pools, stores } = connectTo(place);
const shop = await enter(place);
process.removeAllListeners("warning");

async function enter({ url, data }: Place): Promise<Store> {
  if (url === undefined) return join(stores);
  if (data === undefined) return reached(() => connect(url, { stores }));
  const cluster = await open({ data, replicas: 1, stores });
  await serve(cluster, { port: Number(new URL(url).port), chaos: false });
  return cluster;
}

function tell(event: Event): void {
  report<Line>({ ...event, at: Date.now() });
}

function work(queue: QueueName, handler: Handler, options?: WorkOptions): void {
  const reporting = async (job: Parameters<Handler>[0]) => {
    const stamp = randomUUID();
    tell({ word: "started", queue, id: job.id, order: job.data.order, attempt: job.attempt, stamp });
    await handler(job, stamp).finally(() => tell({ word: "ended", stamp }));
    return stamp;
  };
  shop.work<Data>(queue, reporting, { backoffMs: 50, maxAttempts: 1000, leaseMs: LEASE_MS, ...options });
}

async function insert(t: StoreTransaction, table: string, id: string): Promise<void> {
  for (const store of Object.keys(stores)) {
    const client: PoolClient = await t.join(store as never);
    await client.query(`insert into ${table} values ($1)`, [id]);
  }
}

/** It stands for a request from outside, so it must not run in the asynchronous context of a transaction function. */
const cancelBill = AsyncResource.bind(async (id: string, order: string) => {
  if (await shop.queue("bills").cancel(id).catch(unlessUnavailable)) tell({ word: "cancelled", order });
});

const bill: Handler = async ({ id, data: { order }, transaction }, stamp) => {
  const count = Number(order.split("-").at(-1));
  const { outcome } = await transaction(async (t) => {
    await insert(t, "bills", `${order} ${stamp}`);
    t.add(["bills of", order], 1);
    t.put(["bill", order], stamp);
    t.send("receipts", { order, sentAt: Date.now() }, { group: String(count % 2), priority: count % 3 });
    // The cancellation comes just before the commit, or races with it.
    if (count % 3 === 1) await Promise.race([cancelBill(id, order), sleep(Math.random() < 0.5 ? 0 : 200)]);
    return stamp;
  });
  if (outcome === "committed") tell({ word: "billed", order });
};

/** The job keeps only the time of its latest claim, and `rateLimit` also counts the claims of workers that have died. */
const ship: Handler = async ({ id, attempt }, stamp) => {
  const job = await shop.queue("parcels").get(id);
  if (job?.attempt === attempt && job.startedAt) tell({ word: "claimed", stamp, claimedAt: job.startedAt });
  await sleep(40);
};

function jobsOf(order: string, count: number): Sending[] {
  const data = { order, sentAt: Date.now() };
  return [
    ["mails", data, count % 2 === 0 ? {} : { group: "odd", priority: count % 3 }],
    ["bills", data, count % 2 === 0 ? { id: order } : {}],
  ];
}

async function orderInFunction(order: string, count: number, commits: boolean): Promise<boolean> {
  const ordering = shop.transaction(
    async (t) => {
      await insert(t, "orders", order);
      t.put(["order", order], 1);
      for (const sending of jobsOf(order, count)) t.send(...sending);
      if (!commits) t.abort("sold out");
    },
    { id: order },
  );
  return (await ordering.catch(unlessUnavailable))?.outcome === "committed";
}

async function orderInOwnTransaction(order: string, count: number, commits: boolean): Promise<boolean> {
  const transaction = await (pools.orders as Pool).connect();
  await transaction.query("begin");
  await transaction.query("insert into orders values ($1)", [order]);
  for (const [queue, data, options] of jobsOf(order, count)) await shop.send(queue, data, { ...options, transaction });
  // Workers poll, and kills arrive, while the transaction is open.
  await sleep(Math.random() * 20);
  await transaction.query(commits ? "commit" : "rollback");
  transaction.release();
  return commits;
}

async function takeOrders(): Promise<never> {
  for (let count = 0; ; count += 1) {
    const order = `${name}-${count}`;
    const commits = count % 5 !== 2;
    const take = place.usesOwnTransaction ? orderInOwnTransaction : orderInFunction;
    if (await take(order, count, commits)) tell({ word: "ordered", order });
    if (!commits) tell({ word: "rolled back", order });
    await sleep(20);
  }
}

async function keepParcelsWaiting(): Promise<never> {
  const parcels = shop.queue<Data>("parcels");
  const send = () => parcels.send({ order: "", sentAt: Date.now() }).catch(unlessUnavailable);
  for (;;) {
    const counts = await parcels.counts().catch(unlessUnavailable);
    if (counts && counts.waiting < PARCELS) await Promise.all(Array.from({ length: PARCELS }, send));
    await sleep(500);
  }
}

work("mails", () => sleep(10));
work("bills", bill);
work("receipts", () => sleep(20));
work("parcels", ship, LIMITS);
if (name !== "") await Promise.all([takeOrders(), keepParcelsWaiting()]);

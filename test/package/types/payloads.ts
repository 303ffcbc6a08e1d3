/** The types say what a stored payload is. This file is compiled, and never runs. */

import type { Cluster, Job, ReturningCluster, ReturningStore, Store, Stored } from "../../../runtime/client.js";

declare class Decimal {
  toFixed(): string;
  toJSON(): string;
}
declare class Order {
  id: bigint;
  placedAt: Date;
  total: Decimal;
  parts: Order[];
  describe(): string;
}
declare const app: Store;
declare const cluster: Cluster;
declare const either: ReturningStore | ReturningCluster;
declare const job: Job;
const load = async () => new Order();

const stored = await job.step("a", load);
stored satisfies { id: bigint; placedAt: Date; total: string; parts: { total: string }[] };
// @ts-expect-error: Methods are not stored.
stored.describe();
(await job.call("a", () => ({ prices: new Map() }))).prices satisfies never;
(await job.waitFor<Order | null>("a"))?.total satisfies string | undefined;

const wrapper = <T>(work: () => Promise<T>) => job.call("a", work);
(await wrapper(load)).total satisfies string;

(await app.transaction(load, { id: "1" })).total satisfies string;
(await cluster.transaction(load, { id: "1", protocol: "3pc" })).total satisfies string;
(await app.transaction(load)).total satisfies Decimal;
(await app.transaction(load, { maxAttempts: 1 })).total satisfies Decimal;
const result = await either.transaction(load, { id: "1" });
if (result.outcome === "committed") result.value.total satisfies string;
// @ts-expect-error: The option is misspelled.
await app.transaction(load, { id: "1", maxAtempts: 1 });

app.work<Order>("a", ({ data }) => data.total satisfies string);
cluster.work<Order>("a", ({ data }) => data.total satisfies string);
app.work("a", ({ data }: Job<Stored<Order>>) => data.total satisfies string);
// @ts-expect-error: The handler does not get a Decimal.
app.work("a", ({ data }: Job<Order>) => data.total.toFixed());

const orders = app.queue<Order, Order>("a");
orders.work(({ data }) => data satisfies { total: string });
await orders.send(stored);
(await orders.result(await orders.send(new Order()))).total satisfies string;
await app.send("a", new Order());
// @ts-expect-error: A Map cannot be stored.
await app.send("a", { prices: new Map() });

/** What recovery ends, and what it says of stores that do not let it. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import type { LogEntry } from "../../../../runtime/client.js";
import { join, open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { DecidingStore, PlainStore } from "../memory-participant.js";

/** Long enough for some looks of recovery. */
const LOOKS_MS = 2500;
const HANGING_MS = 1000;

/** Keeps what is said of stores. */
function logOf(): { log(entry: LogEntry): void; said(event: string): LogEntry[] } {
  const heard: LogEntry[] = [];
  return { log: (entry) => void heard.push(entry), said: (event) => heard.filter((entry) => entry.event === event) };
}

const fail =
  (message: string, more: object = {}) =>
  async () => {
    throw Object.assign(new Error(message), more);
  };

t.test("while a cluster is open", async (t) => {
  const { log, said } = logOf();
  const orders = new PlainStore();
  const shop = await open({ temporary: true, replicas: 1, stores: { orders }, log });
  t.teardown(() => shop.close());
  const sell = () =>
    shop.transaction(async (tx) => void (await tx.join("orders")).set("7", "tea"), { deadlineMs: HANGING_MS });

  await t.test("a promise that comes long after its deadline is undone", async (t) => {
    let answer = () => {};
    const promising = new Promise<void>((resolve) => {
      answer = resolve;
    });
    orders.trouble.set("promise", () => promising);
    t.match(await sell(), { outcome: "aborted", why: { code: "store-away" } });
    await sleep(LOOKS_MS);
    orders.trouble.clear();
    answer();
    await promising;
    t.equal(orders.promises.size, 1, "it is prepared");
    await until("it is undone", () => orders.promises.size === 0);
    t.equal(orders.committed.size, 0);
  });

  await t.test("a store that goes away and comes back is logged once each", async (t) => {
    orders.trouble.set("promised", fail("", { code: "ECONNREFUSED" }));
    await until("it is told", () => said("store-away").length > 0);
    await sleep(LOOKS_MS);
    t.match(said("store-away"), [{ level: "warn", store: "orders", says: /"orders" is unavailable: ECONNREFUSED/ }]);
    t.equal(said("store-back").length, 0);
    orders.trouble.clear();
    await until("it is back", () => said("store-back").length > 0);
    await sleep(LOOKS_MS);
    t.equal(said("store-away").length + said("store-back").length, 2);
  });

  await t.test("a promise that the store does not let go of is told with the reason", async (t) => {
    orders.trouble.set("end", fail("permission denied", { hint: "Must be its owner." }));
    await sell();
    const reason = /cannot resolve (?:it|the transaction yet): permission denied: Must be its owner$/;
    await until("it was tried", async () => JSON.stringify(await shop.doubt.list()).includes("problem"));
    t.match(await shop.doubt.list(), [{ logs: [{ proves: reason }], objections: { commit: reason } }]);
    t.match(await shop.metrics(), /ayes_store_stuck\{store="orders"\} 1/);
    await until("it is logged", () => said("store-stuck").length > 0);
    t.match(said("store-stuck"), [{ store: "orders", says: /permission denied: Must be its owner\. Ayes retries/ }]);
    orders.trouble.clear();
    await until("it is ended", () => orders.committed.size === 1);
    t.match(await shop.metrics(), /ayes_store_stuck\{store="orders"\} 0/);
  });
});

t.test("a store that decides is logged, too", async (t) => {
  const { log, said } = logOf();
  const [orders, stock] = [new DecidingStore(), new PlainStore()];
  const shop = await join({ orders, stock }, { log });
  const { decisions } = orders;
  orders.decisions = fail("connection lost");
  await until("it is told", () => said("store-away").length > 0);
  orders.decisions = decisions;
  await until("it is back", () => said("store-back").length > 0);
  t.match([...said("store-away"), ...said("store-back")], [{ store: "orders" }, { store: "orders" }]);
  await shop.close();
});

t.test("a store with a new name, and one that is gone", async (t) => {
  const data = temporaryFolder(t);
  const stock = new PlainStore();
  const first = await open({ data, replicas: 1, stores: { stock } });
  const sell = async () => {
    stock.trouble.set("end", fail("connection lost"));
    const { txn = "" } = await first.transaction(async (tx) => void (await tx.join("stock")).set("7", "tea"));
    return txn;
  };
  const [txn, lost] = [await sell(), await sell()];
  await first.close();
  stock.trouble.clear();
  stock.promises.delete(lost);
  const second = await open({ data, replicas: 1, stores: { warehouse: stock } });
  t.teardown(() => second.close());
  const waiting = async () => (await second.decisions.decisions()).map((decision) => decision.txn);
  await until("nobody waits for the old name", async () => !(await waiting()).includes(txn));
  t.equal(stock.committed.get("7"), "tea");
  t.same(await waiting(), [lost], "nobody knows what became of this one");
  t.same(await second.doubt.forget(lost), { txn: lost, nodes: ["store stock"] });
  t.same(await waiting(), []);
  await t.rejects(second.doubt.forget(lost), { code: "not-found" });
});

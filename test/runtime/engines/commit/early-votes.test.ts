/**
 * The replicas of a cluster vote while stores promise (PA10) if a coordinator leads: over a connection, and if the protocol is named. A
 * program that counts the votes itself asks for them afterwards.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/client.js";
import { connect, NO_RESENDS, open, serve, settled } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { type Test, t } from "../../../tap.js";
import { PlainStore } from "../../participants/memory-participant.js";

type Scene = {
  shop: ReturningCluster<{ orders: PlainStore }>;
  orders: PlainStore;
  cluster: Pick<ReturningCluster, "locks" | "decisions">;
};

/** Replicas that have voted hold locks. */
const HOLDERS = 2;
const LONG_MS = 60_000;

async function embedded(t: Test): Promise<Scene> {
  const stores = { orders: new PlainStore() };
  const shop = await open({ temporary: true, replicas: HOLDERS, stores });
  t.teardown(() => shop.close());
  return { shop, cluster: shop, ...stores };
}

async function connected(t: Test): Promise<Scene> {
  const stores = { orders: new PlainStore() };
  const cluster = await open({ temporary: true, replicas: HOLDERS });
  const serving = await serve(cluster);
  const shop = await connect(serving.url, { stores });
  t.teardown(async () => {
    await shop.close();
    await serving.close();
    await cluster.close();
  });
  return { shop, cluster, ...stores };
}

for (const [how, begin] of sample(Object.entries({ embedded, connected }), { first: 1 })) {
  t.test(how, async (t) => {
    const { shop, orders, cluster } = await begin(t);
    const voters = async () => new Set((await cluster.locks()).map(({ node }) => node)).size;
    const voted = () => until("all replicas have voted", async () => (await voters()) === HOLDERS);
    const free = () => until("its keys are free", async () => (await voters()) === 0);
    const sell = (id: string) =>
      shop.transaction(
        async (t) => {
          (await t.join("orders")).set(id, "tea");
          t.put(["sold", id], "tea");
        },
        { maxAttempts: 1, deadlineMs: LONG_MS, ...(how === "embedded" && { protocol: "2pc" }) },
      );
    const sold = async (id: string) => [orders.committed.has(id), (await shop.get(["sold", id])).value === "tea"];

    await t.test("they vote before the store has promised, and nothing is decided until then", async (t) => {
      orders.trouble.set("promise", voted);
      t.match(await sell("1"), { outcome: "committed" });
      t.same(await sold("1"), [true, true]);
    });

    await t.test("a store that refuses frees the keys", async (t) => {
      orders.trouble.set("promise", async () => {
        await voted();
        throw new Error("no room");
      });
      t.match(await sell("2"), { outcome: "aborted", why: { code: "store-refused" } });
      await free();
      t.same(await sold("2"), [false, false]);
    });

    await t.test("who asks for the outcome rules it out, long before its deadline", async (t) => {
      let verdict = "";
      orders.trouble.set("promise", async () => {
        await voted();
        // Others are there, too: of a transaction that forgets old decisions.
        const lock = (await cluster.locks()).find(({ writes }) =>
          writes.some((key) => Array.isArray(key) && key[1] === "3"),
        );
        verdict = await cluster.decisions.verdict(lock?.txn ?? "");
      });
      t.match(await sell("3"), { outcome: "aborted" });
      t.equal(verdict, "aborted");
      await free();
      t.same(await sold("3"), [false, false]);
    });

    await t.test("a key that another transaction holds is told as ever", async (t) => {
      orders.trouble.delete("promise");
      await shop.put("left", 0);
      const selling = shop.transaction(async (t) => {
        (await t.join("orders")).set("4", "tea");
        t.check({ key: "left", is: "equals", value: 1 });
      });
      t.match(await selling, { outcome: "aborted", why: { code: "check-failed" } });
      t.equal(orders.promises.size, 0);
    });
    t.same(await shop.doubt.list(), []);

    await t.test("a program that goes leaves no key locked", { skip: how === "embedded" }, async () => {
      orders.trouble.set("promise", async () => {
        await voted();
        await shop.close();
      });
      await sell("5").catch(() => undefined);
      await free();
    });
  });
}

t.test("a program that counts the votes asks for them when the store has promised: they are the commit", async (t) => {
  const orders = new PlainStore();
  const shop = await open({ temporary: true, replicas: HOLDERS, stores: { orders }, settings: NO_RESENDS });
  t.teardown(() => shop.close());
  const locked: number[] = [];
  const messages = async () =>
    (await shop.status()).nodes.find(({ role }) => role === "coordinator")?.details?.messages;
  const sell = (id: string) =>
    shop.transaction(async (t) => {
      (await t.join("orders")).set(id, "tea");
      t.put(["sold", id], "tea");
    });
  orders.trouble.set("promise", async () => {
    await sleep(50);
    locked.push((await shop.locks()).length);
  });
  const before = await messages();
  for (const id of ["1", "2"]) {
    t.match(await sell(id), { outcome: "committed" });
    await settled(shop);
  }
  t.equal(await messages(), before, "no coordinator has a part in it");
  t.same(locked, [0, 0]);
  t.same([...orders.committed.keys()], ["1", "2"]);
  orders.trouble.set("promise", async () => {
    throw new Error("no room");
  });
  t.match(await sell("3"), { outcome: "aborted", why: { code: "store-refused" } });
  t.equal((await shop.get(["sold", "3"])).value, undefined);
  t.same(await shop.doubt.list(), []);
});

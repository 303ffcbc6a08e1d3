/** Databases that commit together without a cluster. */

import { once } from "node:events";
import { until } from "../../../../cli/terminal/polling.js";
import { AyesError, type BranchId } from "../../../../runtime/client.js";
import { newId } from "../../../../runtime/encoding/ids.js";
import { defaultDeadlines } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";
import { DecidingStore, PlainStore } from "../../participants/memory-participant.js";

async function groupOf(t: Test) {
  const stores = { orders: new DecidingStore(), stock: new PlainStore() };
  const both = await defaultDeadlines.join(stores, { aborts: "throw" });
  t.teardown(() => both.close());
  /** How often each function ran. */
  const runs = new Map<string, number>();
  const sell = (id: string) =>
    both.transaction(async (t) => {
      runs.set(id, (runs.get(id) ?? 0) + 1);
      (await t.join("orders")).set(id, "tea");
      (await t.join("stock")).set(id, -1);
      return id;
    });
  return { both, sell, runs, ...stores };
}

t.test("one database decides for all", async (t) => {
  const { both, sell, orders, stock } = await groupOf(t);
  t.equal(await sell("1"), "1");
  t.same([orders.committed.get("1"), stock.committed.get("1")], ["tea", -1]);
  await both.transaction(async (t) => void (await t.join("stock")).set("2", -1));
  t.equal(stock.committed.get("2"), -1, "also when the function did not join it");
  await until("the decisions are forgotten", () => orders.rows.size === 0);
  await t.rejects(
    both.transaction(async (t) => {
      (await t.join("stock")).set("3", -1);
      t.abort("sold out");
    }),
    { code: "declined", message: "sold out" },
  );
  t.equal(stock.committed.size, 2);
});

t.test("an answer that is lost is asked for", async (t) => {
  const { sell, runs, orders, stock } = await groupOf(t);
  orders.loses = "after";
  await sell("1");
  t.same([orders.committed.get("1"), stock.committed.get("1")], ["tea", -1]);
  orders.loses = "before";
  await sell("2");
  t.same([orders.committed.get("2"), stock.committed.get("2")], ["tea", -1]);
  t.same([...runs.values()], [1, 2], "one had committed, the other one was ruled out and run again");
});

t.test("an explain() that throws leaves no branch open", async (t) => {
  process.removeAllListeners("warning");
  const warned = once(process, "warning");
  const stores = { orders: new DecidingStore(), stock: new PlainStore(), cart: new PlainStore() };
  stores.stock.explain = () => {
    throw new TypeError("a defect");
  };
  stores.stock.trouble.set("promise", () => Promise.reject(new Error("no room")));
  await using all = await defaultDeadlines.join(stores);
  const result = await all.transaction(async (t) => {
    for (const name of ["orders", "stock", "cart"] as const) (await t.join(name)).set("1", 1);
  });
  t.match(result, { outcome: "aborted", why: { code: "store-refused", detail: /no room/ } });
  t.same([stores.cart.ends, stores.cart.promises.size, stores.orders.committed.size], [["aborted"], 0, 0]);
  t.match(await warned, [{ code: "AYES_PARTICIPANT", message: /"stock" threw: a defect/ }]);
});

t.test("without one that can decide there is no group", async (t) => {
  await t.rejects(defaultDeadlines.join({ stock: new PlainStore() }), {
    code: "invalid",
    message: /can hold the decision log\. Add postgres\(pool\)/,
  });
  const bare = { orders: new DecidingStore(), stock: { connect: () => undefined } as never };
  await t.rejects(defaultDeadlines.join(bare), {
    code: "invalid",
    message: /"stock" is .*, not a database adapter.*postgres\(pool\)/,
  });
});

/** Names its branches when they begin, as MariaDB does. */
class EarlyStore extends PlainStore {
  override begin(id: BranchId): ReturnType<PlainStore["begin"]> {
    return super.begin({ ...id });
  }
}

t.test("of several databases that cannot promise, each transaction may use one", async (t) => {
  const [orders, cart] = [new DecidingStore("of-orders"), new DecidingStore("of-cart")];
  const [stock, early] = [new PlainStore(), new EarlyStore()];
  for (const [scope, txn] of [
    ["of-orders", newId()],
    ["of-cart", newId()],
    ["of-others", newId()],
  ] as const) {
    stock.promises.set(txn, { scope, txn, store: "stock", since: 0, isHeld: false, writes: new Map([[scope, 1]]) });
    if (scope === "of-cart") cart.rows.set(txn, { txn, outcome: "committed", stores: ["stock"] });
  }
  await using shop = await defaultDeadlines.join({ orders, cart, stock, early }, { aborts: "throw" });

  await t.test("what was promised to each is ended as that one says", async (t) => {
    await until("two are ended", () => stock.promises.size === 1);
    t.same([...stock.committed], [["of-cart", 1]]);
    t.match([...stock.promises.values()], [{ scope: "of-others" }]);
    t.match(await shop.doubt.list(), [{ stores: [{ scope: "of-others" }] }]);
    t.match(await shop.metrics(), /^ayes_transactions_in_doubt 1$.*^ayes_store_promised\{store="\w+"\} 1$/ms);
  });

  const write = async (...names: readonly ("orders" | "cart" | "stock" | "early")[]) => {
    let runs = 0;
    await shop.transaction(async (t) => {
      runs += 1;
      for (const name of names) (await t.join(name)).set(names.join(), runs);
    });
    return runs;
  };
  await t.test("the one that is used decides", async (t) => {
    t.equal(await write("stock", "cart"), 1);
    t.ok([cart, stock].every(({ committed }) => committed.has("stock,cart")));
    t.equal(await write("stock"), 1, "with none of them, the first one does");
    t.equal(await write("early", "orders"), 1);
    t.equal(await write("early", "cart"), 2, "it runs again when a store has another one's scope in its name");
    t.ok([cart, early].every(({ committed }) => committed.get("early,cart") === 2));
    t.equal(orders.committed.size, 1);
  });

  await t.test("two of them are refused with their names", async (t) => {
    const message =
      /"orders" and database "cart" cannot be used in the same transaction.*send a job that writes to the other/;
    await t.rejects(write("orders", "cart"), { code: "invalid", message });
    t.notOk(orders.committed.has("orders,cart"));
  });
});

const DAY_MS = 24 * 60 * 60 * 1000;

t.test("a commit of another program is kept for as long as that may ask how it ended", async (t) => {
  const stores = { orders: new DecidingStore(), stock: new PlainStore() };
  const { rows } = stores.orders;
  const [young, old] = [newId(), "01JYYYYYYYYYYYYYYYYYYYYYYY"];
  for (const txn of [young, old]) rows.set(txn, { txn, outcome: "committed", stores: ["stock"] });
  await using both = await defaultDeadlines.join(stores);
  await both.doubt.list();
  t.same([...rows.keys()], [young]);
});

t.test("a program that has slept for days does not guess how its transaction ended", async (t) => {
  const { both, orders } = await groupOf(t);
  const { now } = Date;
  t.teardown(() => {
    Date.now = now;
  });
  const sleeping = both.transaction(async (t) => {
    (await t.join("stock")).set("1", -1);
    orders.loses = "before";
    Date.now = () => now() + 2 * DAY_MS;
  });
  await t.rejects(sleeping, { code: "timeout" });
});

class AwayStore extends DecidingStore {
  isAway = true;

  override async check(): ReturnType<DecidingStore["check"]> {
    await this.scope();
    return super.check();
  }

  override async scope(): Promise<string> {
    if (this.isAway) throw new AyesError("unavailable", "it is being restarted");
    return super.scope();
  }
}

t.test("while the store that decides is away, no other one does, and what it has to end is shown", async (t) => {
  const stores = { orders: new AwayStore("of-orders"), stock: new PlainStore(), cart: new DecidingStore() };
  await t.rejects(defaultDeadlines.join(stores), { code: "store-away" });
  const txn = newId();
  const branch = await stores.stock.begin({ scope: "of-orders", txn, store: "stock" });
  branch.handle.set("1", -1);
  await branch.prepare();
  const { cart: _, ...both } = stores;
  await using shop = await defaultDeadlines.open({ temporary: true, replicas: 1, stores: both });
  t.match(await shop.doubt.list(), [{ txn, waitingFor: ["store stock"] }]);
  stores.orders.isAway = false;
  await until("it has ended", async () => (await shop.doubt.list()).length === 0);
  t.equal(stores.orders.rows.get(txn)?.outcome, "aborted");
});

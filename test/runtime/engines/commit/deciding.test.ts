/** A store that cannot promise decides for keys and files, embedded and over a connection. */

import { until } from "../../../../cli/terminal/polling.js";
import type { Cluster } from "../../../../runtime/client.js";
import { newId } from "../../../../runtime/encoding/ids.js";
import { connect, open, serve } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";
import { DecidingStore, PlainStore } from "../../participants/memory-participant.js";

type Joined = { orders: DecidingStore; cart: DecidingStore; stock: PlainStore };

function embedded(_: Test, stores: Joined): Promise<Cluster<Joined>> {
  return open({ temporary: true, replicas: 2, aborts: "throw", stores });
}

async function connected(t: Test, stores: Joined): Promise<Cluster<Joined>> {
  const cluster = await open({ temporary: true, replicas: 2 });
  const serving = await serve(cluster);
  t.teardown(async () => {
    await serving.close();
    await cluster.close();
  });
  return connect(serving.url, { aborts: "throw", stores });
}

for (const [how, begin] of Object.entries({ embedded, connected })) {
  t.test(how, async (t) => {
    const stores = {
      orders: new DecidingStore("of-orders"),
      cart: new DecidingStore("of-cart"),
      stock: new PlainStore(),
    };
    const { orders, cart, stock } = stores;
    const shop = await begin(t, stores);
    t.teardown(() => shop.close());
    const sell = (id: string, more: () => unknown = () => undefined) =>
      shop.transaction(async (tx) => {
        (await tx.join("orders")).set(id, "tea");
        (await tx.join("stock")).set(id, -1);
        tx.put(`sold/${id}`, 1);
        await tx.files.write(`${id}.txt`, "1 x tea");
        await more();
      });
    const having = async (id: string) => {
      const file = await shop.files.read(`${id}.txt`).catch(() => undefined);
      const value = (await shop.get(`sold/${id}`)).value;
      return [orders.committed.has(id), stock.committed.has(id), value !== undefined, file !== undefined];
    };
    const [ALL, NONE] = [
      [true, true, true, true],
      [false, false, false, false],
    ];

    await t.test("all commit, or none", async (t) => {
      await sell("1");
      t.same(await having("1"), ALL);
      await t.rejects(
        sell("2", () => Promise.reject(new Error("changed my mind"))),
        { message: "changed my mind" },
      );
      t.same(await having("2"), NONE);
      await shop.transaction(async (tx) => void (await tx.join("orders")).set("alone", "tea"));
      t.ok(orders.committed.has("alone"));
      await until("the decisions are forgotten", () => orders.rows.size === 0);
    });

    await t.test("its refusal undoes the others", async (t) => {
      const sold = shop.transaction(
        async (tx) => {
          (await tx.join("orders")).set("3", "tea");
          tx.put("sold/3", 1);
          orders.refuses = true;
        },
        { maxAttempts: 1 },
      );
      await t.rejects(sold, { code: "store-refused", message: /"orders": duplicate key/ });
      t.equal((await shop.get("sold/3")).value, undefined);
      await until("nothing is in doubt", async () => (await shop.doubt.list()).length === 0);
    });

    await t.test("an answer that is lost is asked for", async (t) => {
      orders.loses = "after";
      await sell("4");
      orders.loses = "before";
      await sell("5");
      t.same([await having("4"), await having("5")], [ALL, ALL]);
    });

    await t.test("two of them are refused in one transaction", async (t) => {
      const both = shop.transaction(async (tx) => {
        (await tx.join("cart")).set("6", "tea");
        (await tx.join("orders")).set("6", "tea");
      });
      await t.rejects(both, {
        code: "invalid",
        message: /"cart" and database "orders" cannot be used in the same transaction/,
      });
      t.equal(cart.committed.size, 0);
    });

    await t.test("what a dead program has left is ended as it says", async (t) => {
      const promised = async (scope: string) => {
        const id = newId();
        const options = { id, decision: { stores: [], decider: `any/${scope}` }, deadlineMs: 60_000 };
        const sent = shop.transact([{ op: "put", key: `left/${id}`, value: 1 }], options).catch(() => undefined);
        t.ok(await shop.decisions.promised(id));
        return { id, sent };
      };
      const [committed, left] = [await promised("of-orders"), await promised("of-cart")];
      orders.rows.set(committed.id, { txn: committed.id, outcome: "committed", stores: [] });
      for (const { id } of [committed, left]) await shop.decisions.withdraw(id);
      await until("both have ended", async () => {
        const { value } = await shop.get(`left/${committed.id}`);
        return value === 1 && (await shop.doubt.list()).length === 0;
      });
      t.equal((await shop.get(`left/${left.id}`)).value, undefined);
      t.equal(cart.rows.get(left.id)?.outcome, "aborted", "it can never commit there");
      await Promise.all([committed.sent, left.sent]);
    });
  });
}

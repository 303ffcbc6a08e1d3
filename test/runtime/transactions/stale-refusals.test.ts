/** A function that says no, or fails, on what has changed since runs again: its reason may not be true any more. */

import type { Transaction } from "../../../runtime/client.js";
import { meanwhile, open } from "../../fixture.js";
import { t } from "../../tap.js";
import { PlainStore } from "../participants/memory-participant.js";

t.test("a refusal is handed out only if all that was read still holds", async (t) => {
  const orders = new PlainStore();
  const cluster = await open({ temporary: true, replicas: 1, stores: { orders } });
  t.teardown(() => cluster.close());
  const refusals: Record<string, (tx: Transaction<{ orders: PlainStore }>) => unknown> = {
    aborts: (tx) => tx.abort("sold out"),
    throws: () => {
      throw new Error("sold out");
    },
    "catches its refusal": (tx) => {
      try {
        tx.abort("sold out");
      } catch {
        return "done all the same";
      }
    },
    "is refused by its store": async (tx) => {
      orders.trouble.set("promise", async () => {
        orders.trouble.clear();
        throw new Error("this order is there already");
      });
      (await tx.join("orders")).set("7", "tea");
    },
  };
  for (const [name, refuse] of Object.entries(refusals)) {
    await cluster.del("placed");
    const runs: unknown[] = [];
    const order = cluster.transaction(async (tx) => {
      const { value: placed } = await tx.get("placed");
      runs.push(placed);
      if (placed) return placed;
      // The same order, sent twice: the other one was faster.
      if (runs.length === 1) await meanwhile(() => cluster.put("placed", "tea"));
      await refuse(tx);
    });
    t.match(await order, { outcome: "committed", value: "tea", attempts: 2 }, name);
    t.same(runs, [undefined, "tea"]);
  }
});

t.test("what still holds is a reason, and is told once", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  await cluster.put("stock/tea", 0);
  let runs = 0;
  const order = (end: (tx: Transaction) => unknown) =>
    cluster.transaction(async (tx) => {
      runs += 1;
      for await (const { value } of tx.scanAll({ prefix: "stock/" })) if (value === 0) await end(tx);
    });
  t.match(await order((tx) => tx.abort("sold out")), { outcome: "aborted", why: { code: "declined" }, attempts: 1 });
  await t.rejects(
    order(() => Promise.reject(new Error("sold out"))),
    { message: "sold out" },
  );
  t.equal(runs, 2);
});

/** A program stands still between two promises, and another one rules its transaction out: then it does not commit. */

import { until } from "../../../../../cli/terminal/polling.js";
import { open } from "../../../../fixture.js";
import { t } from "../../../../tap.js";
import { PlainStore } from "../../../participants/memory-participant.js";

t.test("what was ruled out does not commit, also when all have promised since", async (t) => {
  const stores = { orders: new PlainStore(), stock: new PlainStore() };
  const { orders, stock } = stores;
  await using shop = await open({ temporary: true, replicas: 1, stores });
  let verdict = "";
  stock.trouble.set("promise", async () => {
    await until("the other store has promised", () => orders.promises.size === 1);
    const [txn = ""] = orders.promises.keys();
    verdict = await shop.decisions.verdict(txn);
  });
  const sold = await shop.transaction(
    async (t) => {
      (await t.join("orders")).set("1", "tea");
      (await t.join("stock")).set("1", -1);
      t.put("sold", 1);
    },
    { maxAttempts: 1, deadlineMs: 60_000 },
  );
  t.equal(verdict, "aborted");
  t.match(sold, { outcome: "aborted" });
  t.equal((await shop.get("sold")).value, undefined);
  t.equal(orders.committed.size + stock.committed.size, 0);
  t.equal(orders.promises.size + stock.promises.size, 0, "and nothing is left over");
});

/** A map of many transactions drops its oldest entries in batches. */

import { TransactionMap } from "../../actors/collections/transaction-map.js";
import { t } from "../tap.js";

const KEPT = 5000;

t.test("the newest ids stay, whatever their order, and the size is bounded", async (t) => {
  const map = new TransactionMap<true>();
  const ids = Array.from({ length: 30_000 }, (_, index) => `order-${Math.imul(index, 2_654_435_761) >>> 0}`);
  const sizes = ids.map((txn) => {
    map.set(txn, true).trim(KEPT);
    return map.size;
  });
  t.equal(Math.min(...sizes.slice(KEPT)), KEPT);
  t.ok(Math.max(...sizes) < 1.5 * KEPT, `at most ${Math.max(...sizes)} entries`);
  t.strictSame([...map.keys()], ids.slice(-map.size));
});

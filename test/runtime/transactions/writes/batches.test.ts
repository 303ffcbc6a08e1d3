/** Which writes a batch takes. `test/runtime/engines/batches` has the batches of real engines. */

import type { Capabilities } from "../../../../runtime/engines/engine.js";
import { HotKeys } from "../../../../runtime/engines/hot-keys.js";
import { Batches } from "../../../../runtime/transactions/writes/batches.js";
import { checkTransaction } from "../../../../runtime/validation/transactions.js";
import { GENEROUS } from "../../../fixture.js";
import { t } from "../../../tap.js";

t.test("a batch never has two writes of one key, although the queue lets additions pass together", async (t) => {
  const sent: string[][] = [];
  const batches = new Batches({ maxBatchEntries: () => 10 } as Capabilities, new HotKeys(), async ({ operations }) => {
    sent.push(operations.map(({ key }) => key));
    return { outcome: "committed", txn: "batch" };
  });
  const add = (key: string) =>
    batches.join(checkTransaction([{ op: "add", key, delta: 1 }], GENEROUS), { written: [key], checked: [] });
  const [first, second, other] = [add("a"), add("a"), add("b")];
  await first?.result.promise;
  t.same([second, other === first, sent], [undefined, true, [["a", "b"]]]);
});

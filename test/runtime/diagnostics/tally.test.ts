/** Counts of transactions say what their callers conclude. */

import { Tally } from "../../../runtime/diagnostics/transaction-counts.js";
import { t } from "../../tap.js";

t.test("a request that was refused counts as aborted, and its id may still commit", async (t) => {
  const tally = new Tally();
  tally.note({ outcome: "unknown", txn: "a", why: { code: "unavailable", node: "n2" } }, 1);
  tally.note({ outcome: "committed", txn: "a" }, 1);
  tally.note({ outcome: "unknown", txn: "b", why: { code: "timeout" } }, 1);
  tally.note({ outcome: "unknown", txn: "c", why: { code: "expired" } }, 1);
  const { committed, aborted, unknown } = tally.traffic;
  t.same({ committed, aborted, unknown }, { committed: 1, aborted: { unavailable: 1 }, unknown: 2 });
});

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

t.test("a recovered commit is counted once, also if its client asks again", async (t) => {
  const tally = new Tally();
  const timeOut = (txn: string): void => tally.note({ outcome: "unknown", txn, why: { code: "timeout" } }, 1);
  for (const txn of ["sale", "sale", "lost"]) timeOut(txn);
  tally.countRecovered(() => false);
  t.match(tally.traffic, { committed: 0, unknown: 3, recovered: undefined });
  for (const _ of [1, 2]) tally.countRecovered((txn) => txn === "sale");
  t.match(tally.traffic, { committed: 0, unknown: 3, recovered: 1 });
  tally.note({ outcome: "committed", txn: "sale" }, 1);
  timeOut("sale");
  tally.countRecovered((txn) => txn === "sale");
  t.match(tally.traffic, { committed: 1, recovered: undefined });
  for (let number = 0; number < 1000; number += 1) timeOut(`t${number}`);
  tally.countRecovered(() => true);
  t.equal(tally.traffic.recovered, 32, "only the latest are checked");
});

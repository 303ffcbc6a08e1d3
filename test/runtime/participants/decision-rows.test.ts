/** Rows of decisions are read as they were written. */

import { abortedText, committedText, decisionIn } from "../../../runtime/participants/decision-rows.js";
import { t } from "../../tap.js";

t.test("a row is read as it was written", async (t) => {
  t.same(decisionIn("A", committedText(["orders", "stock"])), {
    txn: "A",
    outcome: "committed",
    stores: ["orders", "stock"],
  });
  t.same(decisionIn("A", committedText([])), { txn: "A", outcome: "committed", stores: [] });
  t.same(decisionIn("A", abortedText(1766332800000)), { txn: "A", outcome: "aborted", stores: [] });
  t.throws(() => decisionIn("A", "maybe"), /invalid value: maybe/, "anything else is not ours to judge");
});

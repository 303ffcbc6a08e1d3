/** Rows of decisions are read as they were written. */

import t from "tap";
import { abortedText, committedText, decisionIn } from "../../../../runtime/participants/database/decision-rows.js";

t.test("a row is read as it was written", async (t) => {
  t.same(decisionIn("A", committedText(["orders", "stock"])), {
    txn: "A",
    outcome: "committed",
    stores: ["orders", "stock"],
  });
  t.same(decisionIn("A", committedText([])), { txn: "A", outcome: "committed", stores: [] });
  t.same(decisionIn("A", abortedText(1766332800000)), { txn: "A", outcome: "aborted", stores: [] });
  t.throws(() => decisionIn("A", "maybe"), "anything else is not ours to judge");
});

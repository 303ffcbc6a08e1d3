/** A trace tells how a transaction ended, and not what a person has forced. */

import type { LogRecord } from "../../../../actors/record.js";
import { provenStep, summaryOf } from "../../../../runtime/cluster/tracing/trace-summary.js";
import { concluded, prepared } from "../../../contract/records.js";
import { t } from "../../../tap.js";

const NODES = ["c1", "n1", "n2"];
const about = { txn: "t1", attempt: 1 };
const FORCED: LogRecord = { kind: "forced", ...about, outcome: "aborted", reason: "guessed", by: "a person", at: 2 };

function outcomeOf(logs: Record<string, LogRecord[]>) {
  const steps = Object.entries(logs).flatMap(([node, records]) =>
    records.map((record, turn) => provenStep(node, record, turn)),
  );
  return summaryOf("t1", steps, NODES).outcome;
}

t.test("a forced outcome", async (t) => {
  const forced = [prepared("t1"), FORCED];
  t.equal(outcomeOf({ n1: forced, n2: forced }), "undecided", "is none");
  const real = concluded("t1");
  const corrected = [...forced, { kind: "mismatched", ...about, real } as const];
  t.equal(outcomeOf({ n1: [prepared("t1"), real], n2: corrected }), "committed", "gives way to the real one");
});

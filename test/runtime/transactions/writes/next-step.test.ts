/** The table of what follows a failed attempt of a write. */

import type { Why } from "../../../../runtime/api/errors.js";
import { BATCH_ABORTED } from "../../../../runtime/engines/batches/unknown-batches.js";
import { type AttemptFacts, type NextStep, nextStep } from "../../../../runtime/transactions/writes/next-step.js";
import { t } from "../../../tap.js";

/** The first attempt of a plain `put` on a cluster. */
const PUT: AttemptFacts = {
  tries: 1,
  hasTime: true,
  isCancelled: false,
  isIdFixed: false,
  isOfFunction: false,
  outlastsOutages: true,
  takesTurns: true,
  isWinnerOver: false,
  node: undefined,
  batch: undefined,
};
const LOCKED: Why = { code: "conflict", key: "a", winner: "other", node: "n1" };
const DOWN: Why = { code: "unavailable", node: "n1" };
const ONE_TRY = { outlastsOutages: false, takesTurns: false };

type Row = [name: string, why: Why | Why["code"], facts: Partial<AttemptFacts>, step: NextStep];

const ABORTED: Row[] = [
  ["a locked key", LOCKED, {}, "turn"],
  ["a locked key that the write has read", LOCKED, { takesTurns: false }, "return"],
  ["a locked key, with an id", LOCKED, { isIdFixed: true }, "return"],
  ["a locked key, without time", LOCKED, { hasTime: false }, "return"],
  ["a locked key in a database", LOCKED, { outlastsOutages: false }, "turn"],
  ["a lock of a transaction that is over", LOCKED, { isWinnerOver: true, takesTurns: false }, "new-id"],
  ["a key that has expired meanwhile", { code: "conflict", node: "n1" }, { takesTurns: false }, "new-id"],
  ["a failed check", "check-failed", {}, "return"],
  ["a constraint", "constraint", {}, "return"],
  ["an overload", "overloaded", {}, "return"],
  ["a node that restarts", DOWN, {}, "new-id"],
  ["a node that restarts, with one try", DOWN, ONE_TRY, "return"],
  ["a node that restarts, after a cancellation", DOWN, { isCancelled: true }, "return"],
  ["a node that stays down", DOWN, { node: "stays-down" }, "return"],
  ["a coordinator that another one replaces", DOWN, { ...ONE_TRY, node: "avoided" }, "new-id"],
  ["a replica without the content", "no-content", {}, "new-id"],
  ["an id that is too old", "expired", { ...ONE_TRY, hasTime: false, tries: 2 }, "new-id"],
  ["a third id that is too old", "expired", { tries: 3 }, "return"],
  ["a batch that is found to have aborted", BATCH_ABORTED, { outlastsOutages: false }, "new-id"],
  ["that batch, under the id that the caller has repeated", BATCH_ABORTED, { isIdFixed: true }, "return"],
  ["a batch with the failed check of any write", "check-failed", { batch: "not-outlasted" }, "split"],
  ["a batch, without time", "check-failed", { batch: "not-outlasted", hasTime: false }, "return"],
  ["an overloaded batch", "overloaded", { batch: "not-outlasted" }, "return"],
  ["an overloaded batch with a shorter deadline", "overloaded", { batch: "outlasted" }, "split"],
];

const UNKNOWN: Row[] = [
  ["a lost connection", "gateway-lost", {}, "same-id"],
  ["a lost connection, with an id", "gateway-lost", { isIdFixed: true }, "same-id"],
  ["a lost connection, with one try", "gateway-lost", ONE_TRY, "return"],
  ["a lost connection, without time", "gateway-lost", { hasTime: false }, "return"],
  ["a node that stays down", DOWN, { node: "stays-down" }, "return"],
  ["a timeout", "timeout", {}, "return"],
  ["a timeout of a function in a database", "timeout", { isOfFunction: true, outlastsOutages: false }, "same-id"],
  ["a cancelled function", "cancelled", { isOfFunction: true, isCancelled: true }, "return"],
  ["a cancelled write in a batch", "cancelled", { batch: "not-outlasted", isCancelled: true }, "return"],
  ["another write of that batch", "cancelled", { batch: "outlasted" }, "same-id"],
  ["a heuristic mismatch", "abandoned", { isIdFixed: true }, "return"],
  ["a batch with the same deadline", "gateway-lost", { batch: "not-outlasted" }, "return"],
  ["a batch with a shorter deadline", "timeout", { batch: "outlasted" }, "same-id"],
];

for (const [outcome, rows] of [
  ["aborted", ABORTED],
  ["unknown", UNKNOWN],
] as const) {
  t.test(`the step after the outcome ${outcome}`, async (t) => {
    for (const [name, given, facts, step] of rows) {
      const why = typeof given === "string" ? { code: given } : given;
      t.equal(nextStep({ outcome, txn: "own", why }, { ...PUT, ...facts }), step, name);
    }
  });
}

t.test("whatever the facts, an attempt that may have committed is never followed by another transaction", async (t) => {
  const steps = new Set<NextStep>();
  for (const [, given] of [...ABORTED, ...UNKNOWN]) {
    const why = typeof given === "string" ? { code: given } : given;
    for (const [, , facts] of [...ABORTED, ...UNKNOWN])
      steps.add(nextStep({ outcome: "unknown", txn: "own", why }, { ...PUT, ...facts }));
  }
  t.same([...steps].sort(), ["return", "same-id"]);
});

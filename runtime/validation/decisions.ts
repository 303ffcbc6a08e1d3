/** Checks what programs tell a cluster about their stores. Others see it in traces, in the list of doubts and in metrics. */

import type { LeftBranch, StoreReport, StoreStep } from "../api/cluster/decisions.js";
import { AyesError } from "../api/errors.js";
import { describe } from "../support/json-shape.js";
import { checkChoice } from "./expectations.js";
import { checkName } from "./names.js";
import { checkId, requireList, requireObject } from "./transactions.js";

const STEPS = ["asked", "yes", "no", "committed", "aborted", "done"] as const satisfies readonly StoreStep["is"][];
const TXNS_MOST = 100_000;

export function checkTxns(txns: unknown): string[] {
  return requireList(txns, "transactions", TXNS_MOST).map((txn) => checkId(txn));
}

export function checkSteps(steps: unknown): StoreStep[] {
  return requireList(steps, "steps").map((given) => {
    const step = requireObject(given, "a step", ["store", "at", "is"]);
    const is = checkChoice(step.is, STEPS, "the step of a participant");
    return { store: checkName(step.store, "store"), at: checkNumber(step.at), is };
  });
}

export function checkReports(reports: unknown): StoreReport[] {
  return requireList(reports, "stores").map((given) => {
    const { store, scope, promised, strange = [], renamed = [], problem, recovered } = requireObject(given, "a report");
    const { committed, aborted } = requireObject(recovered, "recovered");
    return {
      store: checkName(store, "store"),
      promised: requireList(promised, "prepared transactions").map(checkBranch),
      strange: requireList(strange, "prepared transactions").map(checkBranch),
      renamed: requireList(renamed, "prepared transactions").map(checkBranch),
      recovered: { committed: checkNumber(committed), aborted: checkNumber(aborted) },
      ...(scope !== undefined && { scope: checkText(scope) }),
      ...(problem !== undefined && { problem: checkText(problem) }),
    };
  });
}

function checkBranch(given: unknown): LeftBranch {
  const { scope, txn, store, since, isHeld, owner, locks, problem } = requireObject(given, "a prepared transaction");
  return {
    scope: checkText(scope),
    txn: checkId(txn),
    store: checkName(store, "store"),
    since: checkNumber(since),
    ...(isHeld !== undefined && { isHeld: isHeld === true }),
    ...(owner !== undefined && { owner: checkText(owner) }),
    ...(locks !== undefined && { locks: requireList(locks, "locks").map(checkText) }),
    ...(problem !== undefined && { problem: checkText(problem) }),
  };
}

const TEXT_MOST = 1000;

function checkText(text: unknown): string {
  if (typeof text === "string") return text.slice(0, TEXT_MOST);
  throw new AyesError("invalid", `expected a string, not ${describe(text)}`);
}

function checkNumber(number: unknown): number {
  if (typeof number === "number" && Number.isFinite(number)) return number;
  throw new AyesError("invalid", `expected a number, not ${describe(number)}`);
}

/** Planted bugs of stores that take part in transactions. */

import type { Mutant } from "./mutants.js";

const COMMIT = "runtime/participants/two-phase-commit.js";
const DECISIONS = "runtime/cluster/decisions/decision-log.js";
const RECOVERY = "runtime/participants/recovery/recovery.js";
const SERVICE = "runtime/participants/coordinator.js";
const TRANSACTIONS = "test/runtime/engines/commit/transactions.test.js";
const GROUP = "test/runtime/addons/sql/group.test.js";
const DECIDING = "test/runtime/engines/commit/deciding.test.js";
const OVERRULED = "test/runtime/addons/databases/postgres/overruled.test.js";

export const STORES: readonly Mutant[] = [
  {
    name: "stores: recovery presumes an abort",
    test: TRANSACTIONS,
    patches: [{ file: RECOVERY, find: "verdict = await judge.verdict(txn)", put: 'verdict = "aborted"' }],
  },
  {
    name: "stores: an answer that was lost is taken for an abort",
    test: GROUP,
    patches: [{ file: SERVICE, find: "await judge?.verdict(txn).catch(() => undefined)", put: '"aborted"' }],
  },
  {
    name: "stores: a commit does not look whether it was ruled out",
    test: OVERRULED,
    patches: [{ file: DECISIONS, find: '[...rest.checks, { key, is: "absent" }]', put: "[...rest.checks]" }],
  },
  {
    name: "stores: what replicas have promised to a database is undone without asking it",
    test: DECIDING,
    patches: [{ file: RECOVERY, find: "ending = await judge.verdict(txn)", put: 'ending = "aborted"' }],
  },
  {
    name: "stores: a refusal by one is not told to the others",
    test: TRANSACTIONS,
    patches: [{ file: COMMIT, find: "this.#prepared.length === 0 ||", put: 'decision.outcome === "aborted" ||' }],
  },
];

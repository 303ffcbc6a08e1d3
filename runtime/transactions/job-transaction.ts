/** Writes the jobs of an attempt whose function has returned, and shows the attempt to the job store. */

import { pendingTxn } from "../addons/jobs/commits/pending-commits.js";
import type { JobSink } from "../addons/jobs/job-draft.js";
import type { JobTransaction } from "../addons/jobs/job-store.js";
import { LIMITS } from "../api/limits.js";
import type { KeyOperation } from "../api/store.js";
import { currentScope } from "../async/nesting.js";
import type { Engine } from "../engines/engine.js";
import type { Branches } from "../participants/branches.js";
import { tryOr } from "../support/thrown-values.js";
import { checkOperations } from "../validation/transactions.js";
import type { Attempt } from "./attempt.js";

type Setting = { engine: Engine; jobs: JobSink };

/** Returns undefined if there is nothing to wait for. */
export function writeJobs(
  attempt: Attempt,
  { engine, jobs }: Setting,
  branches: Branches | undefined,
): Promise<void> | undefined {
  const draft = attempt.jobDraft;
  return draft.isEmpty && !(pendingTxn(branches) && currentScope()?.hasInsertedJobs)
    ? undefined
    : draft.write(jobs, jobTransactionOf(attempt, engine, branches));
}

export function jobTransactionOf(attempt: Attempt, engine: Engine, branches: Branches | undefined): JobTransaction {
  const draft = attempt.jobDraft;
  return {
    get: attempt.get.bind(attempt),
    read: attempt.read.bind(attempt),
    scan: attempt.scan.bind(attempt),
    put: attempt.put.bind(attempt),
    del: attempt.del.bind(attempt),
    abort: attempt.abort.bind(attempt),
    snapshot: (query) => engine.snapshot(query, undefined, branches),
    commitAsRows: (rows) => draft.addRows(rows),
    afterAttempt: (callback) => draft.onEnd(callback),
    hasRoomFor: (writes) => hasRoomFor(attempt, engine, writes),
    branches,
    branchIn: (database) => (branches?.isOpen ? branches.keyBranchIn(database) : undefined),
  };
}

/** Checking costs as much as encoding the transaction again, so a small one is checked only where the engine has limits of its own. */
function hasRoomFor(
  attempt: Attempt,
  { capabilities: { requireFit } }: Engine,
  writes: readonly KeyOperation[],
): boolean {
  if (!requireFit && attempt.size.writes + writes.length <= LIMITS.lightOperations) return true;
  const { read, required, written } = attempt.content;
  const replaced = new Set<unknown>(writes.map(({ key }) => key));
  const operations = [...written.filter((one) => !("key" in one && replaced.has(one.key))), ...writes];
  return tryOr(false, () => {
    if (requireFit) requireFit(operations, [...read, ...required]);
    else checkOperations(operations.filter((one) => "key" in one));
    return true;
  });
}

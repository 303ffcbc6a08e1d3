/** Turns the changes of a transaction function into statements for its commit. */

import { AyesError } from "../../../api/errors.js";
import { hiddenKey } from "../../../encoding/hidden-keys.js";
import { type Fragment, q, trusted } from "../../../participants/sql-branch/fragment.js";
import type { KeyBranch, Row } from "../../../participants/sql-branch/key-branch.js";
import { leaseLost } from "../../databases/jobs/job-tables.js";
import { OWNER } from "../../databases/jobs/layout.js";
import { runScript, type Script } from "../../databases/jobs/script.js";
import { columns, flag, updateId, withIds } from "../../databases/jobs/sql.js";
import { type ClaimedJob, type JobChange, type NewJob, needsLease } from "../job-store.js";
import { nameOf } from "../reports.js";
import { JOB_CHANGED } from "../selection/summary.js";
import { cancelStatement, completionOf, IS_CANCELLABLE, leaseOf, underLease } from "./endings.js";
import type { JobDatabase, JobHome } from "./job-database.js";
import { freeingIds, heldByKeys, wouldMiss } from "./key-jobs.js";
import { dueNow, lockingUnchanged } from "./operations.js";
import { addressingEvents, isReplaced } from "./reading/locating.js";
import { adoptStatements } from "./sending/adopted-rows.js";
import { batchesOf, insertingNow, insertStatements } from "./sending/inserts.js";
import { withdrawing } from "./withdrawals.js";

/** The keys to lock before the inserts draw their numbers. Then the numbers within a group follow the order of the commits. */
function groupLocksOf(changes: readonly JobChange[]): string[] {
  return changes.flatMap((change) =>
    change.kind === "send" && change.job.group !== undefined
      ? [hiddenKey(["group", change.job.queue, change.job.group])]
      : [],
  );
}

/**
 * `guards` must precede the locks of the keys, and `statements` follow the writes of the keys. They select rows only in a commit without
 * keys, and `take` then receives those rows.
 */
type JobStatements = { guards: Fragment[]; statements: Fragment[]; take?: (rows: readonly Row[]) => void };

/** The statements need the locks of the keys in `locked`. */
export type RowsPart = JobStatements & { locked: readonly string[] };

/** `locksKeys` says whether the commit takes the lock of any key, which a group needs too. */
type Setting = { home: JobHome; hasKeys: boolean; locksKeys: boolean; hasKeyIds(): boolean; migrate(): void };

/** Reads what the changes depend on, in the branch that is going to write them. The tables must be ready. Throws why they cannot commit. */
export function rowsOf(
  database: JobDatabase,
  branch: KeyBranch,
  changes: readonly JobChange[],
  hasKeys: boolean,
): Promise<RowsPart> | RowsPart {
  const home = database.target as JobHome;
  branch.seal();
  const locked = groupLocksOf(changes);
  const setting = {
    home,
    hasKeys,
    locksKeys: hasKeys || locked.length > 0,
    hasKeyIds: () => database.hasKeyIds,
    migrate: () => database.migration?.wake(),
  };
  const found = runScript(statementsFor(setting, changes), (statements) => branch.ask(statements));
  return "then" in found ? found.then((rows) => ({ ...rows, locked })) : { ...found, locked };
}

/** Reads what the changes depend on, and returns the statements that write them. Most commits need no read. */
function* statementsFor(setting: Setting, changes: readonly JobChange[]): Script<JobStatements> {
  const { home, hasKeyIds } = setting;
  const { sql } = home;
  const jobs = changes.flatMap((change) => (change.kind === "send" ? change.job : []));
  const duplicates = yield* heldByKeys(sql, jobs, hasKeyIds);
  freeCancelled(duplicates, changes);
  const adopted = changes.flatMap((change) => (change.kind === "adopt" ? [change.job] : []));
  const statements = yield* adoptStatements(sql, adopted);
  statements.unshift(...lockWaitsOf(home, changes));
  const addressed = yield* addressingEvents(sql, jobs);
  if (!setting.hasKeys && jobs.length === changes.length && jobs.some(({ isNamed, replace }) => isNamed && !replace)) {
    const fresh = jobs.filter((job) => !duplicates.has(job)).map(addressed);
    return yield* sendingNamed(home, fresh, groupLocksOf(changes), statements);
  }
  const guards: Fragment[] = [];
  const sent: NewJob[] = [];
  for (const [index, change] of changes.entries()) {
    if (change.kind === "send" && !duplicates.has(change.job)) sent.push(addressed(change.job));
    if (change.kind === "unreplaced" && (yield* isReplaced(sql, change))) throw leaseLost();
    if (change.kind === "send" || change.kind === "adopt" || change.kind === "unreplaced") continue;
    statements.push(...insertStatements(home, sent.splice(0)));
    if (needsLease(change)) statements.push(...(yield* fenced(setting, change, changes.slice(0, index), guards)));
    else statements.push(...(yield* byId(setting, change)));
  }
  return { guards, statements: [...statements, ...insertStatements(home, sent)] };
}

/** The key of an id that this commit frees still exists. The cancellation of a job that has not been moved from keys fails the commit. */
function freeCancelled(duplicates: Set<NewJob>, changes: readonly JobChange[]): void {
  const cancelled = new Set<string>();
  for (const change of duplicates.size > 0 ? changes : []) {
    if (change.kind === "cancel") cancelled.add(nameOf(change));
    if (change.kind === "send" && cancelled.has(nameOf(change.job)) && duplicates.delete(change.job))
      change.job.isDuplicate = false;
  }
}

function lockWaitsOf({ sql }: JobHome, changes: readonly JobChange[]): Fragment[] {
  const waitsBriefly = changes.some((change) => change.kind === "send" && change.waitsBriefly);
  return sql.briefLockWaits && waitsBriefly ? [sql.briefLockWaits] : [];
}

/** For a commit that only sends jobs, some of which may be duplicates. The statements in `first` precede the inserts. */
function* sendingNamed(
  home: JobHome,
  jobs: readonly NewJob[],
  groups: readonly string[],
  first: readonly Fragment[],
): Script<JobStatements> {
  const { sql, adapter, place } = home;
  if (jobs.some(({ isTried }) => isTried)) {
    // These inserts precede the commit's message, because a commit can succeed although its answer is lost.
    const locks =
      groups.length > 0 ? adapter.keys.dialect.lock({ written: groups, read: [], isAlone: false }, place) : [];
    if (first.length + locks.length > 0) yield [...first, ...locks.map(trusted)];
    yield* insertingNow(home, jobs);
    // A branch learns from the statements of its commit that it has written something.
    return { guards: [], statements: [q`select 1 as one from ${sql.jobs} where 1 = 0`] };
  }
  // A message returns the rows of only one statement.
  const report = batchesOf(jobs).length === 1 && !jobs[0]?.replace ? adapter.jobs.insert?.reporting(jobs) : undefined;
  if (!report) return { guards: [], statements: [...first, ...insertStatements(home, jobs)] };
  return { guards: [], statements: [...first, report.statement], take: report.take };
}

/** The lock on the row keeps the lease until the commit. It is taken before the locks of the keys, by a read or by one of the `guards`. */
function* fenced(
  { home, locksKeys }: Setting,
  change: Extract<JobChange, { job: ClaimedJob }>,
  earlier: readonly JobChange[],
  guards: Fragment[],
): Script<Fragment[]> {
  const { job } = change;
  const { sql, adapter } = home;
  const { blindEndings } = adapter.jobs;
  const isSame = ({ queue, id }: { queue: string; id: string }): boolean => queue === job.queue && id === job.id;
  if (earlier.some((one) => one.kind === "cancel" && isSame(one))) throw leaseLost();
  if (blindEndings && (change.kind === "hold" || change.kind === "done")) {
    if (change.kind === "hold" || locksKeys) guards.push(blindEndings.holdOrFail(sql, leaseOf(job)));
    return change.kind === "done" ? [blindEndings.completeOrFail(sql, completionOf(change))] : [];
  }
  const hasReplacement = earlier.some((one) => one.kind === "send" && one.job.replace && isSame(one.job));
  const statements = yield* underLease(home, job, change.kind === "hold" ? undefined : change, hasReplacement);
  if (statements) return statements;
  throw leaseLost();
}

/** It locks the rows before the commit locks any key, as a step does. The opposite order could deadlock with that step. */
function* byId(
  { home: { sql }, hasKeyIds, migrate }: Setting,
  change: JobChange & { kind: "cancel" | "wake" | "withdraw" },
): Script<Fragment[]> {
  if (change.kind === "withdraw") return [yield* withdrawing(sql, change)];
  const { kind, queue, id, onChange } = change;
  const isDelayed = q`reserved = ${OWNER} and state = 'waiting' and due_at > ${sql.now}`;
  const locking = q`select ${columns(flag(isDelayed))} ${withIds(sql, queue, [id])} and ${IS_CANCELLABLE} ${sql.forUpdate}`;
  let found = yield [locking];
  if (found.length === 0 && hasKeyIds()) {
    if (yield* wouldMiss(sql, change)) {
      migrate();
      const detail = `${nameOf(change)} is still stored as keys, and moves to the job table when no worker is running it`;
      throw new AyesError("conflict", detail, { next: "try again when its attempt has ended" });
    }
    // The job may have moved from the keys to the table between the two reads.
    found = yield [locking];
  }
  const expected = change.kind === "cancel" ? change.expected : undefined;
  if (expected && (yield* lockingUnchanged(sql, [expected])).length === 0) {
    throw new AyesError("declined", JOB_CHANGED);
  }
  if (found.some(([delayed]) => kind === "cancel" || Number(delayed) === 1)) onChange?.();
  if (change.kind === "wake") return [q`${updateId(sql, queue, id, dueNow(sql))} and ${isDelayed}`];
  return [cancelStatement(sql, change), ...(yield* freeingIds(sql, found.length > 0 && hasKeyIds() ? [change] : []))];
}

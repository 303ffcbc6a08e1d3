/**
 * The statements that end leases and cancel jobs. They never promote the next job of a group or a replacement, because under repeatable
 * read they could miss it. They leave the row pending instead, and the next claim settles it.
 */

import type { JobError } from "../../../api/jobs.js";
import { type Fragment, q } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import { compact } from "../../../support/defined-properties.js";
import type { Cell, RowChange } from "../../databases/jobs/dialect.js";
import type { Completion, Lease } from "../../databases/jobs/job-tables.js";
import { OWNER, REPLACED, STAGE } from "../../databases/jobs/layout.js";
import type { Script } from "../../databases/jobs/script.js";
import {
  type Assignments,
  cellsOf,
  columns,
  encodedIn,
  numberIn,
  type Sql,
  selectEncoded,
  textIn,
  update,
  updateEach,
  updateId,
  withLease,
  withNumbers,
} from "../../databases/jobs/sql.js";
import { needsNotice, noticeOf } from "../failure-notices.js";
import { withError } from "../job-errors.js";
import type { ClaimedJob, Ending, JobChange, NewJob } from "../job-store.js";
import { errorColumns } from "./error-columns.js";
import type { JobHome } from "./job-database.js";
import { freeingIds } from "./key-jobs.js";
import { insertStatements } from "./sending/inserts.js";

/** A leased row under its lock. Undefined stands for null. */
type Held = Record<(typeof NUMBERS)[number], number | undefined> & {
  number: number;
  now: number;
  isRunning: boolean;
  errors: unknown;
  worker: string | undefined;
};

const NUMBERS = [
  "reserved",
  "turn",
  "attempt",
  "priority",
  "crashes",
  "due_at",
  "started_at",
  "kept_until",
  "deduplicates_until",
] as const;

export function leaseText({ number, lease }: Lease): string {
  return `${number}.${lease}`;
}

/** A text that no claim has made yields a lease that no row has. */
export function leaseOf({ lease: text }: Pick<ClaimedJob, "lease">): Lease {
  const [, number = 0, lease = 0] = /^(\d{1,15})\.(\d{1,15})$/.exec(text) ?? [];
  return { number: Number(number), lease: Number(lease) };
}

/** Whether the end of a job may let the next job of a group run. `leased` and `expired` do not tell, so their jobs may. */
export function mayUnblock(job: ClaimedJob): boolean {
  return !("hasGroup" in job) || job.hasGroup === true;
}

export function completionOf({ job, keepMs, result }: Ending & { kind: "done" }): Completion {
  const { number, lease } = leaseOf(job);
  return { number, lease, keepMs, result };
}

/** Completes what the database can complete in one statement. Returns true for those endings, and nothing for the others. */
export function* completing({ sql, adapter }: JobHome, endings: readonly Ending[]): Script<Map<Ending, boolean>> {
  const { blindEndings } = adapter.jobs;
  const leases = new Set<string>();
  const firsts = endings.filter(({ job }) => leases.size < leases.add(job.lease).size);
  const done = firsts.filter((ending) => ending.kind === "done");
  const rows = blindEndings && done.length > 0 ? yield [blindEndings.complete(sql, done.map(completionOf))] : [];
  return new Map(rows.map(([position]) => [done[Number(position)] as Ending, true]));
}

/** Returns the result of each ending, except those whose rows another transaction has locked. */
export function* finishing(home: JobHome, all: readonly Ending[]): Script<Map<Ending, boolean>> {
  const { sql } = home;
  const results = yield* completing(home, all);
  const endings = all.filter((ending) => !results.has(ending));
  if (endings.length === 0) return results;
  const rows = withNumbers(
    sql,
    endings.map(({ job }) => leaseOf(job).number),
  );
  const locked = byLease(yield [q`select ${heldColumns(sql)} ${rows} ${sql.skipLocked}`]);
  const isMissed = endings.some(({ job }) => !locked.has(job.lease));
  const leased = isMissed ? byLease(yield [q`select ${columns("number", "lease")} ${rows}`]) : locked;
  const changes: [Ending, RowChange][] = [];
  for (const ending of endings) {
    const { lease } = ending.job;
    const row = locked.get(lease);
    if (!row && leased.has(lease)) continue;
    const held = row && heldIn(row);
    results.set(ending, held?.isRunning === true);
    if (held) changes.push([ending, changeOf(ending, held)]);
    // A second ending of the same lease finds it ended.
    locked.delete(lease);
    leased.delete(lease);
  }
  if (changes.length > 0) yield yield* statementsOf(home, changes);
  return results;
}

/** Also sends the notices of `onFailure`. The new state decides that, because a job that was cancelled or replaced is not dead-lettered. */
function* statementsOf(home: JobHome, changes: readonly [Ending, RowChange][]): Script<Fragment[]> {
  const { sql } = home;
  const notices: NewJob[] = [];
  for (const [ending, { number, state }] of changes) {
    if (state === "failed" && needsNotice(ending))
      notices.push(noticeOf(ending, ending.job.data ?? (yield* dataOf(sql, number))));
  }
  const rows = changes.map(([, row]) => row);
  const freed = changes.flatMap(([ending, row]) =>
    "cancels" in ending && row.deduplicates_until === 0 ? ending.job : [],
  );
  return [...updateEach(sql, rows), ...(yield* freeingIds(sql, freed)), ...insertStatements(home, notices)];
}

function* dataOf(sql: Sql, number: number): Script<NewJob["data"]> {
  const [[text, hex] = []] = yield [q`select ${columns(...selectEncoded(sql, "data"))} ${withNumbers(sql, [number])}`];
  return encodedIn(text, hex) ?? "null";
}

function heldColumns(sql: Sql): Fragment {
  return columns("number", "lease", "state", sql.storedText("errors"), sql.storedText("worker"), sql.now, ...NUMBERS);
}

function heldIn([number, , state, errors, worker, now, ...others]: Row): Held {
  const isRunning = state === "running";
  const numbers = Object.fromEntries(NUMBERS.map((column, index) => [column, numberIn(others[index])]));
  return { ...numbers, number: Number(number), now: Number(now), isRunning, errors, worker: textIn(worker) } as Held;
}

/**
 * Locks the row of a job that is running under its lease, and returns the statements of the ending. Undefined if there is no such row.
 * `isReplaced` says that an earlier statement of the same commit is going to replace the job.
 */
export function* underLease(
  home: JobHome,
  job: ClaimedJob,
  ending: Ending | undefined,
  isReplaced: boolean,
): Script<Fragment[] | undefined> {
  const { sql } = home;
  const [row] = yield [q`select ${heldColumns(sql)} ${withLease(sql, leaseOf(job))}`];
  if (!row) return undefined;
  const held = { ...heldIn(row), ...(isReplaced && { reserved: REPLACED }) };
  return ending ? yield* statementsOf(home, [[ending, changeOf(ending, held)]]) : [];
}

/**
 * Hands jobs back without a transaction, so that the reserved connection can do it. Returns the endings that it has written. The first
 * query leaves out locked rows, because waiting for one would hold up the heartbeats.
 */
export function* handingBack(sql: Sql, endings: readonly (Ending & { kind: "released" })[]): Script<Set<Ending>> {
  const isPlain = q`state = 'running' and reserved = ${OWNER}`;
  const leased = q`select ${columns("number", "lease")} ${withNumbers(
    sql,
    endings.map(({ job }) => leaseOf(job).number),
  )}`;
  const free = byLease(yield [q`${leased} and ${isPlain} ${sql.skipLocked}`]);
  const ready = endings.filter(({ job }) => free.has(job.lease));
  if (ready.length === 0) return new Set();
  const leases = ready.map(({ job }) => leaseOf(job));
  const waiting = {
    state: q`'waiting'`,
    lease: null,
    attempt: q`attempt - 1`,
    stage: STAGE.pending,
    sort_at: q`due_at`,
  };
  const numbers = leases.map(({ number }) => number);
  const isHeld = q`lease ${sql.among(leases.map(({ lease }) => lease))}`;
  const held = byLease(yield [q`${update(sql, numbers, waiting)} and ${isHeld} and ${isPlain}`, leased]);
  return new Set(ready.filter(({ job }) => !held.has(job.lease)));
}

function byLease(rows: readonly Row[]): Map<string, Row> {
  return new Map(rows.map((row) => [leaseText({ number: Number(row[0]), lease: numberIn(row[1]) ?? -1 }), row]));
}

function changeOf(ending: Ending, held: Held): RowChange {
  const { now } = held;
  if (!held.isRunning) return closing(held, "cancelled", held.kept_until);
  if (ending.kind === "done") {
    const [result, result_bytes] = cellsOf(ending.result);
    return { ...closing(held, "done", now + ending.keepMs), finished_at: now, result, result_bytes };
  }
  const failure = ending.kind === "failed" && failureOf(ending, held);
  if (held.reserved !== REPLACED && !("cancels" in ending)) return { ...failure, ...reopening(ending, held) };
  const deduplicates_until = held.deduplicates_until === undefined ? null : 0;
  return { ...failure, ...closing(held, "cancelled", now + ending.keepMs), finished_at: now, deduplicates_until };
}

/** For a job that is done, was cancelled, or has a replacement instead of a retry. */
function closing({ number, turn, reserved }: Held, state: "done" | "cancelled", kept_until: Cell): RowChange {
  const unblocks = turn !== undefined || reserved === REPLACED;
  const place = unblocks ? { stage: STAGE.pending, sort_at: 0 } : { stage: STAGE[state], sort_at: kept_until };
  return {
    number,
    state,
    ...place,
    reserved: reserved === REPLACED ? null : reserved,
    turn: null,
    lease: null,
    kept_until,
  };
}

/** For a job that waits again or is dead-lettered. It stays the head of its group. */
function reopening(ending: Exclude<Ending, { kind: "done" }>, held: Held): RowChange {
  const { number, now, attempt = 0, priority = 0 } = held;
  const delayMs = ending.kind === "released" ? ending.delayMs : ending.retryMs;
  const common = { number, lease: null, attempt: ending.kind === "released" ? attempt - 1 : attempt };
  if (delayMs === undefined) return { ...common, state: "failed", stage: STAGE.failed, sort_at: now, finished_at: now };
  const keepsPlace = ending.kind === "released" && ending.keepsPlace;
  const dueAt = keepsPlace ? held.due_at : now + Math.ceil(delayMs);
  // The old place lies behind the cursors of the claims. A claim that has settled a pending row scans from the front.
  const place =
    delayMs > 0 || keepsPlace ? { stage: STAGE.pending, sort_rank: 0 } : { stage: STAGE.ready, sort_rank: -priority };
  // A waiting job without `error` counts as delayed, and not as retrying. `errors` keeps its history.
  const healthy = ending.kind === "released" && !keepsPlace && { error: null };
  const stepError = ending.kind === "released" && ending.stepError && errorsWith(held, ending.stepError);
  return {
    ...common,
    ...healthy,
    ...stepError,
    state: "waiting",
    ...place,
    sort_at: dueAt,
    due_at: dueAt,
    finished_at: null,
  };
}

function failureOf({ job, error, crash }: Ending & { kind: "failed" }, held: Held): Partial<RowChange> {
  const { now, crashes = 0 } = held;
  return {
    ...errorsWith(held, { attempt: job.attempt, at: now, error }),
    ...(crash ? { crashes: crashes + 1, suspect: crash.isSuspect ? 1 : null } : { crashes }),
  };
}

function errorsWith({ errors, started_at: startedAt, worker }: Held, error: JobError): Partial<RowChange> {
  return errorColumns(withError(errorsIn(errors), { ...error, ...compact({ startedAt, worker }) }));
}

export function errorsIn(selected: unknown): JobError[] {
  return selected === null ? [] : JSON.parse(String(selected));
}

/** The condition for the jobs that `cancelStatement` changes. */
export const IS_CANCELLABLE: Fragment = q`reserved in (${OWNER}, ${REPLACED}) and state in ('waiting', 'running', 'failed')`;

/** What a row loses when its job is removed or its retention ends. */
export const ERASED: Assignments = {
  data: null,
  data_bytes: null,
  result: null,
  result_bytes: null,
  error: null,
  errors: null,
};

/** A null would say that the application has not chosen the id. */
export const ID_FREED: Assignments = { deduplicates_until: q`0 * deduplicates_until` };

export function cancelStatement(sql: Sql, { queue, id, keepMs }: JobChange & { kind: "cancel" }): Fragment {
  return q`${updateId(sql, queue, id, cancellation(sql, keepMs))} and ${IS_CANCELLABLE}`;
}

/** A running job keeps its lease, and with it its stage and its turn. */
export function cancellation(sql: Sql, keepMs: number): Assignments {
  const keptUntil = q`${sql.now} + ${sql.value(keepMs)}`;
  return {
    ...ID_FREED,
    ...(keepMs === 0 && ERASED),
    stage: q`case when lease is not null then stage when turn is not null then ${STAGE.pending} else ${STAGE.cancelled} end`,
    sort_at: q`case when lease is not null then sort_at when turn is not null then 0 else ${keptUntil} end`,
    sort_rank: 0,
    turn: q`case when lease is not null then turn end`,
    state: q`'cancelled'`,
    kept_until: keptUntil,
    finished_at: sql.now,
  };
}

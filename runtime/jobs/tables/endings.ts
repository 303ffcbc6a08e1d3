/**
 * The statements that end leases and cancel jobs. They never promote the next job of a group or a replacement, because under repeatable
 * read they could miss it. They leave the row pending instead, and the next claim settles it.
 */

import type { Value as Encoded } from "../../../actors/transaction.js";
import type { JobError } from "../../api/jobs.js";
import type { Row } from "../../participants/database/adapter.js";
import { OWNER, REPLACED, STAGE } from "../../participants/database/jobs/layout.js";
import type { Script } from "../../participants/database/jobs/script.js";
import {
  type Assignments,
  assign,
  columns,
  literalsOf,
  numberIn,
  type Sql,
  selectAdded,
  textIn,
  update,
  updateEach,
  withNumbers,
} from "../../participants/database/jobs/sql.js";
import { compact } from "../../support/defined-properties.js";
import { type ClaimedJob, type Ending, withError } from "../job-store.js";

/** The row of a job, and the random number that its claim has written there. */
export type Lease = { number: number; lease: number };

/** The rows of three statements, by their numbers. */
type Updates = Record<"errors" | "closed" | "open", Map<number, Assignments>>;

const UNBLOCKS = `turn is not null or reserved = ${REPLACED}`;

export function leaseText({ number, lease }: Lease): string {
  return `${number}.${lease}`;
}

/** A text that no claim has made yields a lease that no row has. */
export function leaseOf({ lease: text }: Pick<ClaimedJob, "lease">): Lease {
  const [, number = 0, lease = 0] = /^(\d{1,15})\.(\d{1,15})$/.exec(text) ?? [];
  return { number: Number(number), lease: Number(lease) };
}

/** Resolves with the result of each ending, except those whose rows another transaction has locked. */
export function* finishing(sql: Sql, endings: readonly Ending[]): Script<Map<Ending, boolean>> {
  const results = new Map<Ending, boolean>();
  if (endings.length === 0) return results;
  const numbers = endings.map(({ job }) => leaseOf(job).number);
  const locked = byLease(yield [`select ${endingColumns(sql)} ${withNumbers(sql, numbers)} ${sql.skipLocked}`]);
  const isMissed = endings.some(({ job }) => !locked.has(job.lease));
  const held = isMissed ? byLease(yield [`select ${columns("number", "lease")} ${withNumbers(sql, numbers)}`]) : locked;
  const updates: Updates = { errors: new Map(), closed: new Map(), open: new Map() };
  for (const ending of endings) {
    const { lease } = ending.job;
    const row = locked.get(lease);
    if (!row && held.has(lease)) continue;
    results.set(ending, row !== undefined && addEnding(sql, updates, ending, row));
    // A second ending of the same lease finds it ended.
    locked.delete(lease);
    held.delete(lease);
  }
  const statements = Object.values(updates).flatMap((rows) => updateEach(sql, rows));
  if (statements.length > 0) yield statements;
  return results;
}

function endingColumns(sql: Sql): string {
  return columns(
    "number",
    "lease",
    "state",
    "reserved",
    "crashes",
    sql.storedText("errors"),
    sql.now,
    "started_at",
    selectAdded(sql, "worker"),
  );
}

/** Locks the row of a job that is running under its lease, and returns the statements of the ending. Undefined if there is no such row. */
export function* underLease(sql: Sql, job: ClaimedJob, ending?: Ending): Script<string[] | undefined> {
  const { number, lease } = leaseOf(job);
  const [row] = yield [
    `select ${endingColumns(sql)} ${withNumbers(sql, [number])} and lease = ${lease} and state = 'running' ${sql.forUpdate}`,
  ];
  if (!row) return undefined;
  const updates: Updates = { errors: new Map(), closed: new Map(), open: new Map() };
  if (ending) addEnding(sql, updates, ending, row);
  return Object.values(updates).flatMap((rows) => updateEach(sql, rows));
}

/**
 * Hands jobs back without a transaction, so that the reserved connection can do it. Returns the endings that it has written. The first
 * query leaves out locked rows, because waiting for one would hold up the heartbeats.
 */
export function* handingBack(sql: Sql, endings: readonly (Ending & { kind: "released" })[]): Script<Set<Ending>> {
  const isPlain = `state = 'running' and reserved = ${OWNER}`;
  const numbers = endings.map(({ job }) => leaseOf(job).number);
  const free = byLease(
    yield [`select ${columns("number", "lease")} ${withNumbers(sql, numbers)} and ${isPlain} ${sql.skipLocked}`],
  );
  const ready = endings.filter(({ job }) => free.has(job.lease));
  const [first] = ready;
  if (!first) return new Set();
  const leases = ready.map(({ job }) => leaseOf(job));
  const isHeld = `(number, lease) in (${leases.map(({ number, lease }) => `(${number}, ${lease})`).join(", ")})`;
  const rows = leases.map(({ number }) => number);
  const held = byLease(
    yield [
      `${update(sql, rows, reopening(sql, first))} and ${isHeld} and ${isPlain}`,
      `select ${columns("number", "lease")} ${withNumbers(sql, rows)}`,
    ],
  );
  return new Set(ready.filter(({ job }) => !held.has(job.lease)));
}

/** Returns whether the job was still running. */
function addEnding(sql: Sql, { errors, closed, open }: Updates, ending: Ending, row: Row): boolean {
  const [number, , state, reserved] = row;
  const isRunning = state === "running";
  if (isRunning && ending.kind === "failed") errors.set(Number(number), failureOf(sql, ending, row));
  if (isRunning && ending.kind !== "done" && numberIn(reserved) !== REPLACED)
    open.set(Number(number), reopening(sql, ending));
  else closed.set(Number(number), closing(sql, ending, isRunning));
  return isRunning;
}

function byLease(rows: readonly Row[]): Map<string, Row> {
  return new Map(rows.map((row) => [leaseText({ number: Number(row[0]), lease: numberIn(row[1]) ?? -1 }), row]));
}

function completing(sql: Sql, result: Encoded | undefined, keepMs: number): Assignments {
  return leaving(sql, "done", `${sql.now} + ${keepMs}`, sql.now, result);
}

/** For a job that is done, was cancelled, or has a replacement instead of a retry. */
function closing(sql: Sql, ending: Ending, isRunning: boolean): Assignments {
  if (!isRunning) return leaving(sql, "cancelled", "kept_until", "finished_at");
  if (ending.kind === "done") return completing(sql, ending.result, ending.keepMs);
  return leaving(sql, "cancelled", `${sql.now} + ${ending.keepMs}`, sql.now);
}

function leaving(
  sql: Sql,
  state: "done" | "cancelled",
  keptUntil: string,
  finishedAt: string,
  value?: Encoded,
): Assignments {
  const [result, result_bytes] = literalsOf(sql, value);
  return {
    stage: `case when ${UNBLOCKS} then ${STAGE.pending} else ${STAGE[state]} end`,
    sort_at: `case when ${UNBLOCKS} then 0 else ${keptUntil} end`,
    reserved: `nullif(reserved, ${REPLACED})`,
    turn: null,
    lease: null,
    state: `'${state}'`,
    kept_until: keptUntil,
    finished_at: finishedAt,
    result,
    result_bytes,
  };
}

/** For a job that waits again or is dead-lettered. It stays the head of its group. */
function reopening({ now }: Sql, ending: Exclude<Ending, { kind: "done" }>): Assignments {
  const delayMs = ending.kind === "released" ? ending.delayMs : ending.retryMs;
  const common = { lease: null, attempt: ending.kind === "released" ? "attempt - 1" : "attempt" };
  if (delayMs === undefined) {
    return {
      ...common,
      state: "'failed'",
      stage: STAGE.failed,
      sort_rank: 0,
      sort_at: now,
      due_at: "due_at",
      finished_at: now,
    };
  }
  const keepsPlace = ending.kind === "released" && ending.keepsPlace;
  const dueAt = keepsPlace ? "due_at" : `${now} + ${Math.ceil(delayMs)}`;
  // The old place lies behind the cursors of the claims. A claim that has settled a pending row scans from the front.
  const place =
    delayMs > 0 || keepsPlace
      ? { stage: STAGE.pending, sort_rank: 0 }
      : { stage: STAGE.ready, sort_rank: NEGATED_PRIORITY };
  return { ...common, state: "'waiting'", ...place, sort_at: dueAt, due_at: dueAt, finished_at: null };
}

/** The factor is a bigint, because the lowest priority has no negative among the integers of 32 bits. */
export const NEGATED_PRIORITY = "priority * (4294967296 - 4294967297)";

function failureOf(sql: Sql, { job, error, crash }: Ending & { kind: "failed" }, row: Row): Assignments {
  const [, , , , crashes, errors, now, startedAt, worker] = row;
  const start = compact({ startedAt: numberIn(startedAt), worker: textIn(worker) });
  return {
    ...errorColumns(sql, withError(errorsIn(errors), { attempt: job.attempt, at: Number(now), error, ...start })),
    crashes: Number(crashes) + (crash ? 1 : 0),
    suspect: crash === undefined ? "suspect" : crash.isSuspect ? 1 : null,
  };
}

export function errorsIn(selected: unknown): JobError[] {
  return selected === null ? [] : JSON.parse(String(selected));
}

/** `error` is only for people, so it may lose what the database cannot store. The JSON in `errors` keeps every character. */
export function errorColumns(sql: Sql, errors: readonly JobError[]): Assignments {
  const last = errors.at(-1);
  if (!last) return { error: null, errors: null };
  return { error: sql.text(last.error.replaceAll("\0", "\\u0000")), errors: sql.text(JSON.stringify(errors)) };
}

/** The condition for the jobs that `cancelStatement` changes. */
export const IS_CANCELLABLE = `reserved in (${OWNER}, ${REPLACED}) and state in ('waiting', 'running', 'failed')`;

/** A running job keeps its lease, and with it its stage and its turn. */
export function cancelStatement(sql: Sql, queue: string, id: string, keepMs: number): string {
  const keptUntil = `${sql.now} + ${keepMs}`;
  const assignments = assign({
    stage: `case when lease is not null then stage when turn is not null then ${STAGE.pending} else ${STAGE.cancelled} end`,
    sort_at: `case when lease is not null then sort_at when turn is not null then 0 else ${keptUntil} end`,
    sort_rank: 0,
    turn: "case when lease is not null then turn end",
    state: "'cancelled'",
    kept_until: keptUntil,
    finished_at: sql.now,
  });
  return `update ${sql.jobs} ${sql.using("id")} set ${assignments} where id = ${sql.text(id)} and queue = '${queue}' and ${IS_CANCELLABLE}`;
}

/** Converts the rows of unfinished jobs, and computes the writes that need no reads. */

import type { Value as Encoded } from "../../../../actors/transaction.js";
import type { JobState } from "../../../api/jobs.js";
import type { WritableValue } from "../../../api/operations.js";
import type { KeyOperation } from "../../../api/store.js";
import { decodeValue, encodeValue } from "../../../encoding/values.js";
import { compact } from "../../../support/defined-properties.js";
import { withError } from "../job-errors.js";
import type { ClaimedJob, Ending, JobRecord } from "../job-store.js";
import { isSmall } from "../key-requests.js";
import {
  type FailedRow,
  failedKey,
  generatedAt,
  indexKey,
  type JobRow,
  type Position,
  type RunningRow,
  waitingKey,
} from "./layout.js";
import { convertedFields, OLD_LEASE_MS } from "./old-rows.js";

/** The only kinds of operation that `applyWrites` can pass on to a transaction function. */
export type KeyWrite = Extract<KeyOperation, { op: "put" | "del" }>;

export type StoredJob = { queue: string; id: string; row: JobRow };

/** A claimed job with its row, as it was at `version`. */
export type LeasedJob = ClaimedJob & { readonly row: RunningRow; readonly version: string };

export function isKeyJob(job: ClaimedJob): job is LeasedJob {
  return "row" in job && "version" in job;
}

export function leasedJob(queue: string, id: string, row: RunningRow, version: string, data?: Encoded): LeasedJob {
  const { attempt, crashes = 0, isSuspect = false, limitMs: leaseMs = OLD_LEASE_MS, lease = version } = row;
  const { sentAt, dueAt = sentAt, since: startedAt } = row;
  const claim = { lease, leaseMs, attempt, crashes, isSuspect, sentAt, dueAt, startedAt, hasHistory: true };
  return {
    queue,
    id,
    data: data ?? inlineData(row),
    traceparent: row.traceparent,
    maxAttempts: row.maxAttempts,
    ...claim,
    row,
    version,
  };
}

export function inlineData({ data }: JobRow): Encoded | undefined {
  return data === undefined ? undefined : encodeValue(data);
}

/** Whether the data goes into the row. An id deduplicates by its data key, and the row of a group's job is stored twice. */
export function isInline(job: { id: string; isNamed: boolean; group?: string | undefined; data: Encoded }): boolean {
  return !job.isNamed && job.group === undefined && isSmall(job.data) && generatedAt(job.id) !== undefined;
}

/** Drops the fields that belong to one state. */
export function plainRow(row: JobRow): JobRow {
  const stored: JobRow & Partial<RunningRow & FailedRow & { isFirst: boolean }> = row;
  const {
    since: _s,
    program: _,
    timer: _t,
    limitMs: _l,
    lease: _n,
    failedAt: _f,
    isFirst: _i,
    error: _e,
    ...plain
  } = stored;
  return Object.assign(plain, convertedFields(stored));
}

export function recordOf({ queue, id, row }: StoredJob, state: JobState, data: Encoded): JobRecord {
  const {
    attempt,
    priority = 0,
    group,
    errors = [],
    sentAt,
    dueAt,
    startedAt,
    worker,
    traceparent,
    txn,
  } = plainRow(row);
  const origin = compact({
    maxAttempts: row.maxAttempts,
    worker,
    traceparent,
    mayBeReplacement: row.isReplacing || undefined,
    txn: txn === true ? undefined : txn,
  });
  const finishedAt = state === "failed" ? (row as FailedRow).failedAt : undefined;
  return { queue, id, state, attempt, priority, group, data, errors, sentAt, dueAt, startedAt, finishedAt, ...origin };
}

/** Marks a row that is about to wait, unless its key follows from its id. */
export function indexed(id: string, row: JobRow): JobRow {
  const isPlain = row.data !== undefined && row.dueAt === undefined && !row.priority && row.sentAt === generatedAt(id);
  return isPlain ? row : { ...row, isIndexed: true };
}

export function indexWrites({ queue, id, row }: StoredJob): KeyWrite[] {
  const { sentAt, dueAt, priority, group, place, isIndexed } = row;
  return isIndexed ? [put(indexKey(queue, id), { sentAt, dueAt, priority, group, place } satisfies Position)] : [];
}

/** Makes a job wait that is the first of its group, or has none. */
export function waitingWrites({ queue, id, row: given }: StoredJob): KeyWrite[] {
  const row = indexed(id, given);
  return [put(waitingKey(queue, id, row), row), ...indexWrites({ queue, id, row })];
}

/** The row after an attempt that did not complete the job. */
export function rowAfter(running: RunningRow, ending: Exclude<Ending, { kind: "done" }>): JobRow {
  const row = plainRow(running);
  const now = Date.now();
  const { startedAt, worker } = row;
  if (ending.kind === "released") {
    const delay = ending.delayMs > 0 && { dueAt: now + ending.delayMs, delayedAt: now };
    const { stepError } = ending;
    const errors = stepError && withError(row.errors ?? [], { ...stepError, ...compact({ startedAt, worker }) });
    return { ...row, attempt: row.attempt - 1, ...delay, ...(errors && { errors }) };
  }
  const { error, retryMs, crash } = ending;
  return {
    ...row,
    ...(retryMs !== undefined && { dueAt: now + retryMs, delayedAt: now }),
    ...(crash && { crashes: (row.crashes ?? 0) + 1 }),
    isSuspect: crash?.isSuspect || undefined,
    errors: withError(row.errors ?? [], { attempt: row.attempt, at: now, error, ...compact({ startedAt, worker }) }),
  };
}

/** Makes a job wait for its next attempt, or dead-letters it. */
export function requeueWrites({ queue, id, row }: LeasedJob, ending: Exclude<Ending, { kind: "done" }>): KeyWrite[] {
  const next = rowAfter(row, ending);
  if (ending.kind === "released" || ending.retryMs !== undefined) return waitingWrites({ queue, id, row: next });
  return [put(failedKey(queue, id), { ...next, failedAt: Date.now() } satisfies FailedRow)];
}

export function put(key: string, value: WritableValue, ttlMs?: number): KeyWrite {
  return ttlMs === undefined ? { op: "put", key, value } : { op: "put", key, value, ttlMs };
}

export function putEncoded(key: string, value: Encoded, ttlMs?: number): KeyWrite {
  return put(key, decodeValue(value), ttlMs);
}

export function del(key: string): KeyWrite {
  return { op: "del", key };
}

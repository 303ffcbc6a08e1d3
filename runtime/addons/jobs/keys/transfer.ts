/** Converts the records that all stores share into the keys of jobs, for the export of a job table. */

import { DEDUPLICATION_MS } from "../../../api/limits.js";
import type { Value } from "../../../api/operations.js";
import { idAt } from "../../../encoding/ids.js";
import { decodeValue } from "../../../encoding/values.js";
import type { JobRecord } from "../job-store.js";
import { historyWrites } from "./history.js";
import {
  dataKey,
  type FailedRow,
  failedKey,
  indexKey,
  type JobRow,
  lineKey,
  type Placed,
  sentKey,
  waitingKey,
} from "./layout.js";
import { indexed, indexWrites, isInline, type KeyWrite, put, putEncoded } from "./rows.js";

/** `expiresAt` is in milliseconds since 1970. */
export type JobEntry = { key: string; value: Value; expiresAt?: number };

/**
 * The keys of an unfinished job. A running job becomes a waiting job, and its claim does not count as an attempt. `place` is its
 * sequence number if it has a group. `own` is the key by which a worker finds the job. Only the first job of a group has it.
 */
export function unfinishedEntries(job: JobRecord, place: number | undefined): { own: JobEntry; others: JobEntry[] } {
  const { queue, id, group, data, state } = job;
  const hasInlineData = isInline({ ...job, isNamed: job.deduplicatesUntil !== undefined });
  const attempt = state === "running" ? job.attempt - 1 : job.attempt;
  const row = indexed(id, {
    ...rowOf(job),
    isReplacing: job.mayBeReplacement,
    attempt,
    place,
    ...(hasInlineData && { data: decodeValue(data) }),
  });
  const others = [...indexWrites({ queue, id, row }), ...(hasInlineData ? [] : [putEncoded(dataKey(queue, id), data)])];
  if (group !== undefined && place !== undefined)
    others.push(put(lineKey(queue, group, place), { id, row } satisfies Placed));
  const failed: FailedRow = { ...row, failedAt: job.finishedAt ?? job.sentAt };
  const own = state === "failed" ? put(failedKey(queue, id), failed) : put(waitingKey(queue, id, row), row);
  return { own: entriesOf([own])[0] as JobEntry, others: entriesOf(others) };
}

/** The keys of a done or cancelled job. Only the newest job with an id is found by that id. */
export function finishedEntries(job: JobRecord, isNewest: boolean): JobEntry[] {
  const { queue, id, data, result, finishedAt = job.sentAt, keptUntil = 0 } = job;
  const state = job.state === "done" ? "done" : "cancelled";
  const stamp = { finishedAt, keptUntil, serial: idAt(finishedAt) };
  const writes = historyWrites({ queue, id, row: rowOf(job) }, { state, keepMs: 1, data, result }, stamp);
  return entriesOf(writes)
    .filter(({ key }) => isNewest || key !== indexKey(queue, id))
    .map((entry) => ({ ...entry, expiresAt: keptUntil }));
}

export function sentEntry(queue: string, id: string, deduplicatesUntil: number): JobEntry {
  return { key: sentKey(queue, id), value: deduplicatesUntil - DEDUPLICATION_MS, expiresAt: deduplicatesUntil };
}

function rowOf({
  attempt,
  sentAt,
  dueAt,
  priority,
  group,
  startedAt,
  errors,
  worker,
  traceparent,
  maxAttempts,
}: JobRecord): JobRow {
  return {
    attempt,
    sentAt,
    dueAt,
    priority: priority || undefined,
    group,
    startedAt,
    worker,
    traceparent,
    maxAttempts,
    ...(errors.length > 0 && { errors }),
  };
}

function entriesOf(writes: readonly KeyWrite[]): JobEntry[] {
  return writes.flatMap((write) => (write.op === "put" ? { key: String(write.key), value: write.value as Value } : []));
}

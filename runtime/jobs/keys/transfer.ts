/** Converts between the keys of jobs and the records that all stores share: for adoption into tables, and for export from them. */

import { DEDUPLICATION_MS } from "../../api/limits.js";
import type { Value } from "../../api/operations.js";
import { idAt } from "../../encoding/ids.js";
import { decodeValue } from "../../encoding/values.js";
import type { JobRecord, KeyAccess } from "../job-store.js";
import { readEncoded } from "../key-requests.js";
import { type KeyTransaction, leaveGroup } from "./groups.js";
import { historyWrites } from "./history.js";
import {
  allOf,
  dataKey,
  type FailedRow,
  failedKey,
  groupKey,
  idIn,
  indexKey,
  type JobRow,
  lineKey,
  type Placed,
  SCHEDULE,
  sentKey,
  WAITING_RANGES,
  waitingKey,
} from "./layout.js";
import { indexed, indexWrites, inlineData, isInline, type KeyWrite, put, putEncoded, recordOf } from "./rows.js";

type Taken = { id: string; state: "waiting" | "failed"; row: JobRow };

/** The keys of up to `limit` jobs that wait for no other job, or are in one of the other states. */
export async function findUnfinished(
  keys: Pick<KeyAccess, "snapshot">,
  queue: string,
  limit: number,
  others: readonly ("failed" | "running")[],
): Promise<string[]> {
  const prefixes = [
    ...WAITING_RANGES.map((parts) => allOf("waiting", queue, ...parts)),
    ...others.map((state) => allOf(state, queue)),
  ];
  // The placeholder of a schedule may take one entry.
  const { pages } = await keys.snapshot({
    scans: prefixes.map((prefix) => ({ prefix, limit: limit + 1, values: false })),
  });
  const found = pages.flatMap(({ entries }) => entries.map(({ key }) => String(key)));
  return found.filter((key) => idIn(key) !== SCHEDULE).slice(0, limit);
}

/**
 * Deletes the jobs at these keys with the jobs behind them in their groups, `limit` in all, and returns them in their order. The keys
 * by which ids deduplicate stay until they expire, because earlier releases read only those.
 */
export async function takeJobs(
  t: KeyTransaction,
  queue: string,
  keys: readonly string[],
  limit: number,
): Promise<JobRecord[]> {
  const taken: Taken[] = [];
  const found = (await t.read(keys)).filter(({ value }) => value !== undefined);
  await t.read(found.flatMap(({ value }) => groupKeysOf(queue, value as JobRow)));
  for (const { key, value } of found) {
    if (taken.length >= limit) break;
    const state = String(key).startsWith(allOf("failed", queue)) ? "failed" : "waiting";
    t.del(key);
    taken.push({ id: idIn(key), state, row: value as JobRow });
    taken.push(...(await takeFollowers(t, queue, value as JobRow, limit - taken.length)));
  }
  const apart = taken.filter(({ row }) => row.data === undefined);
  const [data, sent] = await Promise.all([
    readEncoded(
      t,
      apart.map(({ id }) => dataKey(queue, id)),
    ),
    t.read(apart.map(({ id }) => sentKey(queue, id))),
  ]);
  return taken.map((job) => {
    const { id, row, state } = job;
    const index = apart.indexOf(job);
    if (index >= 0) t.del(dataKey(queue, id));
    if (row.isIndexed) t.del(indexKey(queue, id));
    const sentAt = sent[index]?.value;
    const deduplicatesUntil = typeof sentAt === "number" ? sentAt + DEDUPLICATION_MS : undefined;
    return { ...recordOf({ queue, id, row }, state, inlineData(row) ?? data[index] ?? "null"), deduplicatesUntil };
  });
}

function groupKeysOf(queue: string, { group }: JobRow): string[] {
  return group === undefined ? [] : [groupKey(queue, group)];
}

/** Removes the first job of a group and up to `limit` jobs that follow it without a gap. The next job then waits in its place. */
async function takeFollowers(t: KeyTransaction, queue: string, first: JobRow, limit: number): Promise<Taken[]> {
  const { group, place } = first;
  if (group === undefined || place === undefined) return [];
  const last = (await t.get<number>(groupKey(queue, group))).value ?? place;
  const places = Array.from({ length: Math.min(limit, last - place) }, (_, index) => place + index + 1);
  const taken: Taken[] = [];
  let previous = first;
  for (const { value } of await t.read(places.map((one) => lineKey(queue, group, one)))) {
    const next = value as Placed | undefined;
    if (!next || next.isReplacement) break;
    await leaveGroup(t, queue, previous, false);
    taken.push({ id: next.id, state: "waiting", row: next.row });
    previous = next.row;
  }
  await leaveGroup(t, queue, previous, true);
  return taken;
}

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
  const error = errors.at(-1)?.error;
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
    ...(error !== undefined && { error, errors }),
  };
}

function entriesOf(writes: readonly KeyWrite[]): JobEntry[] {
  return writes.flatMap((write) => (write.op === "put" ? { key: String(write.key), value: write.value as Value } : []));
}

/**
 * What happens to jobs, each move in one transaction. A job that is taken gets a new row, whose version is known to its worker
 * alone: each later move of that worker begins by comparing it, so a job that another one has taken over is left alone.
 */

import { AyesError } from "../api/errors.js";
import type { Value } from "../api/operations.js";
import type { KeyOperation, Store, StoreTransaction } from "../api/store.js";
import { copyOf } from "../encoding/values.js";
import {
  dataKey,
  type FailedRow,
  failedKey,
  groupKey,
  type JobRow,
  lineBehind,
  lineKey,
  type Placed,
  type RunningRow,
  runningKey,
  sentKey,
  waitingKey,
} from "./keys/layout.js";
import type { Sent } from "./validation.js";

/** A job that waits, as it was found. */
export type Waiting = { key: string; version: string; id: string; row: JobRow };
/** A job that runs, with the version of its row. */
export type Taken = { queue: string; id: string; version: string; row: JobRow };

export type Keys = Pick<StoreTransaction, "get" | "read" | "scan" | "put" | "del">;

const DAY_MS = 24 * 60 * 60 * 1000;

/** Writes jobs that are sent. Only those with an id of their own or a group take reads: without any there is nothing to wait for. */
export function write(t: Keys, all: readonly Sent[]): Promise<void> | undefined {
  if (all.some(({ isNamed, group }) => isNamed || group !== undefined)) return writeInTurn(t, all);
  for (const sent of all) writeReady(t, sent);
  return undefined;
}

async function writeInTurn(t: Keys, all: readonly Sent[]): Promise<void> {
  for (const sent of all) {
    if (sent.isNamed && !(await noteId(t, sent))) continue;
    if (sent.group === undefined) writeReady(t, sent);
    else await writeInLine(t, sent, sent.group);
  }
}

/** False if a job was sent under this id already. */
export async function noteId(t: Keys, { queue, id, row }: Sent): Promise<boolean> {
  const earlier = await t.read([sentKey(queue, id), dataKey(queue, id)]);
  if (earlier.some(({ value }) => value !== undefined)) return false;
  t.put(sentKey(queue, id), row.sentAt, { ttlMs: DAY_MS });
  return true;
}

function writeReady(t: Keys, { queue, id, data, row }: Sent): void {
  if (data !== undefined) t.put(dataKey(queue, id), data);
  t.put(waitingKey(queue, id, row), row);
}

async function writeInLine(t: Keys, { queue, id, data, row }: Sent, group: string): Promise<void> {
  if (data !== undefined) t.put(dataKey(queue, id), data);
  const last = (await t.get<number>(groupKey(queue, group))).value;
  const place = (last ?? 0) + 1;
  const placed: Placed = { id, row: { ...row, group, place } };
  t.put(groupKey(queue, group), place);
  t.put(lineKey(queue, group, place), placed);
  if (last === undefined) t.put(waitingKey(queue, id, row), placed.row);
}

/**
 * Takes all of these jobs or none, or the first of them where they are too many for a store. Resolves with those taken; with none
 * when another worker was first. Rejects when the claim fails for any other reason.
 */
export async function take(
  store: Pick<Store, "transact">,
  queue: string,
  found: readonly Waiting[],
  by: { program: string } | { limitMs: number },
): Promise<Taken[]> {
  const since = Date.now();
  const begun = found.map(({ id, row }) => ({ id, row: { ...row, attempt: row.attempt + 1 } }));
  const operations = begun.map(({ id, row }): KeyOperation => {
    return { op: "put", key: runningKey(queue, id), value: { ...row, since, ...by } satisfies RunningRow };
  });
  const taking = store.transact([...found.map(({ key }): KeyOperation => ({ op: "del", key })), ...operations], {
    checks: found.map(({ key, version }) => ({ key, is: "version", version })),
  });
  const result = await taking.catch((error: unknown) => {
    if (found.length > 1 && error instanceof AyesError && error.code === "too-large") return undefined;
    throw error;
  });
  if (!result) return take(store, queue, found.slice(0, found.length >> 1), by);
  if (result.outcome === "committed") return begun.map((job) => ({ queue, ...job, version: result.txn }));
  const error = AyesError.ofResult(result);
  if (error.kind === "conflict") return [];
  throw error;
}

/** The data of jobs; undefined for those that another worker has ended meanwhile. Each is a copy: a retry writes the row back. */
export async function dataOf(
  store: Pick<Store, "read">,
  jobs: readonly Pick<Taken, "queue" | "id" | "row">[],
): Promise<(Value | undefined)[]> {
  const apart = jobs.filter(({ row }) => row.data === undefined);
  const read = apart.length === 0 ? [] : await store.read(apart.map(({ queue, id }) => dataKey(queue, id)));
  const found = new Map(apart.map((job, index) => [job, read[index]?.value]));
  return jobs.map((job) => (job.row.data === undefined ? found.get(job) : copyOf(job.row.data)));
}

/** Ends the hold of a worker on its job. False when it has lost it. */
export async function letGo(t: Keys, { queue, id, version }: Taken): Promise<boolean> {
  const key = runningKey(queue, id);
  if ((await t.get(key)).version !== version) return false;
  t.del(key);
  return true;
}

/** Removes a job that is done, or that nobody wants any more. Then the next of its group is ready. */
export async function leave(t: Keys, queue: string, id: string, { group, place, data }: JobRow): Promise<void> {
  if (data === undefined) t.del(dataKey(queue, id));
  if (group === undefined || place === undefined) return;
  t.del(lineKey(queue, group, place));
  const next = (await t.get<Placed>(lineKey(queue, group, place + 1))).value ?? (await nextIn(t, queue, group, place));
  if (next) t.put(waitingKey(queue, next.id, next.row), next.row);
  else t.del(groupKey(queue, group));
}

/** Jobs that people have removed leave gaps in a line. */
async function nextIn(t: Keys, queue: string, group: string, place: number): Promise<Placed | undefined> {
  if ((await t.get(groupKey(queue, group))).value === place) return undefined;
  const { entries } = await t.scan({ ...lineBehind(queue, group, place), limit: 1 });
  return entries[0]?.value as Placed | undefined;
}

/** Has a job wait for its next attempt, or keeps it as failed when there is none. */
export function putBack(t: Keys, queue: string, id: string, row: JobRow, dueAt: number | undefined): void {
  if (dueAt === undefined) t.put<FailedRow>(failedKey(queue, id), { ...row, failedAt: Date.now() });
  else t.put<JobRow>(waitingKey(queue, id, { ...row, dueAt }), { ...row, dueAt });
}

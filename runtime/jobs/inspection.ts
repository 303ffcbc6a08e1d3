/** What people see of jobs, and what they decide about them. */

import { prefixRange } from "../../actors/data/key-order.js";
import type { Cluster } from "../api/cluster/cluster.js";
import { AyesError } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import type { Value } from "../api/operations.js";
import type { ScanQuery, Snapshot } from "../api/reads.js";
import type { Store, StoreFunction } from "../api/store.js";
import { eachOf } from "../async/each-of.js";
import { hiddenKey, hiddenParts } from "../encoding/hidden-keys.js";
import { compact } from "../support/defined-properties.js";
import { checkInteger } from "../validation/numbers.js";
import { checkId } from "../validation/transactions.js";
import {
  allOf,
  dataKey,
  failedKey,
  idIn,
  type JobRow,
  laterOf,
  type Placed,
  readyOf,
  runningKey,
  SCHEDULE,
  waitingKey,
} from "./keys/layout.js";
import { leave } from "./transitions.js";
import { checkQueue } from "./validation.js";

export type QueueStatus = {
  queue: string;
  waiting: number;
  running: number;
  failed: number;
  /** How long the oldest job has been ready without being taken; 0 when there is none. */
  oldestMs: number;
};

export type JobStatus = Omit<JobRow, "place"> & { id: string; state: "waiting" | "running" | "failed" | "scheduled" };

const STATES = ["failed", "running", "waiting"] as const;
/** The id by which people see a schedule. */
const SCHEDULE_SHOWN = "-";
/** How many queues are counted concurrently. Each takes six requests. */
const QUEUE_CONCURRENCY = 4;

/** Some engines can count keys without reading them. */
type Seen = Pick<Store, "snapshot"> & { count?: Cluster["count"] | undefined };

export async function queuesOf(store: Seen): Promise<QueueStatus[]> {
  const names = await Promise.all(STATES.map((state) => namesUnder(store, state)));
  const found: QueueStatus[] = [];
  await eachOf([...[...new Set(names.flat())].sort().entries()], QUEUE_CONCURRENCY, async ([index, queue]) => {
    found[index] = await statusOf(store, queue);
  });
  return found;
}

/** Finds each queue by its first key. */
async function namesUnder(store: Seen, kind: (typeof STATES)[number]): Promise<string[]> {
  const names: string[] = [];
  const all = prefixRange(hiddenKey([kind]));
  for (let start = all.start; start !== undefined; ) {
    const [page] = (await store.snapshot({ scans: [{ ...all, start, limit: 1 }] })).pages;
    const first = page?.entries[0];
    if (!first) break;
    const name = String(hiddenParts(String(first.key))[1]);
    names.push(name);
    start = prefixRange(hiddenKey([kind, name])).end;
  }
  return names;
}

async function statusOf(store: Seen, queue: string): Promise<QueueStatus> {
  const kinds = ["running", "failed", "waiting", "line", "group", "schedule"] as const;
  const counts = await Promise.all(kinds.map((kind) => countOf(store, allOf(kind, queue))));
  const [running = 0, failed = 0, ready = 0, placed = 0, groups = 0, plans = 0] = counts;
  const scans = [readyOf(queue), laterOf(queue)].map((range) => ({ ...range, limit: 1 }));
  const firsts = (await store.snapshot({ scans })).pages.flatMap(({ entries }) =>
    entries.map(({ value }) => value as JobRow),
  );
  const now = Date.now();
  // The first of each group is in its line, too. It waits, runs or has failed.
  const waiting = Math.max(0, ready - plans + placed - groups);
  const oldestMs = Math.max(0, ...firsts.map(({ sentAt, dueAt }) => now - (dueAt ?? sentAt)));
  return { queue, waiting, running, failed, oldestMs };
}

async function countOf(store: Seen, prefix: string): Promise<number> {
  if (store.count) return store.count(prefix);
  let count = 0;
  for (let scan: ScanQuery | undefined = { prefix, limit: LIMITS.pageEntries }; scan; ) {
    const { pages }: Snapshot = await store.snapshot({ scans: [scan] });
    count += pages[0]?.entries.length ?? 0;
    scan = pages[0]?.next;
  }
  return count;
}

/** The jobs of a queue: failed ones, those that run, and those that wait, at most `limit` of each. */
export async function jobsOf(store: Pick<Store, "snapshot">, queue: unknown, most: unknown): Promise<JobStatus[]> {
  const name = checkQueue(queue);
  const limit = checkInteger(most, "limit", 1, LIMITS.pageEntries);
  const scans = [...STATES, "line" as const].map((state) => ({ prefix: allOf(state, name), limit }));
  const [failed = [], running = [], waiting = [], behind = []] = (await store.snapshot({ scans })).pages.map(
    ({ entries }) => entries,
  );
  const found = [failed, running, waiting].flatMap((entries, index) => {
    return entries.map(({ key, value }) => shown(idIn(key), STATES[index] ?? "waiting", value as JobRow));
  });
  const ids = new Set(found.map(({ id }) => id));
  const others = behind.map(({ value }) => value as Placed).filter(({ id }) => !ids.has(id));
  return [...found, ...others.map(({ id, row }) => shown(id, "waiting", row))];
}

function shown(id: string, state: JobStatus["state"], { attempt, sentAt, dueAt, group, error }: JobRow): JobStatus {
  if (id === SCHEDULE) return { id: SCHEDULE_SHOWN, state: "scheduled", attempt, sentAt, ...compact({ dueAt }) };
  return { id, state, attempt, sentAt, ...compact({ dueAt, group, error }) };
}

/** Has a failed job tried again, or all of a queue, from the first attempt on. Resolves with their number. */
export async function retry(
  store: Pick<Store, "scanAll" | "transaction">,
  queue: unknown,
  id?: unknown,
): Promise<number> {
  const name = checkQueue(queue);
  const ids = id === undefined ? [] : [checkId(id, "the id of a job")];
  if (id === undefined)
    for await (const { key } of store.scanAll({ prefix: allOf("failed", name) })) ids.push(idIn(key));
  let count = 0;
  for (const one of ids) {
    const isThere = await decided(store, async (t) => {
      const { value } = await t.get<JobRow>(failedKey(name, one));
      if (!value) return false;
      const { dueAt: _, ...row } = value;
      t.del(failedKey(name, one));
      t.put<JobRow>(waitingKey(name, one, row), { ...row, attempt: 0 });
      return true;
    });
    if (isThere) count += 1;
    else if (id !== undefined) throw new AyesError("not-found", `queue ${name} has no failed job ${one}`);
  }
  return count;
}

/** Removes a schedule, or a job in whatever state it is. What its worker does in `job.transaction` is refused from then on. */
export async function remove(
  store: Pick<Store, "snapshot" | "scanAll" | "transaction">,
  queue: unknown,
  id: unknown,
): Promise<void> {
  const [name, wanted] = [checkQueue(queue), checkId(id, "the id of a job")];
  const place = await placeOf(store, name, wanted);
  const isGone =
    place !== undefined &&
    (await decided(store, async (t) => {
      const { value } = await t.get<JobRow>(place.key);
      if (value === undefined) return false;
      t.del(place.key);
      if (place.isBehind) t.del(dataKey(name, wanted));
      else await leave(t, name, wanted, value);
      return true;
    }));
  if (isGone) return;
  if (place !== undefined || wanted !== SCHEDULE_SHOWN) throw missing(name, wanted);
  // It loads a library.
  const { unschedule } = await import("./schedule.js");
  if (!(await decided(store, (t) => unschedule(t, name)))) throw missing(name, wanted);
}

/** One job, with its data. */
export async function jobOf(
  store: Pick<Store, "snapshot" | "scanAll">,
  queue: unknown,
  id: unknown,
): Promise<JobStatus & { data: Value }> {
  const [name, wanted] = [checkQueue(queue), checkId(id, "the id of a job")];
  const place = await placeOf(store, name, wanted);
  if (!place) throw missing(name, wanted);
  const apart = async () => (await store.snapshot({ keys: [dataKey(name, wanted)] })).entries[0]?.value;
  const data = place.row.data === undefined ? await apart() : place.row.data;
  if (data === undefined) throw missing(name, wanted);
  return { ...shown(wanted, place.state, place.row), data };
}

function missing(queue: string, id: string): AyesError {
  return new AyesError("not-found", `queue ${queue} has no job ${id}, or the job has just changed state`);
}

/** Where a job stands. `isBehind`: others of its group are before it. */
type Place = { key: string; state: JobStatus["state"]; row: JobRow; isBehind: boolean };

/** Only jobs that wait have to be searched for: those come first that people see. */
async function placeOf(
  store: Pick<Store, "snapshot" | "scanAll">,
  queue: string,
  id: string,
): Promise<Place | undefined> {
  const keys = [runningKey(queue, id), failedKey(queue, id)] as const;
  const [running, failed] = (await store.snapshot({ keys })).entries.map(({ value }) => value as JobRow | undefined);
  if (running) return { key: keys[0], state: "running", row: running, isBehind: false };
  if (failed) return { key: keys[1], state: "failed", row: failed, isBehind: false };
  for await (const { key, value } of store.scanAll<JobRow>({ prefix: allOf("waiting", queue) })) {
    if (idIn(key) === id) return { key: String(key), state: "waiting", row: value, isBehind: false };
  }
  for await (const { key, value } of store.scanAll<Placed>({ prefix: allOf("line", queue) })) {
    if (value.id === id) return { key: String(key), state: "waiting", row: value.row, isBehind: true };
  }
  return undefined;
}

async function decided<T>(store: Pick<Store, "transaction">, work: StoreFunction<T>): Promise<T> {
  const ended = await store.transaction(work);
  if (ended.outcome === "committed") return ended.value;
  throw new AyesError(ended.why.code, ended.why.detail);
}

/**
 * Moves the jobs that an SQL database holds as hidden keys into its job table. An import writes such keys, and so did the releases up to
 * 0.11.0 if they had no job table. Each batch deletes the keys and inserts the rows in one commit, so a kill loses and repeats nothing.
 */

import { AyesError, asAyesError } from "../../../api/errors.js";
import { DEDUPLICATION_MS, LIMITS } from "../../../api/limits.js";
import type { Snapshot, SnapshotScan } from "../../../api/reads.js";
import { Rounds } from "../../../async/background-loop.js";
import { outsideScope } from "../../../async/nesting.js";
import { isRefusal, type LoopHealth, type Outages } from "../../../diagnostics/outages.js";
import { hiddenKey, hiddenParts } from "../../../encoding/hidden-keys.js";
import { draftOf } from "../job-draft.js";
import type { JobRecord, KeyAccess, MovedJobs } from "../job-store.js";
import { commit, mayPassIfSmaller, readEncoded } from "../key-requests.js";
import { type KeyTransaction, leaveGroup } from "../keys/groups.js";
import { type FinishedRow, finishedRecord, forgettingWrites } from "../keys/history.js";
import {
  dataKey,
  type FinishedState,
  groupKey,
  type IndexEntry,
  idIn,
  indexKey,
  type JobRow,
  lineKey,
  type Placed,
  type RunningRow,
  SCHEDULE,
  sentKey,
  signKey,
} from "../keys/layout.js";
import { inlineData, leasedJob, recordOf } from "../keys/rows.js";
import { applyWrites, Transitions } from "../keys/transitions.js";
import { DEFAULT_POLICY } from "../policy.js";
import { JOB_STATES } from "../validation.js";

/** A job needs up to six reads, and a transaction function can make 1,000. */
const MAX_BATCH_SIZE = 150;
const FIRST_BATCH_SIZE = 8;
const BATCH_BYTES = 2 * 2 ** 20;
/** When to check again after jobs were found, because their workers and senders may still be writing keys. */
const RECHECK_MS = 1000;

type Taken = { id: string; state: "waiting" | "running" | "failed"; row: JobRow };
/** `used` counts the keys that the batch has dealt with. `hasFollowers` says that it may have made further jobs wait. */
type Batch = { jobs: JobRecord[]; used: number; running: number; hasFollowers: boolean };

export class KeysToTable {
  readonly #keys: KeyAccess;
  readonly #health: LoopHealth;
  readonly #rounds = new Rounds(() => this.catchUp().catch(() => undefined));
  #retryAt = 0;

  constructor(keys: KeyAccess, outages: Outages) {
    this.#keys = keys;
    this.#health = outages.loop("jobs that are stored as keys cannot be moved to the job table");
  }

  async isNeeded(): Promise<boolean> {
    for await (const page of jobKeys(this.#keys)) if (page.length > 0) return true;
    return false;
  }

  /** Moves the jobs of one queue, or of all queues. A queue whose jobs the table refuses does not hold up the other queues. */
  async run(only?: string): Promise<MovedJobs> {
    const [beganAt, refusals] = [Date.now(), new Map<string, AyesError>()];
    for (let moved = 0; ;) {
      let [running, isRepeated] = [0, false];
      const count = (batch: Batch): void => {
        moved += batch.jobs.length;
        running += batch.running;
        // A process that keeps sending jobs as keys must not make this loop endless.
        isRepeated ||= batch.hasFollowers && (batch.jobs[0]?.sentAt ?? 0) <= beganAt;
      };
      for await (const page of jobKeys(this.#keys, only))
        for (const [queue, keys] of Map.groupBy(page, (key) => String(hiddenParts(key)[1])))
          await this.#move(queue, keys, count).catch((error: unknown) => {
            if (!isRefusal(asAyesError(error))) throw error;
            refusals.set(queue, asAyesError(error));
          });
      if (isRepeated) continue;
      for (const [queue, { message }] of refusals)
        throw new AyesError(
          "invalid",
          `the job table has refused jobs of queue ${queue}, which are still stored as keys: ${message}`,
        );
      return { moved, running };
    }
  }

  /** Like `run`, but it reports a refusal instead of rejecting, and goes on in the background until no job is left. */
  async catchUp(queue?: string): Promise<undefined> {
    const startedAt = performance.now();
    if (startedAt < this.#retryAt) return void this.#rounds.wake(this.#retryAt - startedAt);
    try {
      const { moved, running } = await outsideScope(() => this.run(queue));
      if (moved + running > 0) this.#rounds.wake(RECHECK_MS);
      this.#health.reset();
    } catch (error) {
      const backoffMs = this.#health.failed(error, startedAt);
      if (!isRefusal(asAyesError(error))) throw error;
      this.#retryAt = performance.now() + backoffMs;
    }
  }

  /** Is called when a poll or a commit has found jobs as keys. */
  wake(): void {
    this.#rounds.wake(0);
  }

  /** It does not wait for a batch, which may be waiting for a database that is down. */
  close(): void {
    void this.#rounds.close();
  }

  /** The size of the data is known only afterwards, so the batches start small. */
  async #move(queue: string, keys: readonly string[], onCommit: (batch: Batch) => void): Promise<void> {
    for (let [start, size] = [0, FIRST_BATCH_SIZE]; start < keys.length;) {
      try {
        const batch = await commit(this.#keys, async (t) => {
          const taken = await takeBatch(t, this.#keys, queue, keys.slice(start, start + size), size);
          if (bytesOf(taken.jobs) > 4 * BATCH_BYTES) throw new AyesError("too-large");
          for (const job of taken.jobs) draftOf(t).add({ kind: "adopt", job });
          return taken;
        });
        onCommit(batch);
        start += batch.used;
        const fitting = (BATCH_BYTES * Math.max(1, batch.jobs.length)) / bytesOf(batch.jobs);
        size = Math.ceil(Math.min(MAX_BATCH_SIZE, 4 * size, fitting));
      } catch (error) {
        if (size === 1 || !mayPassIfSmaller(error)) throw error;
        size = Math.ceil(size / 8);
      }
    }
  }
}

function bytesOf(jobs: readonly JobRecord[]): number {
  return jobs.reduce((sum, { data, result = "" }) => sum + data.length + result.length, 1);
}

/** The keys of all jobs that wait for no other job, in pages. Schedules stay keys, so their placeholders are left out. */
async function* jobKeys(keys: KeyAccess, queue?: string): AsyncGenerator<string[]> {
  let scans: SnapshotScan[] = JOB_STATES.map((state) => ({ prefix: hiddenKey(queue ? [state, queue] : [state]) }));
  while (scans.length > 0) {
    const asked = scans.map((scan) => ({ ...scan, limit: LIMITS.readKeys, values: false }));
    const { pages }: Snapshot = await keys.snapshot({ scans: asked });
    yield pages.flatMap(({ entries }) => entries.map(({ key }) => String(key))).filter(isJobKey);
    scans = pages.flatMap(({ next }) => next ?? []);
  }
}

function isJobKey(key: string): boolean {
  const [state, , range] = hiddenParts(key);
  return state !== "waiting" || (range !== "schedule" && idIn(key) !== SCHEDULE);
}

/** Deletes the jobs at the first of these keys with the jobs behind them in their groups, about `limit` in all. */
async function takeBatch(
  t: KeyTransaction,
  access: KeyAccess,
  queue: string,
  keys: readonly string[],
  limit: number,
): Promise<Batch> {
  const [batch, taken]: [Batch, Taken[]] = [{ jobs: [], used: 0, running: 0, hasFollowers: false }, []];
  for (const { key, value, version = "" } of await t.read(keys)) {
    if (taken.length + batch.jobs.length >= limit) break;
    batch.used += 1;
    if (value === undefined) continue;
    const [state, id, row] = [hiddenParts(String(key))[0] as JobRecord["state"], idIn(key), value as RunningRow];
    if (state === "done" || state === "cancelled")
      batch.jobs.push(...(await takeFinished(t, queue, state, id, value as FinishedRow)));
    else if (await isHeld(t, state, row)) batch.running += 1;
    else if (row.isCancelled || row.isReplaced) {
      const [transitions, job] = [new Transitions(t, access), leasedJob(queue, id, row, version)];
      await transitions.finish({ kind: "released", job, delayMs: 0, keepMs: DEFAULT_POLICY.keepMs });
      transitions.end();
      batch.hasFollowers = true;
    } else {
      t.del(key);
      taken.push({ id, state, row }, ...(await takeFollowers(t, queue, row, limit - taken.length - 1)));
      batch.hasFollowers ||= row.group !== undefined;
    }
  }
  return { ...batch, jobs: await withDeduplication(t, queue, [...batch.jobs, ...(await recordsOf(t, queue, taken))]) };
}

/** A job stays with its worker for as long as that worker renews the lease. */
async function isHeld(t: KeyTransaction, state: string, { program, timer }: RunningRow): Promise<boolean> {
  return state === "running" && (await t.get(signKey(program ?? timer ?? ""))).value !== undefined;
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

/** Deletes the data and the index entries of unfinished jobs. */
async function recordsOf(t: KeyTransaction, queue: string, taken: readonly Taken[]): Promise<JobRecord[]> {
  const apart = taken.filter(({ row }) => row.data === undefined);
  const data = await readEncoded(
    t,
    apart.map(({ id }) => dataKey(queue, id)),
  );
  return taken.map((job) => {
    const { id, row, state } = job;
    const index = apart.indexOf(job);
    if (index >= 0) t.del(dataKey(queue, id));
    if (row.isIndexed) t.del(indexKey(queue, id));
    return recordOf({ queue, id, row }, state, inlineData(row) ?? data[index] ?? "null");
  });
}

/** A record whose large parts are missing is left to expire. The index entry stays if it belongs to a newer job with the same id. */
async function takeFinished(
  t: KeyTransaction,
  queue: string,
  state: FinishedState,
  serial: string,
  finished: FinishedRow,
): Promise<JobRecord[]> {
  const [found, index] = [{ state, serial, finished }, indexKey(queue, finished.id)];
  const record = await finishedRecord(t, queue, found);
  if (!record) return [];
  const { value: entry } = await t.get<IndexEntry>(index);
  // The entry is missing if a newer job with this id has moved already, or if this job needs none because its serial is its id.
  const isSuperseded = entry === undefined ? serial !== finished.id : !("serial" in entry && entry.serial === serial);
  applyWrites(
    t,
    forgettingWrites(queue, found).filter(({ key }) => !isSuperseded || key !== index),
  );
  return [{ ...record, isSuperseded }];
}

/** The keys by which ids deduplicate stay until they expire, because a process that still stores jobs as keys reads only those. */
async function withDeduplication(t: KeyTransaction, queue: string, jobs: readonly JobRecord[]): Promise<JobRecord[]> {
  const sent = await t.read(jobs.map(({ id }) => sentKey(queue, id)));
  return jobs.map((job, index) => {
    const sentAt = sent[index]?.value;
    return typeof sentAt === "number" ? { ...job, deduplicatesUntil: sentAt + DEDUPLICATION_MS } : job;
  });
}

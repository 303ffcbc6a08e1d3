/** Combines what the key store and the table store say about their jobs. */

import type { JobCounts, JobState } from "../../api/jobs.js";
import { compact } from "../../support/defined-properties.js";
import type { JobPage, JobReader, JobRecord, Located, QueueStats, QueueStatus } from "../job-store.js";
import type { KeyJobStore } from "../keys/key-job-store.js";
import { sortedByQueue } from "../queue-status.js";
import type { JobScan, SummaryPage } from "../selection/summary.js";
import type { JobDatabase } from "../tables/job-database.js";

/** Jobs only ever move from keys to the table, so a call that reads the keys first cannot miss a job. */
export class MergedReader implements JobReader {
  readonly #database: JobDatabase;
  readonly #keyStore: KeyJobStore;
  readonly #keys: JobReader;
  readonly #table: JobReader;

  constructor(database: JobDatabase, keyStore: KeyJobStore, table: JobReader) {
    this.#database = database;
    this.#keyStore = keyStore;
    this.#keys = keyStore.reader;
    this.#table = table;
  }

  get(queue: string, ids: readonly string[]): Promise<(JobRecord | undefined)[]> {
    return this.#find(ids, (store, some) => store.get(queue, some));
  }

  async locate(queue: string, ids: readonly string[]): Promise<Located[]> {
    const found = await this.#find(ids, async (store, some) =>
      (await store.locate(queue, some)).map((located) => ((located.newest ?? located.lease) ? located : undefined)),
    );
    return found.map((located) => located ?? {});
  }

  /** Most jobs are in the table, so it is read first, and again for a job that may have been adopted meanwhile. */
  async #find<T>(
    ids: readonly string[],
    read: (store: JobReader, ids: readonly string[]) => Promise<(T | undefined)[]>,
  ): Promise<(T | undefined)[]> {
    const found = new Map<string, T | undefined>();
    for (const store of [this.#table, this.#keys, this.#table]) {
      const missing = ids.filter((id) => !found.get(id));
      if (missing.length === 0 || (store === this.#keys && !this.#hasKeyTables)) break;
      for (const [index, job] of (await read(store, missing)).entries()) found.set(missing[index] ?? "", job);
    }
    return ids.map((id) => found.get(id));
  }

  async list(queue: string, state: JobState, page: JobPage): Promise<JobRecord[]> {
    const all = { ...page, limit: page.offset + page.limit, offset: 0 };
    const inKeys = (await this.hasKeysOf(queue)) ? await this.#keys.list(queue, state, all) : [];
    if (inKeys.length === 0) return this.#table.list(queue, state, page);
    return joinLists(state, inKeys, await this.#table.list(queue, state, all)).slice(page.offset, all.limit);
  }

  async *scan(queue: string, state: JobState, scan: JobScan): AsyncGenerator<SummaryPage> {
    if (await this.hasKeysOf(queue)) yield* this.#keys.scan(queue, state, scan);
    yield* this.#table.scan(queue, state, scan);
  }

  async queuesWith(id: string): Promise<string[]> {
    await this.#database.findExisting();
    const inKeys = this.#hasKeyTables ? await this.#keys.queuesWith(id) : [];
    return [...new Set([...inKeys, ...(await this.#table.queuesWith(id))])];
  }

  async blockers(queue: string, groups: readonly string[]): Promise<Map<string, string>> {
    const inKeys = (await this.hasKeysOf(queue)) ? await this.#keys.blockers(queue, groups) : [];
    return new Map([...(await this.#table.blockers(queue, groups)), ...inKeys]);
  }

  async expiredLeases(): Promise<Map<string, number>> {
    const counts = await this.#table.expiredLeases();
    const inKeys = this.#hasKeyTables ? await this.#keys.expiredLeases() : [];
    for (const [queue, count] of inKeys) counts.set(queue, count + (counts.get(queue) ?? 0));
    return counts;
  }

  async counts(queue: string): Promise<JobCounts> {
    const inKeys = (await this.hasKeysOf(queue)) && (await this.#keys.counts(queue));
    const inTable = await this.#table.counts(queue);
    return inKeys ? sumOfCounts(inKeys, inTable) : inTable;
  }

  async queues(): Promise<QueueStatus[]> {
    await this.#database.findExisting();
    return sumOfQueues(this.#hasKeyTables ? await this.#keys.queues() : [], await this.#table.queues());
  }

  async stats(): Promise<QueueStats[]> {
    await this.#database.findExisting();
    return sumOfStats(this.#hasKeyTables ? await this.#keys.stats() : [], await this.#table.stats());
  }

  /** Is current after `findExisting`. Reading a key would create the tables for keys. */
  get #hasKeyTables(): boolean {
    return this.#database.expected.hasKeyTables;
  }

  async hasKeysOf(queue: string): Promise<boolean> {
    if (!this.#database.isRefused) await this.#database.findExisting();
    return this.#hasKeyTables && this.#keyStore.mayHaveJobs(queue);
  }
}

function sumOfCounts(inKeys: JobCounts, inTable: JobCounts): JobCounts {
  const sum = { ...inTable };
  for (const name of Object.keys(sum) as (keyof JobCounts)[]) sum[name] += inKeys[name];
  return sum;
}

function sumOfQueues(inKeys: readonly QueueStatus[], inTable: readonly QueueStatus[]): QueueStatus[] {
  return merged(inKeys, inTable, sumOfStatus);
}

/** The medians are those of the table, if it has any. */
function sumOfStats(inKeys: readonly QueueStats[], inTable: readonly QueueStats[]): QueueStats[] {
  return merged(inKeys, inTable, (one, other) => ({
    ...compact({ blocked: sumOfBlocked(one.blocked, other.blocked) }),
    ...sumOfStatus(one, other),
    ready: one.ready + other.ready,
    delayed: one.delayed + other.delayed,
    retrying: one.retrying + other.retrying,
    recent: { ...one.recent, ...other.recent, donePerMinute: one.recent.donePerMinute + other.recent.donePerMinute },
  }));
}

function sumOfBlocked(one: QueueStats["blocked"], other: QueueStats["blocked"]): QueueStats["blocked"] {
  if (!one || !other) return one ?? other;
  return {
    count: one.count + other.count,
    groups: one.groups + other.groups,
    oldestMs: Math.max(one.oldestMs, other.oldestMs),
    by: one.by,
  };
}

function sumOfStatus(one: QueueStatus, other: QueueStatus): QueueStatus {
  return {
    queue: one.queue,
    waiting: one.waiting + other.waiting,
    running: one.running + other.running,
    failed: one.failed + other.failed,
    oldestMs: Math.max(one.oldestMs, other.oldestMs),
  };
}

function merged<Status extends QueueStatus>(
  inKeys: readonly Status[],
  inTable: readonly Status[],
  sum: (inKeys: Status, inTable: Status) => Status,
): Status[] {
  const byName = new Map(inTable.map((status) => [status.queue, status]));
  for (const status of inKeys) {
    const other = byName.get(status.queue);
    byName.set(status.queue, other ? sum(status, other) : status);
  }
  return sortedByQueue(byName.values());
}

/** The jobs in keys are the older ones. A job that was adopted between the two reads appears once. */
function joinLists(state: JobState, inKeys: readonly JobRecord[], inTable: readonly JobRecord[]): JobRecord[] {
  const all = state === "done" || state === "cancelled" ? [...inTable, ...inKeys] : [...inKeys, ...inTable];
  return [...new Map(all.map((job) => [`${job.sentAt} ${job.finishedAt} ${job.id}`, job])).values()];
}

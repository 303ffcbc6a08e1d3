/**
 * The job store of `join()`. New jobs go into the job table, or into hidden keys if this role cannot have that table. Jobs only ever move
 * from keys to the table, so a call that visits the keys first cannot miss a job.
 */

import type { FunctionResult } from "../api/transactions.js";
import { Rounds } from "../async/background-loop.js";
import { currentScope } from "../async/nesting.js";
import type { Outages } from "../diagnostics/outages.js";
import type { Fingerprint } from "../participants/database/jobs/job-tables.js";
import { withTransaction } from "./commits/origin.js";
import type {
  ClaimedJob,
  Ending,
  Expired,
  JobChange,
  JobStore,
  JobTransaction,
  KeyAccess,
  LeaseState,
  NewJob,
  QueueListener,
  Withdrawal,
} from "./job-store.js";
import { type Adopted, type JobClaimer, type JobLeases, type JobWriter, needsLease } from "./job-store.js";
import { BATCH_SIZE, chunksOf, commit, readAll } from "./key-requests.js";
import { KeyJobStore } from "./keys/key-job-store.js";
import { generatedAt, sentKey } from "./keys/layout.js";
import { isKeyJob } from "./keys/rows.js";
import type { BulkChange } from "./selection/summary.js";
import type { JobCommits } from "./tables/commits.js";
import type { JobDatabase } from "./tables/job-database.js";
import { TableJobStore } from "./tables/table-job-store.js";
import { Adoption } from "./upgrade/adoption.js";
import { MergedReader } from "./upgrade/merging.js";
import { Subscribers } from "./upgrade/subscribers.js";

/** How often a process without the job table checks whether `ayes migrate` has created it. */
const RECHECK_MS = 5000;

export class SqlJobStore implements JobStore, JobWriter, JobLeases {
  readonly writer: JobWriter = this;
  readonly leases: JobLeases = this;
  readonly reader: MergedReader;
  readonly usesTables = true;
  readonly #database: JobDatabase;
  readonly #table: TableJobStore;
  readonly #keys: KeyJobStore;
  readonly #access: KeyAccess;
  readonly #adoption: Adoption;
  readonly #subscribers = new Subscribers();
  readonly #rechecks = new Rounds(() => this.#recheck());
  /** The subscribed queues for which no key job has been reported since their leases were last checked. */
  readonly #withoutKeyLeases = new Set<string>();
  #isClosed = false;

  constructor(commits: JobCommits, keys: KeyAccess, outages: Outages) {
    this.#database = commits.database;
    this.#access = keys;
    this.#table = new TableJobStore(commits, keys, outages);
    this.#keys = new KeyJobStore(keys, outages);
    this.reader = new MergedReader(this.#database, this.#keys, this.#table.reader);
    this.#adoption = new Adoption(keys, outages);
    this.#table.onKeyJobs((queue) => {
      this.#noteKeyJobs(queue);
      for (const listener of this.#subscribers.listenersOf(queue)) {
        listener.ready();
        listener.leases();
      }
    });
  }

  /** While it is unknown whether there can be a table, the changes go to it. The commit finds out, and is retried if there is none. */
  write(t: JobTransaction, changes: readonly JobChange[]): Promise<void> | undefined {
    if (this.#known() === this.#keys) return this.#keys.write(t, changes);
    if (changes.some((change) => this.#mayConcernKeys(change))) return this.#writeBoth(t, changes);
    return this.#table.write(t, changes);
  }

  #mayConcernKeys(change: JobChange): boolean {
    if (needsLease(change)) return isKeyJob(change.job);
    if (change.kind === "unreplaced") return change.isInKeys;
    const mayHaveKeyIds = (): boolean => !this.#database.home || this.#database.hasKeyIds;
    if (change.kind === "withdraw") return mayHaveKeyIds();
    if (change.kind !== "send") return change.kind !== "adopt";
    return change.job.replace && (mayHaveKeyIds() || generatedAt(change.job.id) !== undefined);
  }

  /** A change by id goes to both places, and a replacement to where its job is. A queue without key jobs costs one read. */
  async #writeBoth(t: JobTransaction, changes: readonly JobChange[]): Promise<void> {
    const queues = new Map<string, boolean>();
    const inKeys = new Set<JobChange>();
    for (const change of changes.filter((one) => this.#mayConcernKeys(one))) {
      const { queue } = "job" in change ? change.job : change;
      if (!needsLease(change) && !queues.has(queue)) queues.set(queue, await this.#keys.hasUnfinished(t, queue));
      const isThere = needsLease(change) || queues.get(queue);
      if (isThere && (await this.#belongsToKeys(t, change))) inKeys.add(change);
    }
    await this.#keys.write(t, [...inKeys]);
    this.#table.write(
      t,
      changes.filter((change) => !("job" in change || "ids" in change) || !inKeys.has(change)),
    );
  }

  async #belongsToKeys(t: JobTransaction, change: JobChange): Promise<boolean> {
    if (change.kind === "withdraw") return this.#keys.mayWithdraw(t, change);
    return change.kind !== "send" || this.#keys.isUnfinished(t, change.job);
  }

  async mayWithdraw(t: JobTransaction, withdrawal: Withdrawal): Promise<boolean> {
    if (this.#known() === this.#keys) return this.#keys.mayWithdraw(t, withdrawal);
    // The table comes first because it usually has the jobs. It also comes last, because they may have moved there meanwhile.
    for (const store of [this.#table, this.#keys, this.#table]) if (await store.mayWithdraw(t, withdrawal)) return true;
    return false;
  }

  withdrawIn(...given: Parameters<JobWriter["withdrawIn"]>): Promise<void> | undefined {
    noteInserted(given[2]);
    return this.#table.withdrawIn(...given);
  }

  send(job: NewJob): Promise<FunctionResult<void>> {
    return (this.#known() ?? this.#table).writer.send(job);
  }

  sendIn(...given: Parameters<JobWriter["sendIn"]>): Promise<void> | undefined {
    noteInserted(given[1]);
    return this.#table.sendIn(...given);
  }

  announce(queue: string): void {
    this.#table.announce(queue);
  }

  get pollFailure(): JobStore["pollFailure"] {
    return this.#table.pollFailure;
  }

  get claimer(): JobClaimer {
    return (this.#known() ?? this.#table).claimer;
  }

  async adopt(queue: string): Promise<Adopted> {
    if ((this.#known() ?? (await this.#choose())) === this.#keys) return "all";
    // Without a subscription, no poll reports key jobs.
    const isPolled = this.#subscribers.has(queue);
    if (!isPolled) this.#adoption.note(queue);
    while (this.#adoption.isNeeded(queue)) {
      if (await this.#adoption.step(queue)) break;
      // A worker gets the chance to close, or to serve its other queues.
      if (isPolled) return "too-few";
    }
    return this.#adoption.isNeeded(queue) ? "some" : "all";
  }

  finish(endings: readonly Ending[]): Promise<boolean[]> {
    return this.#byStore(
      endings,
      ({ job }) => job,
      async (store, some) => {
        const results = await store.writer.finish(some);
        if (store === this.#keys) for (const { job } of some) this.#adoption.note(job.queue);
        return results;
      },
    );
  }

  renew(jobs: readonly ClaimedJob[]): Promise<LeaseState[]> {
    return this.#byStore(
      jobs,
      (job) => job,
      (store, some) => store.leases.renew(some),
    );
  }

  /** Passes each item to the store of its job, and returns the results in the order of the items. */
  async #byStore<Item, Result>(
    items: readonly Item[],
    jobOf: (item: Item) => ClaimedJob,
    call: (store: JobStore, items: readonly Item[]) => Promise<Result[]>,
  ): Promise<Result[]> {
    const isInKeys = (item: Item): boolean => isKeyJob(jobOf(item));
    if (!items.some(isInKeys)) return call(this.#table, items);
    const others = items.filter((item) => !isInKeys(item));
    const [inKeys, inTable] = await Promise.all([
      call(this.#keys, items.filter(isInKeys)),
      others.length > 0 ? call(this.#table, others) : [],
    ]);
    return items.map((item) => (isInKeys(item) ? inKeys : inTable).shift() as Result);
  }

  async expired(queue: string, isHeld: (job: ClaimedJob) => boolean): Promise<Expired> {
    const store = this.#known() ?? (await this.#choose());
    if (store === this.#keys || this.#withoutKeyLeases.has(queue)) return store.leases.expired(queue, isHeld);
    if (this.#subscribers.has(queue)) this.#withoutKeyLeases.add(queue);
    const inKeys = await this.#keys.expired(queue, isHeld);
    const inTable = await store.leases.expired(queue, isHeld);
    return {
      jobs: [...inKeys.jobs, ...inTable.jobs],
      nextMs: this.#subscribers.has(queue) ? inTable.nextMs : Math.min(inKeys.nextMs, inTable.nextMs),
    };
  }

  async leased(queue: string, id: string, lease: string): Promise<ClaimedJob | undefined> {
    const inTable = (await this.#database.findExisting()) && (await this.#table.leases.leased(queue, id, lease));
    return inTable ?? (this.#database.expected.hasKeyTables ? this.#keys.leased(queue, id, lease) : undefined);
  }

  subscribe(queue: string, listener: QueueListener): () => void {
    if (!this.#subscribers.has(queue)) this.#noteKeyJobs(queue);
    if (!this.#known()) this.#rechecks.wake(0);
    const unsubscribe = this.#subscribers.add(queue, listener);
    return () => {
      unsubscribe();
      if (!this.#subscribers.has(queue)) this.#withoutKeyLeases.delete(queue);
    };
  }

  async forget(queue: string, id: string): Promise<boolean> {
    const inKeys = (await this.reader.hasKeysOf(queue)) && (await this.#keys.forget(queue, id));
    const inTable = await this.#table.forget(queue, id);
    if (!inKeys) await this.#freeKeyIds(queue, [id]);
    return inTable || inKeys;
  }

  /** A job that was adopted from keys has left the key by which its id deduplicates. */
  async #freeKeyIds(queue: string, ids: readonly string[]): Promise<void> {
    if (!this.#database.home || !this.#database.hasKeyIds) return;
    const stored = await readAll(
      this.#access,
      ids.map((id) => sentKey(queue, id)),
    );
    const held = ids.filter((_, index) => stored[index]?.value !== undefined);
    const jobs = await this.#table.reader.locate(queue, held);
    // The clean-up may have deleted the row of a cancelled job already, but keeps that of a done job.
    const freed = held
      .filter((_, index) => (jobs[index]?.newest?.state ?? "cancelled") === "cancelled")
      .map((id) => sentKey(queue, id));
    for (const some of chunksOf(freed, BATCH_SIZE)) await commit(this.#access, (t) => some.map((key) => t.del(key)));
  }

  async retry(queue: string, id: string): Promise<number> {
    const inKeys = (await this.reader.hasKeysOf(queue)) ? await this.#keys.retry(queue, id) : 0;
    if (inKeys > 0) this.#adoption.note(queue);
    return inKeys + (await this.#table.retry(queue, id));
  }

  /** The jobs come from one page of a scan, so they are in the same store. */
  async changeMany(change: BulkChange): Promise<number> {
    const { action, queue, jobs } = change;
    const isInTable = typeof jobs[0]?.locator === "number";
    const count = await (isInTable ? this.#table : this.#keys).changeMany(change);
    if (!isInTable) this.#adoption.note(queue);
    else if (action === "remove")
      await this.#freeKeyIds(
        queue,
        jobs.map(({ id }) => id),
      );
    return count;
  }

  requireChangeable(queue: string, id: string): Promise<void> {
    return this.#table.requireChangeable(queue, id);
  }

  fingerprint(): Promise<Fingerprint> {
    return this.#database.withKeyTables(({ adapter, place }) => adapter.jobs.fingerprint(place));
  }

  flush(): Promise<boolean> {
    return this.#database.withKeyTables(async ({ adapter, place }) => adapter.jobs.flush?.(place) ?? false);
  }

  prepare(): void {
    if (!this.#known()) this.#table.prepare();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#subscribers.moveTo(undefined);
    // A check that is in progress may be waiting for a database that is down, and changes nothing any more.
    void this.#rechecks.close();
    await Promise.all([this.#keys.close(), this.#table.close()]);
  }

  /** The store for new jobs, or undefined before that is known. */
  #known(): JobStore | undefined {
    const { home, isRefused } = this.#database;
    const store = home ? this.#table : isRefused ? this.#keys : undefined;
    if (store === this.#keys) this.#rechecks.wake(RECHECK_MS);
    if (!this.#isClosed) this.#subscribers.moveTo(store);
    return store;
  }

  async #choose(): Promise<JobStore> {
    await this.#database.open().catch((error: unknown) => {
      if (!this.#database.isRefused) throw error;
    });
    return this.#known() ?? this.#table;
  }

  /** A worker's own requests report a database that is unavailable. */
  async #recheck(): Promise<number | undefined> {
    const database = this.#database;
    await (database.isRefused ? database.findExisting() : database.open()).catch(() => undefined);
    if (database.home) this.#known();
    return database.home || this.#subscribers.isEmpty || !this.#known() ? undefined : RECHECK_MS;
  }

  #noteKeyJobs(queue: string): void {
    this.#adoption.note(queue);
    this.#withoutKeyLeases.delete(queue);
  }
}

/** Within a transaction function, the application's transaction can be the handle of `t.join`. */
function noteInserted(jobs: readonly NewJob[]): void {
  const scope = currentScope();
  if (scope && jobs.length > 0) scope.hasInsertedJobs = true;
  for (const job of jobs) job.traceparent = withTransaction(job.traceparent, scope?.txn);
}

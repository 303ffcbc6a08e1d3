/** Implements `JobStore` on the tables of `addons/databases/jobs/layout.ts`, in the database that holds the keys. */

import { AyesError } from "../../../api/errors.js";
import type { FunctionResult } from "../../../api/transactions.js";
import { currentScope } from "../../../async/nesting.js";
import type { Outages } from "../../../diagnostics/outages.js";
import type { Fingerprint } from "../../databases/jobs/job-tables.js";
import { runScript } from "../../databases/jobs/script.js";
import { withTransaction } from "../commits/origin.js";
import { needsNotice } from "../failure-notices.js";
import type { Ending, JobChange, JobStore, JobTransaction, KeyAccess, NewJob, QueueListener } from "../job-store.js";
import { type JobReader, type JobWriter, type MovedJobs, needsLease, type Withdrawal } from "../job-store.js";
import { BATCH_SIZE, chunksOf, commit, readAll } from "../key-requests.js";
import { sentKey } from "../keys/layout.js";
import { KeysToTable } from "../migrations/keys-to-table.js";
import type { BulkChange } from "../selection/summary.js";
import { TableClaimer } from "./claims.js";
import { Cleanup } from "./cleanup.js";
import { handingBack, mayUnblock } from "./endings.js";
import { Finisher } from "./finisher.js";
import type { CommitListener, JobDatabase } from "./job-database.js";
import { TableLeases } from "./leases.js";
import { changingMany, forgetting, retryingOne } from "./operations.js";
import { TableReader } from "./reading/table-reader.js";
import { Reserve } from "./reserve.js";
import { ApplicationSends } from "./sending/application-sends.js";
import { SendBatches } from "./sending/send-batches.js";
import { Subscriptions } from "./wake-ups/subscriptions.js";
import { isApproved, untouchedIn } from "./withdrawals.js";

export class TableJobStore implements JobStore, JobWriter {
  readonly writer: JobWriter = this;
  readonly claimer: TableClaimer;
  readonly leases: TableLeases;
  readonly reader: JobReader;
  readonly usesTables = true;
  /** Finds or creates the tables. */
  readonly database: JobDatabase;
  readonly #keys: KeyAccess;
  readonly #migration: KeysToTable;
  readonly #batches: SendBatches;
  readonly #applicationSends: ApplicationSends;
  readonly #finisher: Finisher;
  readonly #reserve: Reserve;
  readonly #cleanup: Cleanup;
  readonly #subscriptions: Subscriptions;
  /** For each subscribed queue: whether a claim has checked for jobs as keys, so that the poll finds all later ones. */
  readonly #isPolled = new Map<string, boolean>();
  readonly #listener: CommitListener = (changes) => this.#onCommit(changes);

  constructor(database: JobDatabase, keys: KeyAccess, outages: Outages) {
    const reserve = new Reserve(database);
    const leases = new TableLeases(database, reserve, (endings) => this.finish(endings), outages);
    const cleanup = new Cleanup(database, outages.loop("finished jobs cannot be deleted"));
    const migration = new KeysToTable(keys, outages);
    database.migration = migration;
    this.#migration = migration;
    this.#keys = keys;
    this.database = database;
    this.reader = new TableReader(database, keys);
    this.#batches = new SendBatches(keys);
    this.#finisher = new Finisher(database);
    this.#reserve = reserve;
    this.leases = leases;
    this.#cleanup = cleanup;
    this.#subscriptions = new Subscriptions({ database, reserve, leases, cleanup, migration, outages });
    this.#applicationSends = new ApplicationSends(database, this.#subscriptions.notifications);
    this.claimer = new TableClaimer({
      database,
      reserve,
      leases,
      finisher: this.#finisher,
      subscriptions: this.#subscriptions,
    });
    database.commitListeners.add(this.#listener);
  }

  start(): Promise<void> {
    return this.database.start();
  }

  async migrate(): Promise<MovedJobs> {
    if (!(await this.#migration.isNeeded())) return { moved: 0, running: 0 };
    await this.database.open();
    return this.#migration.run();
  }

  adopt(queue: string): Promise<void> | undefined {
    if (this.#isPolled.get(queue)) return undefined;
    return this.database.open().then(async () => {
      await this.#migration.catchUp(queue);
      if (this.#isPolled.has(queue)) this.#isPolled.set(queue, true);
    });
  }

  write(t: JobTransaction, changes: readonly JobChange[]): undefined {
    t.commitAsRows(changes);
  }

  send(job: NewJob): Promise<FunctionResult<void>> {
    return this.#batches.send(job);
  }

  sendIn(...given: Parameters<JobWriter["sendIn"]>): Promise<void> | undefined {
    noteInserted(given[1]);
    this.database.requireOpen();
    return this.#applicationSends.send(...given);
  }

  withdrawIn(...given: Parameters<JobWriter["withdrawIn"]>): Promise<void> | undefined {
    noteInserted(given[2]);
    this.database.requireOpen();
    return this.#applicationSends.withdraw(...given);
  }

  async mayWithdraw(t: JobTransaction, withdrawal: Withdrawal): Promise<boolean> {
    const home = await this.database.findExisting();
    if (!home) return false;
    const query = untouchedIn(home.sql, withdrawal);
    const branch = t.branchIn?.(home.member.name);
    const rows = await (branch ? branch.ask([query]) : this.database.read(() => query));
    return isApproved(withdrawal, rows);
  }

  async finish(endings: readonly Ending[]): Promise<boolean[]> {
    const results = await (endings.some(isClosing) ? this.#finishClosing(endings) : this.#finisher.finish(endings));
    for (const { job } of endings) this.#reserve.delete(job);
    for (const { onFailure } of endings.filter(needsNotice)) this.announce(onFailure);
    for (const [queue, some] of Map.groupBy(endings, ({ job }) => job.queue)) {
      this.#noteEnded(
        queue,
        some.some(({ kind, job }) => kind !== "done" || mayUnblock(job)),
      );
    }
    return results;
  }

  /** Handlers that ignore their signal can hold the whole pool until the process exits. */
  async #finishClosing(endings: readonly Ending[]): Promise<boolean[]> {
    const { ask } = this.#reserve;
    const closing = endings.filter(isClosing);
    const written = ask && (await this.database.use(async ({ sql }) => runScript(handingBack(sql, closing), ask)));
    const others = await this.#finisher.finish(endings.filter((ending) => !written?.has(ending)));
    return endings.map((ending) => written?.has(ending) || others.shift() === true);
  }

  announce(queue: string): void {
    this.#subscriptions.notifications.announce("ready", queue);
  }

  get pollFailure(): AyesError | undefined {
    return this.#subscriptions.failure;
  }

  subscribe(queue: string, listener: QueueListener): () => void {
    const unsubscribe = this.#subscriptions.add(queue, listener);
    this.#isPolled.set(queue, false);
    return () => {
      unsubscribe();
      if (!this.#subscriptions.has(queue)) this.#isPolled.delete(queue);
    };
  }

  async forget(queue: string, id: string): Promise<boolean> {
    const hasChanged =
      (await this.#mayChange(queue, id)) && (await this.database.transaction((sql) => forgetting(sql, queue, id)));
    if (hasChanged) this.#cleanup.request(queue);
    await this.#freeKeyIds(queue, [id]);
    return hasChanged;
  }

  /** A job that was migrated from keys has left the key by which its id deduplicates. */
  async #freeKeyIds(queue: string, ids: readonly string[]): Promise<void> {
    if (!this.database.home || !this.database.hasKeyIds) return;
    const stored = await readAll(
      this.#keys,
      ids.map((id) => sentKey(queue, id)),
    );
    const held = ids.filter((_, index) => stored[index]?.value !== undefined);
    // A newer job can hold the id.
    const jobs = await this.reader.get(queue, held);
    const freed = held
      .filter((_, index) => (jobs[index]?.state ?? "cancelled") === "cancelled")
      .map((id) => sentKey(queue, id));
    for (const some of chunksOf(freed, BATCH_SIZE)) await commit(this.#keys, (t) => some.map((key) => t.del(key)));
  }

  async retry(queue: string, id: string): Promise<number> {
    if (!(await this.#mayChange(queue, id))) return 0;
    const count = await this.database.transaction((sql) => retryingOne(sql, queue, id));
    if (count > 0) this.#subscriptions.notifications.announce("ready", queue);
    return count;
  }

  async changeMany(change: BulkChange): Promise<number> {
    const { queue, jobs } = change;
    if (!jobs[0] || !(await this.#mayChange(queue, jobs[0].id))) return 0;
    const ids = await this.database.transaction((sql) => changingMany(sql, change));
    if (ids.length > 0) this.#noteEnded(queue, true);
    change.onChanged?.(ids);
    if (change.action === "remove") await this.#freeKeyIds(queue, ids);
    return ids.length;
  }

  async requireChangeable(queue: string, id: string): Promise<void> {
    await this.#mayChange(queue, id);
  }

  fingerprint(): Promise<Fingerprint> {
    return this.database.use(({ adapter, place }) => adapter.jobs.fingerprint(place));
  }

  flush(): Promise<boolean> {
    return this.database.use(async ({ adapter, place }) => adapter.jobs.flush?.(place) ?? false);
  }

  prepare(): void {
    // The first use reports a failure.
    this.database.open().catch(() => undefined);
  }

  async close(): Promise<void> {
    this.database.commitListeners.delete(this.#listener);
    this.#migration.close();
    await Promise.all([this.#subscriptions.close(), this.#cleanup.close(), this.leases.lost.close()]);
    this.#reserve.close();
  }

  /** Resolves with false if there is nothing to change. A role that may only read must not be told that an existing job is missing. */
  async #mayChange(queue: string, id: string): Promise<boolean> {
    if (await this.database.findExisting()) return true;
    if (!(await this.reader.get(queue, [id]))[0]) return false;
    throw new AyesError(
      "invalid",
      "permission denied: this role may only read the table ayes_jobs. Nothing was changed",
      {
        next: "use a role that may write the tables of Ayes",
      },
    );
  }

  #onCommit(changes: readonly JobChange[]): void {
    const ready = new Set<string>();
    for (const change of changes.filter((one) => one.kind !== "unreplaced" && one.kind !== "withdraw")) {
      if (change.kind === "cancel") this.#noteCancelled(change.queue);
      else if (!needsLease(change)) ready.add(change.kind === "wake" ? change.queue : change.job.queue);
      else if (change.kind !== "hold") {
        this.#reserve.delete(change.job);
        if (needsNotice(change)) ready.add(change.onFailure);
        this.#noteEnded(change.job.queue, change.kind !== "done" || mayUnblock(change.job));
      }
    }
    const { notifications } = this.#subscriptions;
    notifications.noteSends(changes.filter(({ kind }) => kind === "send").length);
    for (const queue of ready) notifications.announce("ready", queue);
  }

  /** The cancelled job may have blocked its group. */
  #noteCancelled(queue: string): void {
    this.#subscriptions.notifications.announce("cancelled", queue);
    this.#noteEnded(queue, true);
  }

  /** `mayBeReady` says that a job has become ready, or has a new due time. */
  #noteEnded(queue: string, mayBeReady: boolean): void {
    if (mayBeReady || this.claimer.limited.has(queue)) this.#subscriptions.notifications.announce("ready", queue);
    this.#cleanup.request(queue);
  }
}

function isClosing(ending: Ending): ending is Ending & { kind: "released" } {
  return ending.kind === "released" && ending.isClosing === true;
}

/** Within a transaction function, the application's transaction can be the handle of `t.join`. */
function noteInserted(jobs: readonly NewJob[]): void {
  const scope = currentScope();
  if (scope && jobs.length > 0) scope.hasInsertedJobs = true;
  for (const job of jobs) job.traceparent = withTransaction(job.traceparent, scope?.txn);
}

/** Implements `JobStore` on the tables of `participants/database/jobs/layout.ts`, in the database that holds the keys. */

import { randomInt } from "node:crypto";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { FunctionResult } from "../../api/transactions.js";
import { isRefusal, type Outages } from "../../diagnostics/outages.js";
import { runScript } from "../../participants/database/jobs/script.js";
import { groupBy } from "../../participants/database/jobs/sql.js";
import type {
  Claim,
  ClaimedJob,
  ClaimRequest,
  Ending,
  Expired,
  JobChange,
  JobStore,
  JobTransaction,
  KeyAccess,
  LeaseState,
  NewJob,
  QueueListener,
} from "../job-store.js";
import { type JobClaimer, type JobLeases, type JobReader, type JobWriter, needsLease } from "../job-store.js";
import { LostClaims } from "../lost-claims.js";
import { type Claimed, type LeaseRequest, mayUnblock } from "./claims.js";
import { Cleanup } from "./cleanup.js";
import type { CommitListener, JobCommits } from "./commits.js";
import { handingBack, leaseOf } from "./endings.js";
import { Exchange } from "./exchange.js";
import type { JobDatabase } from "./job-database.js";
import { TableLeases } from "./leases.js";
import { removing, retryingBatch, retryingOne } from "./operations.js";
import { TableReader } from "./reading/table-reader.js";
import { Reserve } from "./reserve.js";
import { ApplicationSends } from "./sending/application-sends.js";
import { SendBatches } from "./sending/send-batches.js";
import { Subscriptions } from "./wake-ups/subscriptions.js";

export class TableJobStore implements JobStore, JobWriter, JobClaimer, JobLeases {
  readonly writer: JobWriter = this;
  readonly claimer: JobClaimer = this;
  readonly leases: JobLeases = this;
  readonly reader: JobReader;
  readonly usesTables = true;
  /** Finds or creates the tables. */
  readonly database: JobDatabase;
  readonly #commits: JobCommits;
  readonly #batches: SendBatches;
  readonly #applicationSends: ApplicationSends;
  readonly #exchange: Exchange;
  readonly #reserve: Reserve;
  readonly #leases: TableLeases;
  readonly #lost: LostClaims;
  readonly #cleanup: Cleanup;
  readonly #subscriptions: Subscriptions;
  /** The queues whose last claim here had a `globalConcurrency`. Other processes may be waiting for a lease to end. */
  readonly #limited = new Set<string>();
  readonly #listener: CommitListener = {
    carry: (queues) => this.#subscriptions.notifications.carry(queues),
    committed: (changes) => this.#onCommit(changes),
  };

  constructor(commits: JobCommits, keys: KeyAccess, outages: Outages) {
    const { database } = commits;
    const reserve = new Reserve(database);
    const leases = new TableLeases(database, reserve);
    const cleanup = new Cleanup(database, outages.loop("finished jobs cannot be deleted"));
    this.database = database;
    this.reader = new TableReader(database);
    this.#commits = commits;
    this.#batches = new SendBatches(keys);
    this.#applicationSends = new ApplicationSends(database);
    this.#exchange = new Exchange(database);
    this.#reserve = reserve;
    this.#leases = leases;
    this.#cleanup = cleanup;
    this.#lost = new LostClaims(
      {
        tokenOf: (job) => String(leaseOf(job).lease),
        find: (queue, tokens) => leases.claimedWith(queue, tokens),
        finish: (endings) => this.finish(endings),
      },
      outages,
    );
    this.#subscriptions = new Subscriptions({ database, reserve, leases, lost: this.#lost, cleanup, outages });
    commits.listeners.add(this.#listener);
  }

  /** Has each poll call `listener` for the subscribed queues that have jobs as hidden keys. */
  onKeyJobs(listener: (queue: string) => void): void {
    this.#subscriptions.onKeyJobs = listener;
  }

  write(t: JobTransaction, changes: readonly JobChange[]): undefined {
    t.commitAsRows(changes);
  }

  send(job: NewJob): Promise<FunctionResult<void>> {
    return this.#batches.send(job);
  }

  sendIn(transaction: unknown, job: NewJob): Promise<void> | undefined {
    this.database.requireOpen();
    const announce = (): undefined => void this.#subscriptions.notifications.announceLater(job.queue);
    const sending = this.#applicationSends.send(transaction, job);
    return sending ? sending.then(announce) : announce();
  }

  async claim(request: ClaimRequest): Promise<Claim> {
    const { queue, globalConcurrency, isRenewed, limit } = request;
    if (globalConcurrency === undefined) this.#limited.delete(queue);
    else this.#limited.add(queue);
    const { hasPromoted, ...claim } = await this.#claim({ ...request, lease: randomInt(1, 2 ** 48) });
    if (isRenewed) this.#reserve.add(claim.jobs);
    if (claim.jobs.length > 0) this.#subscriptions.noteActivity();
    if (hasPromoted && claim.jobs.length === limit) this.#subscriptions.notifications.announce("ready", queue);
    return { ...claim, allowsAhead: true };
  }

  async #claim(request: LeaseRequest): Promise<Claimed> {
    await this.#lost.beforeClaim(request.queue);
    const stopRenewing = this.#leases.renewDuring(request);
    try {
      return await this.#exchange.claim(request);
    } catch (error) {
      if (!isRefusal(asAyesError(error))) this.#lost.add(request.queue, String(request.lease));
      throw error;
    } finally {
      stopRenewing();
    }
  }

  async finish(endings: readonly Ending[]): Promise<boolean[]> {
    const results = await (endings.some(isClosing) ? this.#finishClosing(endings) : this.#exchange.finish(endings));
    for (const { job } of endings) this.#reserve.delete(job);
    for (const [queue, some] of groupBy(endings, ({ job }) => job.queue)) {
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
    const others = await this.#exchange.finish(endings.filter((ending) => !written?.has(ending)));
    return endings.map((ending) => written?.has(ending) || others.shift() === true);
  }

  renew(jobs: readonly ClaimedJob[]): Promise<LeaseState[]> {
    return this.#leases.renew(jobs);
  }

  async expired(queue: string, isHeld: (job: ClaimedJob) => boolean): Promise<Expired> {
    return this.#lost.withoutLost(queue, await this.#leases.expired(queue, isHeld));
  }

  leased(queue: string, id: string, lease: string): Promise<ClaimedJob | undefined> {
    return this.#leases.leased(queue, id, lease);
  }

  subscribe(queue: string, listener: QueueListener): () => void {
    return this.#subscriptions.add(queue, listener);
  }

  async remove(queue: string, id: string): Promise<boolean> {
    const hasChanged =
      (await this.#mayChange(queue, id)) && (await this.database.transaction((sql) => removing(sql, queue, id)));
    if (hasChanged) this.#noteCancelled(queue);
    return hasChanged;
  }

  async retry(queue: string, id?: string): Promise<number> {
    const { database } = this;
    if (!(await this.#mayChange(queue, id))) return 0;
    let total = 0;
    for (let until: number | undefined, isDone = false; !isDone; isDone = until === undefined) {
      const batch: { count: number; until?: number | undefined } =
        id === undefined
          ? await database.transaction((sql) => retryingBatch(sql, queue, until))
          : { count: await database.transaction((sql) => retryingOne(sql, queue, id)) };
      if (batch.count > 0) this.#subscriptions.notifications.announce("ready", queue);
      total += batch.count;
      until = batch.until;
    }
    return total;
  }

  async requireChangeable(queue: string, id: string): Promise<void> {
    await this.#mayChange(queue, id);
  }

  prepare(): void {
    // The first use reports a failure.
    this.database.open().catch(() => undefined);
  }

  async close(): Promise<void> {
    this.#commits.listeners.delete(this.#listener);
    await Promise.all([this.#subscriptions.close(), this.#cleanup.close(), this.#lost.close()]);
    this.#reserve.close();
  }

  /** Resolves with false if there is nothing to change. A role that may only read must not be told that an existing job is missing. */
  async #mayChange(queue: string, id: string | undefined): Promise<boolean> {
    if (await this.database.findExisting()) return true;
    const isThere =
      id === undefined ? (await this.reader.counts(queue)).failed > 0 : (await this.reader.get(queue, [id]))[0];
    if (!isThere) return false;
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
    for (const change of changes) {
      if (change.kind === "cancel") this.#noteCancelled(change.queue);
      else if (!needsLease(change)) ready.add(change.kind === "wake" ? change.queue : change.job.queue);
      else if (change.kind !== "hold") {
        this.#reserve.delete(change.job);
        this.#noteEnded(change.job.queue, change.kind !== "done" || mayUnblock(change.job));
      }
    }
    for (const queue of ready) this.#subscriptions.notifications.announce("ready", queue);
  }

  /** The cancelled job may have blocked its group. */
  #noteCancelled(queue: string): void {
    this.#subscriptions.notifications.announce("cancelled", queue);
    this.#noteEnded(queue, true);
  }

  /** `mayBeReady` says that a job has become ready, or has a new due time. */
  #noteEnded(queue: string, mayBeReady: boolean): void {
    if (mayBeReady || this.#limited.has(queue)) this.#subscriptions.notifications.announce("ready", queue);
    this.#cleanup.request(queue);
  }
}

function isClosing(ending: Ending): ending is Ending & { kind: "released" } {
  return ending.kind === "released" && ending.isClosing === true;
}

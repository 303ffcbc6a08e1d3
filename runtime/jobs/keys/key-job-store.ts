/** Keeps jobs in hidden keys: for clusters, for etcd, and for SQL databases without the job table. `layout.ts` describes the keys. */

import { AyesError } from "../../api/errors.js";
import type { FunctionResult } from "../../api/transactions.js";
import { Semaphore } from "../../async/semaphore.js";
import type { Outages } from "../../diagnostics/outages.js";
import type {
  Claim,
  ClaimedJob,
  ClaimRequest,
  Ending,
  Expired,
  JobChange,
  JobClaimer,
  JobLeases,
  JobReader,
  JobStore,
  JobTransaction,
  JobWriter,
  KeyAccess,
  LeaseState,
  NewJob,
  QueueListener,
} from "../job-store.js";
import { commit, entriesOf, scannerOf } from "../key-requests.js";
import { LostClaims } from "../lost-claims.js";
import type { BulkChange } from "../selection/summary.js";
import { changeMany } from "./bulk-changes.js";
import { Claimer } from "./claiming.js";
import { Completion } from "./completion.js";
import { jobCounts, queueStatuses, queuesWith } from "./counts.js";
import { Heartbeats } from "./heartbeat.js";
import { getJobs } from "./inspection.js";
import { allOf, idIn, type RunningRow, runningKey } from "./layout.js";
import { LeaseMonitor } from "./lease-expiry.js";
import { listJobs, scanJobs } from "./listing.js";
import { JobLookup } from "./lookup.js";
import { Notifications } from "./notifications.js";
import { leasedJob } from "./rows.js";
import { Sender } from "./sending.js";
import { expiredLeases, queueStats } from "./stats.js";
import { blockersOf } from "./summaries.js";
import { findUnfinished } from "./transfer.js";
import { Transitions } from "./transitions.js";

/** The most claims and polls in progress, for all queues together. */
const POLL_CONCURRENCY = 6;

type QueueState = { claimer: Claimer; monitor: LeaseMonitor };

/** The constructor starts nothing, so a server can make one store for each request. */
export class KeyJobStore implements JobStore, JobWriter, JobClaimer, JobLeases {
  readonly writer: JobWriter = this;
  readonly claimer: JobClaimer = this;
  readonly leases: JobLeases = this;
  readonly reader: JobReader = {
    get: (queue, ids) => getJobs(this.#keys, queue, ids),
    list: (queue, state, page) => listJobs(this.#keys, queue, state, page),
    scan: (queue, state) => scanJobs(this.#keys, queue, state),
    queuesWith: (id) => queuesWith(this.#keys, id),
    blockers: (queue, groups) => blockersOf(this.#keys, queue, groups),
    expiredLeases: () => expiredLeases(this.#keys),
    counts: (queue) => jobCounts(this.#keys, queue),
    queues: () => queueStatuses(this.#keys),
    stats: () => queueStats(this.#keys),
  };
  readonly usesTables = false;
  readonly #keys: KeyAccess;
  readonly #sender: Sender;
  readonly #completion: Completion;
  readonly #heartbeats: Heartbeats;
  readonly #notifications: Notifications;
  readonly #lost: LostClaims;
  readonly #polls = new Semaphore(POLL_CONCURRENCY);
  readonly #queues = new Map<string, QueueState>();

  constructor(keys: KeyAccess, outages: Outages) {
    this.#keys = keys;
    this.#sender = new Sender(keys);
    this.#completion = new Completion(keys);
    this.#heartbeats = new Heartbeats(keys);
    this.#lost = new LostClaims(
      {
        tokenOf: ({ lease }) => lease,
        find: (queue, leases) => this.#leasedWith(queue, leases),
        finish: (endings) => this.finish(endings),
      },
      outages,
    );
    this.#notifications = new Notifications(keys, outages, {
      added: (queue, key) => this.#stateOf(queue).claimer.notify(key),
      removed: (queue) => this.#stateOf(queue).monitor.noteClaim(),
    });
  }

  write(t: JobTransaction, changes: readonly JobChange[]): Promise<void> | undefined {
    return this.#sender.write(t, changes);
  }

  send(job: NewJob): Promise<FunctionResult<void>> {
    return this.#sender.send(job);
  }

  sendIn(_transaction: unknown, _jobs: readonly NewJob[]): never {
    throw new AyesError("invalid", "the option `transaction` works only with join(). The job was not sent", {
      next: "send the job with t.send() inside transaction(), or keep the jobs in your database with join()",
    });
  }

  async claim(request: ClaimRequest): Promise<Claim> {
    const { queue } = request;
    await this.#lost.beforeClaim(queue);
    return this.#polls.run(() => this.#stateOf(queue).claimer.claim(request, this.#notifications.has(queue)));
  }

  finish(endings: readonly Ending[]): Promise<boolean[]> {
    return this.#completion.finish(endings);
  }

  renew(jobs: readonly ClaimedJob[]): Promise<LeaseState[]> {
    return this.#heartbeats.renew(jobs);
  }

  async expired(queue: string, isHeld: (job: ClaimedJob) => boolean): Promise<Expired> {
    const { monitor } = this.#stateOf(queue);
    return this.#lost.withoutLost(
      queue,
      await this.#polls.run(() => monitor.expired(isHeld, this.#notifications.has(queue))),
    );
  }

  async #leasedWith(queue: string, leases: ReadonlySet<string>): Promise<ClaimedJob[]> {
    const jobs: ClaimedJob[] = [];
    for await (const { key, value, version } of entriesOf<RunningRow>(this.#keys, {
      prefix: allOf("running", queue),
    })) {
      const job = leasedJob(queue, idIn(key), value, version);
      if (leases.has(job.lease)) jobs.push(job);
    }
    return jobs;
  }

  async leased(queue: string, id: string, lease: string): Promise<ClaimedJob | undefined> {
    const [stored] = await this.#keys.read([runningKey(queue, id)]);
    const job =
      stored?.version === undefined ? undefined : leasedJob(queue, id, stored.value as RunningRow, stored.version);
    return job?.lease === lease ? job : undefined;
  }

  subscribe(queue: string, listener: QueueListener): () => void {
    if (!this.#notifications.has(queue)) this.#stateOf(queue).monitor.pause();
    return this.#notifications.subscribe(queue, listener);
  }

  remove(queue: string, id: string): Promise<boolean> {
    return this.#change((transitions) => transitions.cancel(queue, id, 0, true));
  }

  async retry(queue: string, id: string): Promise<number> {
    return Number(await this.#change((transitions) => transitions.retry(queue, id)));
  }

  changeMany(change: BulkChange): Promise<number> {
    return changeMany(this.#keys, change);
  }

  /** Whether the queue has waiting, running or failed jobs. The commit does not check it. */
  async hasUnfinished(t: JobTransaction, queue: string): Promise<boolean> {
    return (await findUnfinished(scannerOf(t, this.#keys), queue, 1, ["failed", "running"])).length > 0;
  }

  /** Whether an unfinished job has this id, so that a replacement belongs here. */
  async isUnfinished(t: JobTransaction, { queue, id }: NewJob): Promise<boolean> {
    const { queued, running, replacement } = await new JobLookup(t, scannerOf(t, this.#keys), queue, id).find(false);
    return (queued ?? running ?? replacement) !== undefined;
  }

  /** False if the queue has no job in any state. It costs one request. */
  async mayHaveJobs(queue: string): Promise<boolean> {
    const states = ["waiting", "running", "failed", "done", "cancelled"] as const;
    const scans = states.map((state) => ({ prefix: allOf(state, queue), limit: 1, values: false }));
    return (await this.#keys.snapshot({ scans })).pages.some(({ entries, next }) => entries.length > 0 || next);
  }

  prepare(): void {
    // Keys need no preparation.
  }

  async close(): Promise<void> {
    await Promise.all([this.#notifications.close(), this.#lost.close()]);
  }

  #change<T>(work: (transitions: Transitions) => Promise<T>): Promise<T> {
    return commit(this.#keys, async (t) => {
      const transitions = new Transitions(t, this.#keys);
      const value = await work(transitions);
      transitions.end((writes) => (t as Partial<JobTransaction>).hasRoomFor?.(writes) ?? true);
      return value;
    });
  }

  #stateOf(queue: string): QueueState {
    let state = this.#queues.get(queue);
    if (!state) {
      const claimer = new Claimer(this.#keys, this.#heartbeats, queue, (txn) => this.#lost.add(queue, txn));
      state = { claimer, monitor: new LeaseMonitor(this.#keys, this.#heartbeats, queue) };
      this.#queues.set(queue, state);
    }
    return state;
  }
}

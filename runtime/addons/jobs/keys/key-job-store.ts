/** Keeps jobs in hidden keys: for clusters and for etcd. `layout.ts` describes the keys. */

import { AyesError } from "../../../api/errors.js";
import type { FunctionResult } from "../../../api/transactions.js";
import { Semaphore } from "../../../async/semaphore.js";
import type { Outages } from "../../../diagnostics/outages.js";
import { NOT_WRITTEN } from "../../databases/application-transaction.js";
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
  Withdrawal,
} from "../job-store.js";
import { commit, entriesOf } from "../key-requests.js";
import { LostClaims } from "../lost-claims.js";
import { QueueMap } from "../queue-map.js";
import type { BulkChange } from "../selection/summary.js";
import { changeMany } from "./bulk-changes.js";
import type { ClaimOrder } from "./claiming.js";
import { Completion } from "./completion.js";
import { jobCounts, queueStatuses, queuesWith } from "./counts.js";
import type { Dispatcher } from "./dispatch/dispatcher.js";
import { LocalDispatcher } from "./dispatch/local-dispatcher.js";
import type { Subscriber } from "./dispatch/notifications.js";
import { Heartbeats } from "./heartbeat.js";
import { getJobs } from "./inspection.js";
import { allOf, idIn, type RunningRow, runningKey } from "./layout.js";
import { LeaseMonitor } from "./lease-expiry.js";
import { listJobs, scanJobs } from "./listing.js";
import { locateJobs } from "./locating.js";
import { leasedJob } from "./rows.js";
import { Sender } from "./sending/sender.js";
import { expiredLeases, queueStats } from "./stats.js";
import { blockersOf } from "./summaries.js";
import { Transitions } from "./transitions.js";

/** The most polls for expired leases in progress, for all queues together. */
const POLL_CONCURRENCY = 6;

type QueueState = { monitor: LeaseMonitor; subscribers: Map<QueueListener, Subscriber> };

/** The constructor starts nothing, so a server can make one store for each request. */
export class KeyJobStore implements JobStore, JobWriter, JobClaimer, JobLeases {
  readonly writer: JobWriter = this;
  readonly claimer: JobClaimer = this;
  readonly leases: JobLeases = this;
  readonly reader: JobReader = {
    get: (queue, ids) => getJobs(this.#keys, queue, ids),
    locate: (queue, ids) => locateJobs(this.#keys, queue, ids),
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
  readonly dispatcher: Dispatcher;
  readonly #keys: KeyAccess;
  readonly #sender: Sender;
  readonly #completion: Completion;
  readonly #heartbeats: Heartbeats;
  readonly #lost: LostClaims;
  readonly #polls = new Semaphore(POLL_CONCURRENCY);
  readonly #queues = new QueueMap<QueueState>(({ monitor, subscribers }) => subscribers.size > 0 || monitor.hasLeases);

  constructor(keys: KeyAccess, outages: Outages, dispatcher: Dispatcher = new LocalDispatcher(keys, outages)) {
    this.dispatcher = dispatcher;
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
  }

  write(t: JobTransaction, changes: readonly JobChange[]): Promise<void> | undefined {
    return this.#sender.write(t, changes);
  }

  send(job: NewJob): Promise<FunctionResult<void>> {
    return this.#sender.send(job);
  }

  sendIn(_transaction: unknown, _jobs: readonly NewJob[]): never {
    throw needsJoin();
  }

  withdrawIn(): never {
    throw needsJoin();
  }

  async mayWithdraw(t: JobTransaction, withdrawal: Withdrawal): Promise<boolean> {
    return (await new Transitions(t, this.#keys).untouched(withdrawal)) !== undefined;
  }

  async claim(request: ClaimRequest): Promise<Claim> {
    const { queue, limit, allowsSuspects, globalConcurrency, rateLimit, listener } = request;
    await this.#lost.beforeClaim(queue);
    const { terms, committed } = this.#heartbeats.termsOf(request);
    const order = { queue, limit, allowsSuspects, globalConcurrency, rateLimit, terms };
    const subscriber = listener && this.#stateOf(queue).subscribers.get(listener);
    const claim = await this.dispatcher.claim(order, { subscriber, onLost: () => this.handBack(order) });
    if (claim.jobs.length > 0) committed();
    return claim;
  }

  /** Returns the jobs of a claim to their queue in the background, also if that claim commits later. No handler may have received them. */
  handBack({ queue, terms }: ClaimOrder): void {
    this.#lost.add(queue, terms.lease);
  }

  finish(endings: readonly Ending[]): Promise<boolean[]> {
    return this.#completion.finish(endings);
  }

  renew(jobs: readonly ClaimedJob[]): Promise<LeaseState[]> {
    return this.#heartbeats.renew(jobs);
  }

  async expired(queue: string, isHeld: (job: ClaimedJob) => boolean): Promise<Expired> {
    const { monitor, subscribers } = this.#stateOf(queue);
    return this.#lost.withoutLost(queue, await this.#polls.run(() => monitor.expired(isHeld, subscribers.size > 0)));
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
    const { monitor, subscribers } = this.#stateOf(queue);
    const subscriber: Subscriber = (event) => {
      if (event !== "claimed") listener[event]();
      else if (monitor.noteClaim()) listener.leases();
    };
    if (subscribers.size === 0) monitor.pause();
    subscribers.set(listener, subscriber);
    const unsubscribe = this.dispatcher.subscribe(queue, subscriber);
    return () => {
      if (subscribers.delete(listener)) unsubscribe();
    };
  }

  forget(queue: string, id: string): Promise<boolean> {
    return this.#change((transitions) => transitions.forget(queue, id));
  }

  async retry(queue: string, id: string): Promise<number> {
    return Number(await this.#change((transitions) => transitions.retry(queue, id)));
  }

  changeMany(change: BulkChange): Promise<number> {
    return changeMany(this.#keys, change);
  }

  async close(): Promise<void> {
    await Promise.all([this.dispatcher.close(), this.#lost.close()]);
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
    return this.#queues.of(queue, () => ({
      monitor: new LeaseMonitor(this.#keys, this.#heartbeats, queue),
      subscribers: new Map(),
    }));
  }
}

function needsJoin(): AyesError {
  return new AyesError("invalid", `a database's transaction can be passed only with join(). ${NOT_WRITTEN}`, {
    next: "inside transaction(), use t.send() for a job, and { transaction: t } for an upload. Or keep the jobs in your database with join()",
  });
}

/** Claims the jobs of one queue. A claim moves rows from waiting to running in one commit, on condition that none has changed. */

import type { Value as Encoded } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { type Claim, type ClaimRequest, type KeyAccess, workerOf } from "../job-store.js";
import { BATCH_SIZE, isTooLarge, readEncoded } from "../key-requests.js";
import type { Heartbeats } from "./heartbeat.js";
import { dataKey, pauseKey, type RunningRow, runningKey } from "./layout.js";
import { type Allowance, ClaimLimits } from "./limits.js";
import { Poller, unchanged, type WaitingJob } from "./polling.js";
import { del, type LeasedJob, leasedJob, plainRow, put } from "./rows.js";

/** How often an idle worker polls if no notification comes. */
const IDLE_POLL_MS = 30_000;
/** How many jobs a poll reads ahead, and for how long they are used. etcd goes through all waiting jobs to find the first ones. */
const PREFETCH = 200;
const PREFETCH_MS = 1000;
/** The longest backoff after another worker has claimed the same jobs. */
const CONFLICT_BACKOFF_MS = 20;
/** For this long after such a conflict, claims choose at random among the first jobs. */
const CONTENTION_MS = 1000;
/** The keys of a claim apart from the two for each job: the heartbeat, the limits and the pause. */
const OTHER_KEYS = 4;

export class Claimer {
  readonly #keys: KeyAccess;
  readonly #heartbeats: Heartbeats;
  readonly #queue: string;
  readonly #poller: Poller;
  readonly #limits: ClaimLimits;
  readonly #onLost: (txn: string) => void;
  #prefetched: WaitingJob[] = [];
  #prefetchedAt = 0;
  #conflictAt = Number.NEGATIVE_INFINITY;

  /** `onLost` receives the transaction of each claim whose outcome is unknown. */
  constructor(keys: KeyAccess, heartbeats: Heartbeats, queue: string, onLost: (txn: string) => void) {
    this.#onLost = onLost;
    this.#keys = keys;
    this.#heartbeats = heartbeats;
    this.#queue = queue;
    this.#poller = new Poller(keys, queue);
    this.#limits = new ClaimLimits(keys, queue);
  }

  notify(key?: string): void {
    this.#poller.notify(key);
  }

  /** `isNotified` is set if `notify` is being called. Only then can a claim rely on an earlier poll. */
  async claim(request: ClaimRequest, isNotified: boolean): Promise<Claim> {
    const { maxLockedKeys = Number.POSITIVE_INFINITY } = this.#keys;
    const limit = Math.min(request.limit, BATCH_SIZE, Math.floor((maxLockedKeys - OTHER_KEYS) / 2));
    const isLimited = request.globalConcurrency !== undefined || request.rateLimit !== undefined;
    const isContended = !isLimited && performance.now() - this.#conflictAt < CONTENTION_MS;
    const prefetches = isNotified && !isLimited && !isContended && !this.#poller.hasPriorities;
    const jobs = prefetches ? await this.#claimPrefetched(request, limit) : [];
    if (jobs.length > 0) return { jobs, nextMs: 0, isWithheld: false };
    const wanted = prefetches ? PREFETCH : isContended ? 4 * limit : limit;
    const { due, hasMore, nextAt } = await this.#poller.poll(wanted, request.allowsSuspects, isNotified);
    const nextMs = hasMore ? 0 : Math.max(1, Math.ceil(Math.min(nextAt - Date.now(), IDLE_POLL_MS)));
    if (due.length === 0) return { jobs, nextMs, isWithheld: hasMore };
    const first = isContended ? randomStart(due, limit) : 0;
    const claim = await this.#claimDue(request, due.slice(first, first + limit), isLimited);
    if (claim.isWithheld) return claim;
    this.#prefetched = prefetches ? due.slice(claim.jobs.length) : [];
    // The next request may not allow suspects.
    if (due.some(({ row }) => row.isSuspect)) this.#prefetched = [];
    this.#prefetchedAt = performance.now();
    return { ...claim, nextMs: due.length > claim.jobs.length ? 0 : nextMs };
  }

  async #claimPrefetched(request: ClaimRequest, limit: number): Promise<LeasedJob[]> {
    const prefetched = this.#prefetched;
    // After a claim that fails, the next one starts with a poll.
    this.#prefetched = [];
    if (prefetched.length < limit || performance.now() - this.#prefetchedAt > PREFETCH_MS) return [];
    const jobs = await this.#lease(request, prefetched.slice(0, limit));
    if (jobs.length > 0) this.#prefetched = prefetched.slice(jobs.length);
    return jobs;
  }

  async #claimDue(request: ClaimRequest, due: readonly WaitingJob[], isLimited: boolean): Promise<Claim> {
    const allowance = isLimited ? await this.#limits.allowance(request) : undefined;
    if (allowance && allowance.room <= 0) return { jobs: [], nextMs: Math.ceil(allowance.retryMs), isWithheld: true };
    const allowed = due.slice(0, allowance?.room);
    const jobs = await this.#lease(request, allowed, allowance);
    if (jobs.length > 0) return { jobs, nextMs: 0, isWithheld: allowed.length < due.length };
    this.#conflictAt = performance.now();
    return { jobs, nextMs: Math.ceil(Math.random() * CONFLICT_BACKOFF_MS), isWithheld: true };
  }

  /** Reads the data first: a claim then cannot fail after it has used an attempt, and its checks also cover the data. */
  async #lease(request: ClaimRequest, jobs: readonly WaitingJob[], allowance?: Allowance): Promise<LeasedJob[]> {
    const apart = jobs.filter(({ row }) => row.data === undefined);
    const read = await readEncoded(
      this.#keys,
      apart.map(({ id }) => dataKey(this.#queue, id)),
    );
    const data = new Map(apart.map((job, index) => [job, read[index] ?? "null"]));
    for (let count = jobs.length; ; count >>= 1) {
      try {
        return await this.#commit(request, jobs.slice(0, count), data, allowance);
      } catch (error) {
        if (count === 1 || !isTooLarge(error)) throw error;
      }
    }
  }

  /** Resolves with no jobs if another transaction has changed one of them, or has paused the queue. */
  async #commit(
    request: ClaimRequest,
    jobs: readonly WaitingJob[],
    data: ReadonlyMap<WaitingJob, Encoded>,
    allowance: Allowance | undefined,
  ): Promise<LeasedJob[]> {
    const terms = this.#heartbeats.termsOf(request);
    const since = Date.now();
    const claimed = jobs.map((job) => {
      const row: RunningRow = {
        ...plainRow(job.row),
        attempt: job.row.attempt + 1,
        since,
        startedAt: since,
        worker: workerOf(request),
        ...terms.fields,
      };
      return { job, row };
    });
    const moves = claimed.flatMap(({ job, row }) => [del(job.key), put(runningKey(this.#queue, job.id), row)]);
    const result = await this.#keys.transact([...moves, ...terms.writes, ...(allowance?.writes(jobs.length) ?? [])], {
      checks: [...jobs.map(unchanged), { key: pauseKey(this.#queue), is: "absent" }, ...(allowance?.checks ?? [])],
    });
    if (result.outcome === "unknown") this.#onLost(result.txn);
    if (result.outcome !== "committed") {
      const error = AyesError.ofResult(result);
      if (error.kind === "conflict") return [];
      throw error;
    }
    terms.committed();
    allowance?.committed(jobs.length);
    return claimed.map(({ job, row }) => ({
      ...leasedJob(this.#queue, job.id, row, result.txn, data.get(job)),
      hasHistory: job.row.startedAt !== undefined || job.row.isReplacing === true,
    }));
  }
}

/** Spreads competing workers over the first jobs, but only over those with the highest priority. */
function randomStart(due: readonly WaitingJob[], limit: number): number {
  const equals = due.filter(({ row }) => row.priority === due[0]?.row.priority).length;
  return limit * Math.floor(Math.random() * Math.ceil(equals / limit));
}

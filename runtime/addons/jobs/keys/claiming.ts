/**
 * Claims the jobs of one queue, for one worker or several. A claim moves rows from waiting to running in one commit, on condition that
 * none has changed.
 */

import type { Value as Encoded } from "../../../../actors/transaction.js";
import { AyesError } from "../../../api/errors.js";
import { encodeValue } from "../../../encoding/values.js";
import type { Claim, ClaimRequest, KeyAccess } from "../job-store.js";
import { BATCH_SIZE, isTooLarge } from "../key-requests.js";
import { heartbeatWrite, type LeaseTerms, leaseFields } from "./heartbeat.js";
import { dataKey, pauseKey, type RunningRow, runningKey } from "./layout.js";
import { type Allowance, ClaimLimits } from "./limits.js";
import { Poller, unchanged, type WaitingJob } from "./polling.js";
import { del, type KeyWrite, type LeasedJob, leasedJob, plainRow, put } from "./rows.js";

/** How often an idle worker polls if no notification comes. */
export const IDLE_POLL_MS = 30_000;
/** How many jobs a poll reads ahead, and for how long they are used. etcd goes through all waiting jobs to find the first ones. */
const PREFETCH = 200;
const PREFETCH_MS = 1000;
/** The longest backoff after another dispatcher has claimed the same jobs. */
const CONFLICT_BACKOFF_MS = 20;
/** For this long after such a conflict, claims choose at random among the first jobs. */
const CONTENTION_MS = 1000;

/** What one worker asks for. */
export type ClaimOrder = Pick<
  ClaimRequest,
  "queue" | "limit" | "allowsSuspects" | "globalConcurrency" | "rateLimit"
> & { terms: LeaseTerms };

/** `jobs` has a list for each order. */
export type SharedClaim = Omit<Claim, "jobs"> & { jobs: LeasedJob[][] };

type ClaimOptions = {
  /** Whether `notify` is being called. Only then can a claim rely on an earlier poll. */
  isNotified: boolean;
  /** Receives the index of each order that has jobs in a commit whose outcome is unknown. */
  onLost(index: number): void;
};

/** The place of one job in a claim: the order that gets it, with its index. */
type Slot = { index: number; order: ClaimOrder };
type Plan = ClaimOptions & { slots: readonly Slot[] };

export class Claimer {
  readonly #keys: KeyAccess;
  readonly #queue: string;
  readonly #poller: Poller;
  readonly #limits: ClaimLimits;
  #prefetched: WaitingJob[] = [];
  #prefetchedAt = 0;
  #conflictAt = Number.NEGATIVE_INFINITY;

  constructor(keys: KeyAccess, queue: string) {
    this.#keys = keys;
    this.#queue = queue;
    this.#poller = new Poller(keys, queue);
    this.#limits = new ClaimLimits(keys, queue);
  }

  notify(key?: string): void {
    this.#poller.notify(key);
  }

  dropPrefetched(): void {
    this.#prefetched = [];
  }

  /** There is at least one order. All of them have the same limits, and agree on suspects. */
  async claim(orders: readonly ClaimOrder[], options: ClaimOptions): Promise<SharedClaim> {
    const slots = slotsOf(orders, BATCH_SIZE);
    const { jobs, ...rest } = await this.#claim(orders[0] as ClaimOrder, { ...options, slots });
    const dealt = orders.map((): LeasedJob[] => []);
    for (const [place, job] of jobs.entries()) dealt[(slots[place] as Slot).index]?.push(job as LeasedJob);
    return { ...rest, jobs: dealt };
  }

  async #claim(order: ClaimOrder, plan: Plan): Promise<Claim> {
    const { isNotified } = plan;
    const limit = plan.slots.length;
    const isLimited = hasLimits(order);
    const isContended = !isLimited && performance.now() - this.#conflictAt < CONTENTION_MS;
    const prefetches = isNotified && !isLimited && !isContended && !this.#poller.hasPriorities;
    const jobs = prefetches ? await this.#claimPrefetched(plan) : [];
    if (jobs.length > 0) return { jobs, nextMs: 0, isWithheld: false };
    const wanted = prefetches ? PREFETCH : isContended ? 4 * limit : limit;
    const { due, hasMore, nextAt } = await this.#poller.poll(wanted, order.allowsSuspects, isNotified);
    const nextMs = hasMore ? 0 : Math.max(1, Math.ceil(Math.min(nextAt - Date.now(), IDLE_POLL_MS)));
    if (due.length === 0) return { jobs, nextMs, isWithheld: hasMore };
    const first = isContended ? randomStart(due, limit) : 0;
    const claim = await this.#claimDue(order, plan, due.slice(first, first + limit));
    if (claim.isWithheld) return claim;
    this.#prefetched = prefetches ? due.slice(claim.jobs.length) : [];
    // The next request may not allow suspects.
    if (due.some(({ row }) => row.isSuspect)) this.#prefetched = [];
    this.#prefetchedAt = performance.now();
    return { ...claim, nextMs: due.length > claim.jobs.length ? 0 : nextMs };
  }

  async #claimPrefetched(plan: Plan): Promise<LeasedJob[]> {
    const [prefetched, limit] = [this.#prefetched, plan.slots.length];
    // After a claim that fails, the next one starts with a poll.
    this.#prefetched = [];
    if (prefetched.length < limit || performance.now() - this.#prefetchedAt > PREFETCH_MS) return [];
    const jobs = await this.#lease(plan, prefetched.slice(0, limit));
    if (jobs.length > 0) this.#prefetched = prefetched.slice(jobs.length);
    return jobs;
  }

  async #claimDue(order: ClaimOrder, plan: Plan, due: readonly WaitingJob[]): Promise<Claim> {
    const allowance = hasLimits(order) ? await this.#limits.allowance(order) : undefined;
    if (allowance && allowance.room <= 0) return { jobs: [], nextMs: Math.ceil(allowance.retryMs), isWithheld: true };
    const allowed = due.slice(0, allowance?.room);
    const jobs = await this.#lease(plan, allowed, allowance);
    if (jobs.length > 0) return { jobs, nextMs: 0, isWithheld: allowed.length < due.length };
    this.#conflictAt = performance.now();
    return { jobs, nextMs: Math.ceil(Math.random() * CONFLICT_BACKOFF_MS), isWithheld: true };
  }

  /**
   * Reads the data first: a claim then cannot fail after it has used an attempt, and its checks also cover the data. It takes no more
   * jobs than one read returns the data of, so that they fit into one response of a server.
   */
  async #lease(plan: Plan, jobs: readonly WaitingJob[], allowance?: Allowance): Promise<LeasedJob[]> {
    for (let count = jobs.length; ; count >>= 1) {
      try {
        const some = jobs.slice(0, count);
        return await this.#commit(plan, some, await this.#dataOf(some), allowance);
      } catch (error) {
        if (count === 1 || !isTooLarge(error)) throw error;
      }
    }
  }

  async #dataOf(jobs: readonly WaitingJob[]): Promise<Map<WaitingJob, Encoded>> {
    const apart = jobs.filter(({ row }) => row.data === undefined);
    const read = apart.length > 0 ? await this.#keys.read(apart.map(({ id }) => dataKey(this.#queue, id))) : [];
    return new Map(apart.map((job, index) => [job, encodeValue(read[index]?.value ?? null)]));
  }

  /** Resolves with no jobs if another transaction has changed one of them, or has paused the queue. */
  async #commit(
    { slots, onLost }: Plan,
    jobs: readonly WaitingJob[],
    data: ReadonlyMap<WaitingJob, Encoded>,
    allowance: Allowance | undefined,
  ): Promise<LeasedJob[]> {
    const filled = slots.slice(0, jobs.length);
    const since = Date.now();
    const claimed = jobs.map((job, place) => {
      const row: RunningRow = {
        ...plainRow(job.row),
        attempt: job.row.attempt + 1,
        since,
        startedAt: since,
        ...leaseFields((filled[place] as Slot).order.terms),
      };
      return { job, row };
    });
    const moves = claimed.flatMap(({ job, row }) => [del(job.key), put(runningKey(this.#queue, job.id), row)]);
    const writes = [...moves, ...this.#heartbeatWrites(filled), ...(allowance?.writes(jobs) ?? [])];
    const result = await this.#keys.transact(writes, {
      checks: [...jobs.map(unchanged), { key: pauseKey(this.#queue), is: "absent" }, ...(allowance?.checks ?? [])],
    });
    if (result.outcome === "unknown") for (const index of new Set(filled.map(({ index }) => index))) onLost(index);
    if (result.outcome !== "committed") {
      const error = AyesError.ofResult(result);
      if (error.kind === "conflict") return [];
      throw error;
    }
    allowance?.committed(jobs);
    return claimed.map(({ job, row }) => ({
      ...leasedJob(this.#queue, job.id, row, result.txn, data.get(job)),
      hasHistory: job.row.startedAt !== undefined || job.row.isReplacing === true,
    }));
  }

  /** The workers of one process can have the same heartbeat. */
  #heartbeatWrites(slots: readonly Slot[]): KeyWrite[] {
    const due = slots.map(({ order }) => order.terms).filter(({ beat }) => beat !== undefined);
    const byName = new Map(due.map((terms) => [terms.heartbeat, terms]));
    return [...byName.values()].map((terms) => heartbeatWrite(this.#keys, terms));
  }
}

function hasLimits({ globalConcurrency, rateLimit }: ClaimOrder): boolean {
  return globalConcurrency !== undefined || rateLimit !== undefined;
}

/** Deals out the places of a claim in turn, so that a few jobs are spread over the workers. */
function slotsOf(orders: readonly ClaimOrder[], most: number): Slot[] {
  const slots: Slot[] = [];
  let open = orders.map((order, index): Slot => ({ index, order }));
  for (let dealt = 1; open.length > 0 && slots.length < most; dealt += 1) {
    slots.push(...open);
    open = open.filter(({ order }) => order.limit > dealt);
  }
  return slots.slice(0, most);
}

/** Spreads competing workers over the first jobs, but only over those with the highest priority. */
function randomStart(due: readonly WaitingJob[], limit: number): number {
  const equals = due.filter(({ row }) => row.priority === due[0]?.row.priority).length;
  return limit * Math.floor(Math.random() * Math.ceil(equals / limit));
}

/** Hands out the jobs of one queue. Its claims run one after the other, so they never conflict with each other. */

import { AyesError } from "../../../../api/errors.js";
import { DEFAULT_DEADLINE_MS } from "../../../../api/limits.js";
import { type Deferred, deferred } from "../../../../async/deferred.js";
import type { Semaphore } from "../../../../async/semaphore.js";
import type { Claim } from "../../job-store.js";
import { BATCH_SIZE } from "../../key-requests.js";
import { type Claimer, type ClaimOrder, IDLE_POLL_MS, type SharedClaim } from "../claiming.js";
import type { Claimant } from "./dispatcher.js";
import { IdleWorkers } from "./idle-workers.js";
import { INITIAL_EVENTS, type QueueEvent, type Subscriber } from "./notifications.js";

/** Subscribers learn of claims at most this often. A subscriber that has learnt of one checks the leases again after two seconds anyway. */
const CLAIMED_EVERY_MS = 1500;
/** After a claim has failed, an idle worker is woken after this time, in case the workers of that claim do not try again. */
const RETRY_MS = 1000;

/** Only requests with the same `terms` share a claim. `askedAt` is by `performance.now()`. */
type Request = Claimant & Deferred<Claim> & { order: ClaimOrder; terms: string; askedAt: number };

export class QueueDispatcher {
  readonly claimer: Claimer;
  readonly #claims: Semaphore;
  /** Each subscriber with the terms of its latest claim. */
  readonly #subscribers = new Map<Subscriber, string | undefined>();
  /** The subscribers that no claim has named. Each of them learns of every job. */
  readonly #unnamed = new Set<Subscriber>();
  /** By their terms. */
  readonly #workers = new Map<string, IdleWorkers>();
  #requests: Request[] = [];
  #isRunning = false;
  #claimedTimer: NodeJS.Timeout | undefined;
  #hasUnreportedClaim = false;

  constructor(claimer: Claimer, claims: Semaphore) {
    this.claimer = claimer;
    this.#claims = claims;
  }

  get hasSubscribers(): boolean {
    return this.#subscribers.size > 0;
  }

  add(subscriber: Subscriber): void {
    this.#subscribers.set(subscriber, undefined);
    this.#unnamed.add(subscriber);
    queueMicrotask(() => {
      if (this.#subscribers.has(subscriber)) for (const event of INITIAL_EVENTS) subscriber(event);
    });
  }

  remove(subscriber: Subscriber): void {
    this.#leave(subscriber);
    this.#subscribers.delete(subscriber);
    if (!this.hasSubscribers) this.claimer.dropPrefetched();
  }

  removeAll(): void {
    for (const subscriber of this.#subscribers.keys()) this.remove(subscriber);
  }

  report(event: QueueEvent): void {
    if (event === "ready") {
      for (const subscriber of this.#unnamed) subscriber(event);
      for (const workers of this.#workers.values()) workers.noteJob();
    } else if (event === "claimed") this.#reportClaim();
    else for (const subscriber of this.#subscribers.keys()) subscriber(event);
  }

  claim(order: ClaimOrder, claimant: Claimant): Promise<Claim> {
    const { allowsSuspects, globalConcurrency, rateLimit } = order;
    const terms = `${allowsSuspects} ${globalConcurrency} ${rateLimit?.max} ${rateLimit?.perMs}`;
    const subscriber = claimant.subscriber && this.#enter(claimant.subscriber, terms);
    const request = { ...claimant, ...deferred<Claim>(), subscriber, order, terms, askedAt: performance.now() };
    this.#requests.push(request);
    if (!this.#isRunning) void this.#run();
    return request.promise;
  }

  #reportClaim(): void {
    this.#hasUnreportedClaim = this.#claimedTimer !== undefined;
    if (this.#hasUnreportedClaim) return;
    this.#claimedTimer = setTimeout(() => {
      this.#claimedTimer = undefined;
      if (this.#hasUnreportedClaim) this.#reportClaim();
    }, CLAIMED_EVERY_MS).unref();
    for (const subscriber of this.#subscribers.keys()) subscriber("claimed");
  }

  /** Returns undefined if it has not subscribed. */
  #enter(subscriber: Subscriber, terms: string): Subscriber | undefined {
    if (!this.#subscribers.has(subscriber)) return undefined;
    if (this.#subscribers.get(subscriber) !== terms) this.#leave(subscriber);
    const workers = this.#workers.getOrInsertComputed(terms, () => new IdleWorkers());
    this.#subscribers.set(subscriber, terms);
    workers.enter(subscriber);
    return subscriber;
  }

  #leave(subscriber: Subscriber): void {
    this.#unnamed.delete(subscriber);
    const terms = this.#subscribers.get(subscriber) ?? "";
    const workers = this.#workers.get(terms);
    workers?.leave(subscriber);
    if (workers?.members.size === 0) this.#workers.delete(terms);
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#requests.length > 0) await this.#claims.run(() => this.#serve(this.#nextRequests()));
    this.#isRunning = false;
  }

  /** Takes the oldest request and those that can share its claim. Rejects the requests whose callers may no longer be waiting. */
  #nextRequests(): Request[] {
    const oldest = performance.now() - DEFAULT_DEADLINE_MS;
    const [taken, left]: [Request[], Request[]] = [[], []];
    for (const request of this.#requests) {
      const fits = request.terms === (taken[0] ?? request).terms && taken.length < BATCH_SIZE;
      if (request.askedAt < oldest || request.hasLeft?.()) request.reject(notBegun(request.order));
      else (fits ? taken : left).push(request);
    }
    this.#requests = left;
    return taken;
  }

  async #serve(requests: readonly Request[]): Promise<void> {
    const [first] = requests;
    if (!first) return;
    const workers = this.#workers.get(first.terms);
    workers?.beginClaim();
    try {
      const orders = requests.map(({ order }) => order);
      const onLost = (index: number): void => requests[index]?.onLost();
      const claim = await this.claimer.claim(orders, { isNotified: this.hasSubscribers, onLost });
      const idle = requests.flatMap((request, index) => answer(request, claim, index) ?? []);
      workers?.endClaim(idle, claim.nextMs);
    } catch (error) {
      for (const { reject } of requests) reject(error);
      workers?.endClaim([], RETRY_MS);
    }
  }
}

/** Returns the subscriber of the request if it now waits to be woken. Any other worker claims again by itself. */
function answer({ order, subscriber, resolve }: Request, claim: SharedClaim, index: number): Subscriber | undefined {
  const jobs = claim.jobs[index] ?? [];
  const hasMore = claim.nextMs === 0;
  const isIdle = subscriber !== undefined && jobs.length < order.limit && !(hasMore && jobs.length > 0);
  // Such a worker claims when one of its jobs has ended. A job that is waiting for that room may have woken another worker.
  const makesRoom = subscriber !== undefined && order.globalConcurrency !== undefined;
  const isWithheld = claim.isWithheld || makesRoom || (hasMore && jobs.length === 0);
  resolve({ jobs, nextMs: isIdle ? IDLE_POLL_MS : claim.nextMs, isWithheld });
  return isIdle ? subscriber : undefined;
}

function notBegun({ queue }: ClaimOrder): AyesError {
  const detail = `a claim of queue ${queue} waited for earlier claims for more than ${DEFAULT_DEADLINE_MS} ms. No job was claimed`;
  return new AyesError("unavailable", detail);
}

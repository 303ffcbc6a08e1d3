/** Renews the leases of all jobs that this process runs, and tells each job when it was cancelled or has lost its lease. */

import type { LoopHealth, Outages } from "../../../diagnostics/outages.js";
import type { ClaimedJob, JobStore } from "../job-store.js";
import type { RunningJob } from "./running-job.js";

/** The longest time between two heartbeats. It also bounds how late a job learns of its cancellation without a notification. */
export const HEARTBEAT_MS = 2000;
const HEARTBEATS_PER_LEASE = 4;
/** Further heartbeats would only pile up behind those that wait for a connection. */
const MAX_PENDING = 4;

export class Leases {
  readonly #store: JobStore;
  readonly #health: LoopHealth;
  readonly #jobs = new Set<RunningJob>();
  #timer: NodeJS.Timeout | undefined;
  #intervalMs = Number.POSITIVE_INFINITY;
  /** The heartbeats that have no answer yet. */
  #pending = 0;
  /** The latest check for cancellations, and whether it still waits for the check before it. */
  #checking: Promise<void> = Promise.resolve();
  #isCheckQueued = false;

  constructor(store: JobStore, outages: Outages) {
    this.#store = store;
    this.#health = outages.loop("the heartbeat of this process cannot be written, so other workers may claim its jobs");
  }

  get failure(): LoopHealth["failure"] {
    return this.#health.failure;
  }

  add(job: RunningJob): void {
    this.#jobs.add(job);
    const intervalMs = Math.min(HEARTBEAT_MS, job.claimed.leaseMs / HEARTBEATS_PER_LEASE);
    if (intervalMs >= this.#intervalMs) return;
    clearInterval(this.#timer);
    this.#intervalMs = intervalMs;
    this.#timer = setInterval(() => this.#tick(), intervalMs).unref();
  }

  delete(job: RunningJob): void {
    this.#jobs.delete(job);
  }

  holds({ queue, id, lease }: ClaimedJob): boolean {
    for (const { claimed } of this.#jobs) {
      if (claimed.id === id && claimed.lease === lease && claimed.queue === queue) return true;
    }
    return false;
  }

  /** Finds out now which jobs were cancelled. A burst of cancellations costs one heartbeat after the other. */
  check(): Promise<void> {
    if (this.#isCheckQueued) return this.#checking;
    this.#isCheckQueued = true;
    this.#checking = this.#checking.then(() => {
      this.#isCheckQueued = false;
      return this.#renew(0);
    });
    return this.#checking;
  }

  /** The timer outlasts the jobs until its next tick, so that a stream of short jobs does not restart it for each of them. */
  #tick(): void {
    if (this.#jobs.size === 0) {
      clearInterval(this.#timer);
      this.#intervalMs = Number.POSITIVE_INFINITY;
      this.#health.reset();
    } else if (this.#pending < MAX_PENDING) void this.#renew(this.#intervalMs / 2);
  }

  /** A failed heartbeat gets no backoff, because the leases depend on the next one. Jobs younger than `minAgeMs` need none yet. */
  async #renew(minAgeMs: number): Promise<void> {
    const startedAt = performance.now();
    const jobs = [...this.#jobs].filter((job) => job.needsHeartbeat && startedAt - job.renewedAt >= minAgeMs);
    if (jobs.length === 0) return;
    this.#pending += 1;
    try {
      const states = await this.#store.leases.renew(jobs.map(({ claimed }) => claimed));
      this.#health.reset();
      for (const [index, job] of jobs.entries()) {
        const state = states[index] ?? "held";
        if (state !== "lost") job.renewedAt = Math.max(job.renewedAt, startedAt);
        job.noteLease(state);
      }
    } catch (error) {
      this.#health.failed(error, startedAt);
    }
    this.#pending -= 1;
  }
}

/**
 * Hands back the jobs of claims whose outcome is unknown. Such a claim may have committed, or may commit when a stall ends. No handler
 * runs its jobs, so they must not use an attempt.
 */

import { asAyesError } from "../../api/errors.js";
import { Rounds } from "../../async/background-loop.js";
import type { LoopHealth, Outages } from "../../diagnostics/outages.js";
import { type ClaimedJob, type Expired, handedBack, type JobWriter } from "./job-store.js";
import { DEFAULT_POLICY } from "./policy.js";

/** The checks get no backoff, because they must find the jobs before another worker counts them as crashed. */
const CHECK_MS = 500;
/** After this many checks in vain, only an expired lease leads to another check. */
const CHECKS = 30;
/** Nothing proves that a claim will never commit, so only this limit makes a queue forget its oldest lost claim. */
const MAX_CLAIMS = 1000;

/** A token is a text that a claim writes into each of its jobs. */
type Parts = Pick<JobWriter, "finish"> & {
  tokenOf(job: ClaimedJob): string;
  /** The jobs that are leased with one of these tokens. */
  find(queue: string, tokens: ReadonlySet<string>): Promise<ClaimedJob[]>;
};
type Lost = { tokens: Set<string>; checksLeft: number };

export class LostClaims {
  readonly #parts: Parts;
  readonly #health: LoopHealth;
  readonly #queues = new Map<string, Lost>();
  readonly #rounds = new Rounds(() => this.#round());

  constructor(parts: Parts, outages: Outages) {
    this.#parts = parts;
    this.#health = outages.loop("the jobs of an unconfirmed claim cannot be handed back, so they may lose an attempt");
  }

  add(queue: string, token: string): void {
    const earlier = [...(this.#queues.get(queue)?.tokens ?? [])].slice(1 - MAX_CLAIMS);
    this.#queues.set(queue, { tokens: new Set([...earlier, token]), checksLeft: CHECKS });
    this.#rounds.wake(0);
  }

  /** The first claim after a lost one waits for a check. That keeps the order of the queue, and a drain does not end too early. */
  beforeClaim(queue: string): Promise<void> | undefined {
    return this.#queues.get(queue)?.checksLeft === CHECKS ? this.#check(queue) : undefined;
  }

  /** Is called when a lease of this queue has expired, which may belong to a claim that has committed late. */
  noteExpiry(queue: string): void {
    const lost = this.#queues.get(queue);
    if (!lost) return;
    lost.checksLeft ||= 1;
    this.#rounds.wake(0);
  }

  /** Leaves out the jobs of lost claims, because they have not crashed. */
  withoutLost(queue: string, expired: Expired): Expired {
    const tokens = this.#queues.get(queue)?.tokens;
    const jobs = expired.jobs.filter((job) => !tokens?.has(this.#parts.tokenOf(job)));
    if (jobs.length < expired.jobs.length) this.noteExpiry(queue);
    return { ...expired, jobs };
  }

  async close(): Promise<void> {
    await this.#rounds.close();
    this.#health.reset();
  }

  async #round(): Promise<number | undefined> {
    const startedAt = performance.now();
    const due = [...this.#queues].filter(([, { checksLeft }]) => checksLeft > 0);
    try {
      for (const [queue] of due) await this.#check(queue);
      this.#health.reset();
    } catch (error) {
      // The HTTP server makes a store for each request, and does not close it.
      if (asAyesError(error).code === "closed") return undefined;
      this.#health.failed(error, startedAt);
    }
    return due.length > 0 ? CHECK_MS : undefined;
  }

  /** The tokens stay, because a concurrent search for expired leases may still return their jobs. */
  async #check(queue: string): Promise<void> {
    const lost = this.#queues.get(queue) as Lost;
    const jobs = await this.#parts.find(queue, lost.tokens);
    if (jobs.length > 0) await this.#parts.finish(jobs.map((job) => handedBack(job, DEFAULT_POLICY.keepMs)));
    lost.checksLeft = Math.max(0, lost.checksLeft - 1);
  }
}

/**
 * Runs the deletions that are due. Unlike a worker, it holds no connection while it is idle, does not keep the process alive, never
 * dead-letters a job, and does not wait for a job that an open transaction has locked with `keep`.
 */

import { AyesError } from "../api/errors.js";
import type { Swept } from "../api/uploads/uploads.js";
import { Rounds } from "../async/background-loop.js";
import { within } from "../async/deadline.js";
import { KeyedQueue } from "../async/keyed-queue.js";
import type { LoopHealth } from "../diagnostics/outages.js";
import { claimJobs } from "../jobs/claim.js";
import { type ClaimedJob, type Ending, handedBack } from "../jobs/job-store.js";
import type { Jobs } from "../jobs/jobs.js";
import { outcomeOf } from "../jobs/observability/attempt-meter.js";
import { crashOf, DEFAULT_POLICY, failureOf } from "../jobs/policy.js";
import { HEARTBEAT_MS } from "../jobs/worker/leases.js";
import type { Coordinator } from "../participants/coordinator.js";
import { type Deletions, deletionIn, requireCommitted } from "./deletions.js";
import { inTime, type Storage, storageFailure } from "./storage.js";

const POLICY = { ...DEFAULT_POLICY, keepMs: 0, maxAttempts: Number.POSITIVE_INFINITY };
/** The deletions of one claim run concurrently. */
const BATCH = 10;
/** The interval of the polls grows from the first to the last value with the time since this process has asked for a deletion. */
const POLL = { firstMs: 100, lastMs: 5000 };
/** How long `close` waits for its jobs to be handed back. Otherwise their leases expire. */
const CLOSE_MS = 2000;

export class Sweeper {
  readonly storage: Storage;
  readonly #jobs: Jobs;
  readonly #participants: Coordinator | undefined;
  readonly #queue: string;
  readonly #health: LoopHealth;
  readonly #rounds = new Rounds(() => this.#round());
  readonly #passes = new KeyedQueue();
  readonly #closing = new AbortController();
  #requestedAt = Number.NEGATIVE_INFINITY;

  constructor(jobs: Jobs, { name, queue }: Deletions, storage: Storage, participants: Coordinator | undefined) {
    this.#participants = participants;
    this.storage = storage;
    this.#jobs = jobs;
    this.#queue = queue;
    this.#health = jobs.reports.outages.loop(`the files of the uploads "${name}" cannot be cleaned up`);
    // A counter that begins at 1 would hide the first failure.
    jobs.meter.of(queue);
    this.#rounds.wake(POLL.firstMs);
  }

  /** Call this when a deletion may commit soon. */
  expect(): void {
    this.#requestedAt = performance.now();
    this.#rounds.wake(POLL.firstMs);
  }

  /** It follows the pass that is in progress, whose deletions have therefore ended too. */
  async sweep(): Promise<Swept> {
    const swept = { deleted: 0, failed: 0 };
    this.#rounds.wake(await this.#inTurn(swept));
    return swept;
  }

  async close(): Promise<void> {
    this.#closing.abort(new AyesError("closed"));
    void this.#rounds.close();
    await within(CLOSE_MS, this.#inTurn()).catch(() => undefined);
    this.#health.reset();
  }

  async #round(): Promise<number> {
    const startedAt = performance.now();
    try {
      const nextMs = await this.#inTurn();
      this.#health.reset();
      return nextMs;
    } catch (error) {
      return this.#health.failed(error, startedAt);
    }
  }

  #inTurn(swept: Swept = { deleted: 0, failed: 0 }): Promise<number> {
    return this.#passes.run([this.#queue], () => this.#pass(swept));
  }

  /** Resolves with the time until the next pass. It ends after a batch in which every deletion has failed, because the storage may be down. */
  async #pass(swept: Swept): Promise<number> {
    const [{ store }, queue, { signal }] = [this.#jobs, this.#queue, this.#closing];
    signal.throwIfAborted();
    const expired = await store.leases.expired(queue, () => false);
    await this.#finish(expired.jobs.map((job) => ({ ...crashOf(job, POLICY), retryMs: 0 })));
    const request = { queue, limit: BATCH, leaseMs: POLICY.leaseMs, isRenewed: true, allowsSuspects: true };
    for (;;) {
      signal.throwIfAborted();
      const { jobs, nextMs } = await claimJobs(this.#jobs, request);
      const deleted = jobs.length === 0 ? 0 : await this.#run(jobs);
      swept.deleted += deleted;
      swept.failed += jobs.length - deleted;
      if (jobs.length > 0 ? deleted > 0 : nextMs === 0) continue;
      const quietMs = Math.min(POLL.lastMs, performance.now() - this.#requestedAt);
      return Math.max(POLL.firstMs, Math.min(quietMs, jobs.length > 0 ? POLICY.backoffMs(1) : nextMs));
    }
  }

  /** Resolves with the number of files that were deleted. Losing a lease is harmless, because a deletion can be repeated. */
  async #run(jobs: readonly ClaimedJob[]): Promise<number> {
    const { leases } = this.#jobs.store;
    const heartbeat = setInterval(() => leases.renew(jobs).catch(() => undefined), HEARTBEAT_MS);
    const endings = await Promise.all(jobs.map((job) => this.#delete(job))).finally(() => clearInterval(heartbeat));
    await this.#finish(endings);
    return endings.filter(({ kind }) => kind === "done").length;
  }

  async #delete(job: ClaimedJob): Promise<Ending> {
    const [meter, startedAt] = [this.#jobs.meter.of(job.queue), performance.now()];
    let ending: Ending = { kind: "done", job, keepMs: 0, result: undefined };
    let key = "";
    meter.noteClaim(job);
    try {
      const deletion = deletionIn(job);
      key = this.storage.checkKey(deletion.key);
      await inTime(() => requireCommitted(this.#participants, deletion), this.#closing.signal);
      await inTime((signal) => this.storage.delete(key, deletion.reason !== "requested", signal), this.#closing.signal);
    } catch (error) {
      const { message } = storageFailure(this.storage, "delete", key, error);
      ending = this.#closing.signal.aborted ? handedBack(job, 0) : failureOf(job, message, POLICY);
    }
    meter.noteEnd(outcomeOf(ending), performance.now() - startedAt);
    return ending;
  }

  async #finish(endings: readonly Ending[]): Promise<void> {
    if (endings.length === 0) return;
    const { store, reports } = this.#jobs;
    const recorded = await store.writer.finish(endings);
    for (const [index, ending] of endings.entries())
      if (ending.kind === "failed" && recorded[index]) reports.failed(ending, true);
  }
}

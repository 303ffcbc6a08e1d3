/**
 * Runs the deletions that are due. Unlike a worker, it holds no connection while it is idle, does not keep the process alive, never
 * dead-letters a job, and does not wait for a job that an open transaction has locked with `keep`.
 */

import { setMaxListeners } from "node:events";
import { AyesError } from "../../api/errors.js";
import type { Swept } from "../../api/uploads.js";
import { Rounds } from "../../async/background-loop.js";
import { within } from "../../async/deadline.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import { Lazy } from "../../async/lazy.js";
import type { LoopHealth } from "../../diagnostics/outages.js";
import { Bounded } from "../../support/bounded-map.js";
import { tryOr } from "../../support/thrown-values.js";
import { claimJobs } from "../jobs/claim.js";
import { type ClaimedJob, type Ending, handedBack } from "../jobs/job-store.js";
import type { Jobs } from "../jobs/jobs.js";
import { chunksOf } from "../jobs/key-requests.js";
import { outcomeOf } from "../jobs/observability/attempt-meter.js";
import { crashOf, DEFAULT_POLICY, failureOf } from "../jobs/policy.js";
import { HEARTBEAT_MS } from "../jobs/worker/leases.js";
import { CopyGuard } from "./copies.js";
import { deletionIn, queueOf, reportHeld } from "./deletions.js";
import { inTime, meantAfterMove, type Storage, storageFailure } from "./storage.js";
import { Storages } from "./storages.js";

const POLICY = { ...DEFAULT_POLICY, keepMs: 0, maxAttempts: Number.POSITIVE_INFINITY };
/** The deletions of one claim run concurrently. */
const BATCH = 10;
/** The interval of the polls grows from the first to the last value with the time since this process has asked for a deletion. */
const POLL = { firstMs: 100, lastMs: 5000 };
/** How long `close` waits for its jobs to be handed back. Otherwise their leases expire. */
const CLOSE_MS = 2000;
/** The deletions of another storage are reported when they are this late. Passing over them may take this share of the time. */
const FOREIGN = { overdueMs: 30_000, reportEveryMs: 3_600_000, share: 0.1 };
const REMEMBERED_KEYS = 2000;

/** `foreign` stay claimed until the pass ends, so that it reaches the jobs behind them. The storage has denied those in `denied`. */
type Pass = Swept & { running: ClaimedJob[]; foreign: ClaimedJob[]; denied: Set<string> };

export class Sweeper {
  readonly storages: Storages;
  /** The latest new keys of this name, which expose a generator that repeats its ids. */
  readonly newKeys: Bounded<true> = new Bounded(REMEMBERED_KEYS);
  /** The fingerprint of the database must be stored before a dump can contain a deletion. */
  readonly firstCheck: Lazy<unknown> = new Lazy(() => this.#copies.holds());
  readonly #copies: CopyGuard;
  readonly #jobs: Jobs;
  readonly #queue: string;
  readonly #health: LoopHealth;
  readonly #rounds = new Rounds(() => this.#round());
  readonly #passes = new KeyedQueue();
  readonly #closing = new AbortController();
  #requestedAt = Number.NEGATIVE_INFINITY;
  #reportedAt = Number.NEGATIVE_INFINITY;
  #restsUntil = 0;

  constructor(jobs: Jobs, name: string, storage: Storage, detectsCopies: boolean) {
    const queue = queueOf(name);
    this.storages = new Storages(storage);
    this.#copies = new CopyGuard(jobs, queue, detectsCopies);
    setMaxListeners(0, this.closing);
    this.#jobs = jobs;
    this.#queue = queue;
    this.#health = jobs.reports.outages.loop(`the files of the uploads "${name}" cannot be cleaned up`);
    // A counter that begins at 1 would hide the first failure.
    jobs.meter.of(queue);
    this.#rounds.wake(POLL.firstMs);
  }

  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  get detectsCopies(): boolean {
    return this.#copies.isOn;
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
    if (startedAt < this.#restsUntil) return this.#restsUntil - startedAt;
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

  /** Resolves with the time until the next pass. Losing a lease is harmless, because a deletion can be repeated. */
  async #pass(swept: Swept): Promise<number> {
    const pass: Pass = { ...swept, running: [], foreign: [], denied: new Set() };
    const renew = (): unknown =>
      this.#jobs.store.leases.renew([...pass.running, ...pass.foreign]).catch(() => undefined);
    const heartbeat = setInterval(renew, HEARTBEAT_MS).unref();
    try {
      return await this.#drain(pass);
    } finally {
      await this.#leave(pass.foreign).finally(() => clearInterval(heartbeat));
      Object.assign(swept, { deleted: pass.deleted, failed: pass.failed });
    }
  }

  /** It ends after a batch in which the storage has answered no deletion, because that storage may be down. */
  async #drain(pass: Pass): Promise<number> {
    const [{ store }, queue, { signal }] = [this.#jobs, this.#queue, this.#closing];
    signal.throwIfAborted();
    await this.firstCheck.get();
    const progress = (): number => pass.deleted + pass.denied.size + pass.foreign.length;
    const expired = await store.leases.expired(queue, () => false);
    await this.#finish(expired.jobs.map((job) => ({ ...crashOf(job, POLICY), retryMs: 0 })));
    const request = { queue, limit: BATCH, leaseMs: POLICY.leaseMs, isRenewed: true, allowsSuspects: true };
    for (;;) {
      signal.throwIfAborted();
      const { jobs, nextMs } = await claimJobs(this.#jobs, request);
      const before = progress();
      if (jobs.length > 0) await this.#run(jobs, pass);
      if (jobs.length > 0 ? progress() > before : nextMs === 0) continue;
      const quietMs = Math.min(POLL.lastMs, performance.now() - this.#requestedAt);
      return Math.max(POLL.firstMs, Math.min(quietMs, jobs.length > 0 ? POLICY.backoffMs(1) : nextMs));
    }
  }

  async #run(jobs: ClaimedJob[], pass: Pass): Promise<void> {
    const own = jobs.flatMap((job) => {
      const storage = this.storages.meantBy(storageIdIn(job));
      if (!storage) pass.foreign.push(job);
      return storage ? { job, storage } : [];
    });
    pass.running = own.map(({ job }) => job);
    let endings: Ending[] = pass.running.map((job) => handedBack(job, 0));
    try {
      if (own.length === 0 || !(await this.#mayDelete(pass.running))) return;
      endings = await Promise.all(own.map(({ job, storage }) => this.#delete(job, storage, pass)));
      for (const { kind } of endings) pass[kind === "done" ? "deleted" : "failed"] += 1;
    } finally {
      pass.running = [];
      await this.#finish(endings);
    }
  }

  /** A crash of the database must not undo the claims, or the commits before them. A crash before the flush shows in the leases. */
  async #mayDelete(jobs: readonly ClaimedJob[]): Promise<boolean> {
    const { store } = this.#jobs;
    if (await this.#copies.holds()) return false;
    return !(await store.flush?.()) || (await store.leases.renew(jobs)).every((state) => state === "held");
  }

  /** The jobs stay due, so that even a script that runs once a day finds them. */
  async #leave(foreign: readonly ClaimedJob[]): Promise<void> {
    const startedAt = performance.now();
    for (const some of chunksOf(foreign, BATCH)) await this.#finish(some.map((job) => handedBack(job, 0)));
    this.#restsUntil = startedAt + (performance.now() - startedAt) / FOREIGN.share;
    const overdue = foreign.filter((job) => job.startedAt - job.dueAt >= FOREIGN.overdueMs);
    if (overdue.length === 0 || startedAt - this.#reportedAt < FOREIGN.reportEveryMs) return;
    this.#reportedAt = startedAt;
    const [{ label, id }, meant] = [this.storages.first, [...new Set(overdue.map(storageIdIn))].slice(0, 5).join(", ")];
    reportHeld(
      this.#jobs,
      this.#queue,
      `the queue ${this.#queue} has overdue deletions (${overdue.length}) for the storage ${meant}. This process leaves them alone, because it has ${label} with the id ${id}. Start a process with that storage. If the files have moved here, pass the old id to s3() or customStorage(), or add it as a line to the folder's file .ayes-uploads`,
    );
  }

  async #delete(job: ClaimedJob, storage: Storage, { denied }: Pass): Promise<Ending> {
    const [meter, startedAt] = [this.#jobs.meter.of(job.queue), performance.now()];
    let ending: Ending = { kind: "done", job, keepMs: 0, result: undefined };
    let key = "";
    meter.noteClaim(job);
    try {
      const deletion = deletionIn(job);
      key = storage.checkKey(deletion.key);
      const isMoved = deletion.storage !== storage.id && deletion.storage !== storage.label;
      const meant = isMoved ? meantAfterMove(deletion.meant) : deletion.meant;
      const delay = await inTime(() => this.#jobs.sagas.commits.refusalOf(job, 0), this.#closing.signal);
      if (delay) ending = delay;
      else
        await inTime(
          (signal) => storage.delete(key, deletion.reason !== "requested", signal, meant),
          this.#closing.signal,
        );
    } catch (error) {
      const { code, message } = storageFailure(storage, "delete", key, error);
      if (code === "store-refused") denied.add(job.id);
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

function storageIdIn(job: ClaimedJob): string | undefined {
  return tryOr(undefined, () => deletionIn(job).storage);
}

/** A worker of one queue: claims jobs for its free slots and runs them, retries jobs whose lease has expired, and fires schedules. */

import { asAyesError } from "../../../api/errors.js";
import type { WorkerHealth } from "../../../api/jobs.js";
import type { Drained } from "../../../api/queues.js";
import { deferred } from "../../../async/deferred.js";
import type { Semaphore } from "../../../async/semaphore.js";
import { isRefusal, type LoopHealth } from "../../../diagnostics/outages.js";
import { claimJobs } from "../claim.js";
import {
  type ClaimedJob,
  type Ending,
  handedBack,
  type JobStore,
  type KeyAccess,
  type QueueListener,
} from "../job-store.js";
import { type AttemptOutcome, outcomeOf, type QueueMeter } from "../observability/attempt-meter.js";
import type { Policy } from "../policy.js";
import type { JobReports } from "../reports.js";
import type { InternalJobs } from "../sagas/internal-jobs.js";
import { mayBeRefused, type Sagas } from "../sagas/sagas.js";
import { ScheduleTimer } from "../schedule-timer.js";
import type { Task } from "../validation.js";
import { removeDeadLetters } from "./dead-letters.js";
import { WorkerEvents } from "./events.js";
import { healthOf, PROBE_MS } from "./health.js";
import type { Leases } from "./leases.js";
import { PollLoop } from "./poll-loop.js";
import { type Recorded, Recorder } from "./recorder.js";
import { rescue } from "./rescue.js";
import { RunningJob } from "./running-job.js";
import { SkippedTime } from "./skipped-time.js";
import { Slots } from "./slots.js";

/** What the workers of one store share. */
export type Shared = {
  keys: KeyAccess;
  store: JobStore;
  sagas: Sagas;
  internal: InternalJobs;
  leases: Leases;
  reports: JobReports;
  polls: Semaphore;
  writes: Semaphore;
  /** Is called when the ending of an attempt has been written. */
  onEnded(job: ClaimedJob): void;
};

/** A worker stops claiming while this many of its jobs wait for their ending to be written. */
const MAX_UNRECORDED = 1000;
const MIN_ATTEMPTS_AHEAD = 5;
/** How long `drain` retries while the engine is unavailable. */
const DRAIN_PATIENCE_MS = 10_000;
const NEVER = Number.POSITIVE_INFINITY;

/** A crash ends the whole process, so all of its workers run only one suspect at a time. See `crashOf`. */
const suspects = { isRunning: false, skippedBy: new Set<PollLoop>() };

export class Worker {
  readonly task: Task;
  readonly events: WorkerEvents;
  readonly #shared: Shared;
  readonly #meter: QueueMeter;
  readonly #recorder: Recorder;
  readonly #recording: LoopHealth;
  readonly #admitting: LoopHealth;
  readonly #schedule: ScheduleTimer;
  readonly #claiming: PollLoop;
  /** A draining worker has only the loop that claims. */
  readonly #loops: PollLoop[];
  /** A drain names no listener in its claims, because it must also learn when other workers have emptied the queue. */
  readonly #listener: QueueListener | undefined;
  readonly #unsubscribe: () => void;
  /** The jobs whose ending is not recorded yet. */
  readonly #jobs = new Map<RunningJob, Promise<void>>();
  readonly #slots: Slots;
  /** Whether the last claim has found a backlog, and the worker may claim ahead of its free slots. */
  #hasBacklog = false;
  /** Whether a due job was left for lack of a slot, and whether one was withheld by a limit. */
  #needsSlot = false;
  #isWithheld = false;
  #isHandingBack = false;
  /** Once the application has asked for the health, an idle worker claims regularly, so that it notices an outage. */
  #maxIdleMs = NEVER;
  readonly #counts: Drained = { done: 0, failed: 0 };
  readonly #drained = deferred<Drained>();
  readonly #isDraining: boolean;
  readonly #skipped: SkippedTime | undefined;
  #hasBegun = false;
  /** When a draining worker next checks for expired leases. */
  #rescueAt = 0;
  /** How many cancellations were reported, and the check that finds out whether they concern a job of this worker. */
  #cancellations = 0;
  #checking: Promise<void> | undefined;

  constructor(shared: Shared, task: Task, isDraining: boolean) {
    const { queue } = task;
    const { polls, reports } = shared;
    const loop = (consequence: string, poll: () => Promise<number>): PollLoop => {
      const onFailure = (error: unknown, failingMs: number): void => this.#onFailure(error, failingMs);
      return new PollLoop({ poll, polls, health: reports.outages.loop(consequence), onFailure });
    };
    this.task = task;
    this.events = new WorkerEvents(queue, reports);
    this.#shared = shared;
    this.#meter = reports.meter.of(queue);
    this.#isDraining = isDraining;
    this.#skipped = task.skipDelays ? new SkippedTime(shared, queue) : undefined;
    this.#slots = new Slots(task.policy.concurrency);
    this.#recording = reports.outages.loop(
      `the result of a job of queue ${queue} cannot be recorded, so the job may run again`,
    );
    this.#admitting = reports.outages.loop(
      `jobs of queue ${queue} cannot start, because their parents or transactions cannot be read`,
    );
    this.#recorder = new Recorder(shared.sagas, shared.writes, this.#recording);
    this.#recorder.mayGiveUp = isDraining;
    this.#schedule = new ScheduleTimer(shared.keys, queue);
    this.#claiming = loop(`jobs of queue ${queue} cannot be claimed`, () =>
      isDraining ? this.#drain() : this.#claim(),
    );
    const [rescuing, scheduling] = isDraining
      ? []
      : [
          loop(`abandoned jobs of queue ${queue} cannot be rescued`, () => this.#rescue()),
          loop(`queue ${queue} cannot be checked for schedules that are due`, () => this.#schedule.fire()),
        ];
    this.#loops = [this.#claiming, rescuing, scheduling].filter((one) => one !== undefined);
    if (!isDraining && task.policy.keepFailedMs !== undefined) {
      const remove = async (): Promise<number> => (await this.#removeDeadLetters())?.nextMs ?? NEVER;
      this.#loops.push(loop(`dead letters of queue ${queue} cannot be removed`, remove));
    }
    const listener = this.#listenerFor(rescuing, scheduling);
    this.#listener = isDraining ? undefined : listener;
    const unsubscribe = shared.store.subscribe(queue, listener);
    this.#meter.workers.add(this);
    this.#unsubscribe = () => {
      this.#meter.workers.delete(this);
      unsubscribe();
    };
  }

  #listenerFor(rescuing: PollLoop | undefined, scheduling: PollLoop | undefined): QueueListener {
    return {
      ready: () => this.#claiming.wake(),
      leases: () => {
        this.#rescueAt = 0;
        (rescuing ?? this.#claiming).wake();
      },
      cancelled: () => this.#checkCancellations(),
      schedules: () => {
        this.#schedule.invalidate();
        scheduling?.wake();
      },
    };
  }

  /** Resolves when a draining worker has nothing left to do, or is closed. */
  get drained(): Promise<Drained> {
    return this.#drained.promise;
  }

  /** How many jobs are running, or wait for their ending to be written. */
  get unrecorded(): number {
    return this.#jobs.size;
  }

  health(): WorkerHealth {
    const { store, leases } = this.#shared;
    this.#maxIdleMs = PROBE_MS;
    this.#claiming.wake(PROBE_MS);
    return healthOf({
      store,
      leases,
      claiming: this.#claiming,
      recording: this.#recording,
      jobs: [...this.#jobs.keys()],
    });
  }

  /** It may be called again, with an earlier deadline. */
  async close(deadlineMs?: number): Promise<void> {
    const timer = deadlineMs === undefined ? undefined : setTimeout(() => this.#handBack(), deadlineMs);
    for (const loop of this.#loops) loop.close();
    this.#slots.close();
    this.#recorder.mayGiveUp = true;
    await this.#loopsEnded();
    await Promise.all(this.#jobs.values());
    clearTimeout(timer);
    suspects.skippedBy.delete(this.#claiming);
    this.#unsubscribe();
    this.#recording.reset();
    this.#admitting.reset();
    this.#drained.resolve(this.#counts);
  }

  /** After `close`, resolves when each job has ended or its handler has called a `close()` itself. */
  async othersEnded(): Promise<void> {
    await this.#loopsEnded();
    await Promise.all([...this.#jobs].map(([{ scope }, ended]) => Promise.race([ended, scope.closing])));
  }

  #loopsEnded(): Promise<unknown> {
    return Promise.all(this.#loops.map(({ ended }) => ended));
  }

  #handBack(): void {
    this.#isHandingBack = true;
    for (const job of this.#jobs.keys()) job.handBack();
  }

  #checkCancellations(): void {
    this.#cancellations += 1;
    const checking = this.#shared.leases.check().then(() => {
      if (this.#checking === checking) this.#checking = undefined;
    });
    this.#checking = checking;
  }

  #onFailure(error: unknown, failingMs: number): void {
    const isFinal = isRefusal(asAyesError(error)) || failingMs >= DRAIN_PATIENCE_MS;
    if (this.#isDraining && isFinal) this.#drained.reject(error);
  }

  /** Resolves with the time until the next claim. */
  async #claim(): Promise<number> {
    const { queue, policy } = this.task;
    const { leaseMs, globalConcurrency, rateLimit } = policy;
    const slots = this.#slots;
    const isAhead = this.#hasBacklog && slots.isQuick;
    const limit = slots.room(isAhead);
    this.#needsSlot = limit === 0 || this.#jobs.size - slots.size >= MAX_UNRECORDED;
    if (this.#needsSlot) return NEVER;
    const allowsSuspects = !suspects.isRunning;
    if (!allowsSuspects) suspects.skippedBy.add(this.#claiming);
    // A store can send the endings and the claim in one round trip.
    this.#recorder.flush();
    const claimedAt = performance.now();
    const cancellations = this.#cancellations;
    const minAttempts = isAhead ? MIN_ATTEMPTS_AHEAD : undefined;
    const request = {
      queue,
      limit,
      minAttempts,
      leaseMs,
      isRenewed: true,
      allowsSuspects,
      globalConcurrency,
      rateLimit,
      listener: this.#listener,
    };
    const { jobs, nextMs, isWithheld, allowsAhead = false } = await claimJobs(this.#shared, request);
    this.#isWithheld = isWithheld;
    this.#hasBacklog = allowsAhead && jobs.length === limit && mayClaimAhead(policy, jobs);
    const admitted = jobs.some(({ isSuspect }) => isSuspect) ? await this.#admit(jobs) : jobs;
    if (isAhead && this.#hasBacklog) slots.pause();
    // A check that began during the claim has not covered these jobs. This check begins after they have been added.
    if (admitted.length > 0 && cancellations !== this.#cancellations) this.#checkCancellations();
    for (const job of admitted) this.#start(new RunningJob(job, claimedAt, this.task, this.#shared));
    return jobs.length === limit || admitted.length < jobs.length || (isAhead && isWithheld)
      ? 0
      : Math.min(nextMs, this.#maxIdleMs);
  }

  /** Keeps one suspect, and releases the others before any job starts that could kill the process. */
  async #admit(jobs: readonly ClaimedJob[]): Promise<readonly ClaimedJob[]> {
    const kept = suspects.isRunning ? undefined : jobs.find(({ isSuspect }) => isSuspect);
    suspects.isRunning = true;
    const others = jobs.filter((job) => job.isSuspect && job !== kept);
    await Promise.all(others.map((job) => this.#recorder.record(handedBack(job, this.task.policy.keepMs))));
    return jobs.filter((job) => !others.includes(job));
  }

  #start(job: RunningJob): void {
    this.#meter.noteClaim(job.claimed);
    this.#shared.leases.add(job);
    this.#jobs.set(job, this.#run(job));
  }

  async #run(job: RunningJob): Promise<void> {
    const { claimed } = job;
    const slot = this.#slots.take();
    const hasSlot = typeof slot === "boolean" ? slot : await slot;
    if (this.#checking) await this.#checking;
    const isChecked = mayBeRefused(claimed) || this.#shared.sagas.commits.takesTurns(claimed, this.task.policy);
    const refusal = hasSlot && isChecked ? await this.#refusalOf(claimed) : undefined;
    const startedAt = performance.now();
    // The claim may have been in flight when the deadline of `close` passed.
    const runs = hasSlot && !refusal && job.isHeld && !this.#isHandingBack;
    const ending = await (runs ? job.run(this.events, this.#skipped?.until) : job.skip(refusal));

    const tookMs = performance.now() - startedAt;
    const recording = ending && this.#recorder.record(ending);
    if (hasSlot) this.#slots.free(tookMs, claimed.data?.length);
    if (this.#needsSlot) this.#claiming.wake();
    const recorded = recording ? await recording : "recorded";
    this.#noteRecorded(job, ending, recorded);
    if (runs) this.#meter.noteEnd(outcomeAfter(ending, recorded), tookMs);
    // The next suspect may kill the process, which must not cost this job its last attempt.
    if (claimed.isSuspect) freeSuspectSlot();
    await job.cleanUpProgress(ending, recorded);
    this.#jobs.delete(job);
    this.#shared.leases.delete(job);
    this.#shared.onEnded(claimed);
    if (this.#needsSlot || this.#isWithheld || this.#isDraining) this.#claiming.wake();
  }

  /** A job that cannot be checked waits again without using an attempt. */
  async #refusalOf(job: ClaimedJob): Promise<Ending | undefined> {
    const [{ keepMs }, startedAt] = [this.task.policy, performance.now()];
    try {
      const refusal = await this.#shared.sagas.refusalOf(job, keepMs, this.task.policy);
      this.#admitting.reset();
      return refusal;
    } catch (error) {
      return { kind: "released", job, keepMs, delayMs: this.#admitting.failed(error, startedAt), isUnstarted: true };
    }
  }

  #noteRecorded(job: RunningJob, ending: Ending | undefined, recorded: Recorded): void {
    if (recorded === "fenced") {
      job.noteFenced();
      return;
    }
    if (outcomeAfter(ending, recorded) === "done") job.noteDone();
    // After a lost answer, the job may have been cancelled or taken over instead.
    if (recorded === "recorded") job.emitEnd(this.events, ending);
    if (!ending || ending.kind === "done") this.#counts.done += recorded === "failed" ? 0 : 1;
    else this.#claiming.wake(ending.kind === "failed" ? (ending.retryMs ?? NEVER) : ending.delayMs);
    if (ending?.kind !== "failed" || ending.cancels) return;
    this.#counts.failed += 1;
    this.#shared.reports.failed(ending, recorded !== "failed");
  }

  /** Counts the expired leases as failed attempts. Resolves with the time until the next check. */
  async #rescue(): Promise<number> {
    const { failures, nextMs } = await rescue(this.#shared, this.task, this.events);
    for (const failure of failures) {
      this.#shared.reports.failed(failure, true);
      this.events.failed(failure);
      this.#claiming.wake(failure.retryMs ?? NEVER);
    }
    return nextMs;
  }

  async #removeDeadLetters(): Promise<{ removed: number; nextMs: number } | undefined> {
    const { queue, policy } = this.task;
    if (policy.keepFailedMs === undefined) return undefined;
    return removeDeadLetters(this.#shared, queue, policy.keepFailedMs, () => this.#claiming.isClosed);
  }

  /** The queue is drained when a claim finds nothing, although all earlier jobs had been recorded before it. */
  async #drain(): Promise<number> {
    if (performance.now() >= this.#rescueAt) this.#rescueAt = performance.now() + (await this.#rescue());
    const { sagas } = this.#shared;
    if (!this.#hasBegun) await Promise.all([this.#schedule.fire(), sagas.teardowns.scan()]);
    this.#hasBegun = true;
    const wasIdle = this.#jobs.size === 0;
    // The end of a saga can still lead to a compensation in this queue.
    if (wasIdle && sagas.isBusy) await sagas.catchUp();
    const nextMs = await this.#claim();
    if (this.#jobs.size > 0 || this.#isWithheld) return Math.min(nextMs, this.#rescueAt - performance.now());
    if (!wasIdle || nextMs === 0 || (await this.#skipped?.skip())) return 0;
    // A dead letter may have blocked its group.
    if ((await this.#removeDeadLetters())?.removed) return 0;
    this.#drained.resolve(this.#counts);
    return NEVER;
  }
}

/** A job that is claimed ahead would use up a shared limit while it waits, and loses an attempt if the process dies. */
function mayClaimAhead({ globalConcurrency, rateLimit, maxAttempts }: Policy, latest: readonly ClaimedJob[]): boolean {
  if (latest.some((job) => (job.maxAttempts ?? maxAttempts) < MIN_ATTEMPTS_AHEAD)) return false;
  return globalConcurrency === undefined && rateLimit === undefined && maxAttempts >= MIN_ATTEMPTS_AHEAD;
}

function outcomeAfter(ending: Ending | undefined, recorded: Recorded): AttemptOutcome {
  return recorded === "fenced" || recorded === "failed" ? "discarded" : outcomeOf(ending);
}

function freeSuspectSlot(): void {
  suspects.isRunning = false;
  for (const loop of suspects.skippedBy) loop.wake();
  suspects.skippedBy.clear();
}

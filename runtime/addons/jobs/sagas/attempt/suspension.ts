/** Hands the promises of steps to the handler, and suspends the job when the handler awaits nothing but paused steps. */

import { AyesError } from "../../../../api/errors.js";
import { LIMITS } from "../../../../api/limits.js";
import { deferred } from "../../../../async/deferred.js";
import { NoticingPromise } from "../../../../async/noticing-promise.js";
import { isUnhandled } from "../../../../async/reported-errors.js";
import { observeStartedWork } from "../../../../async/started-work.js";
import { compact } from "../../../../support/defined-properties.js";
import { messageOf } from "../../../../support/thrown-values.js";
import type { StepError } from "../../job-store.js";
import { DAY_MS } from "../../policy.js";
import { handledChildren } from "../failures.js";
import { freeGroups, type Transit } from "../teardown.js";
import type { Call } from "./call.js";
import { CHILD_CHECK_MS, type Outcome, type Pause, type Reached, type StepHost, timerNow } from "./host.js";
import type { Journal } from "./journal.js";
import type { ReceivedFailures } from "./received-failures.js";

/** How long the suspension waits for work of the handler that is not a step, such as a query after a race or in a `finally` block. */
const OTHER_WORK_MS = 5000;
const MIN_LINGER_MS = 500;
/** When a job that could not free the group of a failed child tries again. */
const FREEING_RETRY_MS = 5000;
/** A suspended job is replayed after this multiple of the time for which its steps have not changed. That makes nine replays in ten years. */
const REPLAY_FACTOR = 4;

/** `retries` is set for a step or call with the option `retry`, and `call` for a step within a call. */
export type Traits = { isWait: boolean; retries: boolean; call: Call | undefined };
/** `isForgotten` is set when only Ayes awaits the step. `failuresBefore` counts the failures that had arrived when the step was first awaited. */
export type Step = Traits & {
  name: unknown;
  promise: NoticingPromise<unknown>;
  isForgotten?: true;
  failuresBefore?: number;
};

export class Suspension {
  state: "running" | "suspended" | "ending" = "running";
  readonly #host: StepHost;
  readonly #journal: Journal;
  /** The steps whose promises have not settled. Those that wait for a time, an event or a child are also paused. */
  readonly #open = new Set<Step>();
  readonly #paused = new Map<unknown, Pause>();
  readonly #failures: ReceivedFailures;
  readonly #backoffs = new Set<NodeJS.Timeout>();
  /** The latest failure of each step that is in its backoff. */
  readonly #stepErrors = new Map<unknown, StepError>();
  readonly #ended = deferred();
  /** The number of operations in progress that are not steps. */
  holds = 0;
  /** The number of branches of the handler that have gone on to other work, and have not awaited a step since. */
  #busyBranches = 0;
  /** Is set while the handler reacts to a step that has settled. */
  #reaction: { awaitsStep: boolean } | undefined;
  /** When a step has last begun or settled, by `performance.now()`. */
  #activeAt = 0;
  #timer: NodeJS.Timeout | undefined;
  #hasGoneOn = false;
  #hasThrown = false;

  constructor(host: StepHost, journal: Journal, failures: ReceivedFailures) {
    this.#failures = failures;
    this.#host = host;
    this.#journal = journal;
  }

  get hasRunningSteps(): boolean {
    return this.#open.size > this.#paused.size;
  }

  watch(name: unknown, work: Promise<Outcome>, traits: Traits): Promise<unknown> {
    const promise = new NoticingPromise<unknown>((resolve, reject) => {
      const onOutcome = (outcome: Outcome): void =>
        this.#journal.order.settle(outcome.row, () => {
          this.#failures.noteOutcome(step, outcome, this.#open.size === 1);
          this.#settle(step, () => ("error" in outcome ? reject(outcome.error) : resolve(outcome.value)));
        });
      work.then(onOutcome, (error: unknown) => onOutcome({ error }));
    });
    const step: Step = { name, promise, ...traits };
    this.#open.add(step);
    this.#activeAt = performance.now();
    promise.onHeard = () => {
      step.failuresBefore ??= this.#failures.all.length;
      if (!this.#open.has(step)) return;
      if (this.#reaction) this.#reaction.awaitsStep = true;
      else if (this.#busyBranches > 0) this.#busyBranches -= 1;
      this.#check();
    };
    return promise;
  }

  /** A wait that has lost a race looks like a wait that `Promise.all` still needs. Only the handler's reaction tells them apart. */
  #settle(step: Step, settle: () => void): void {
    this.#open.delete(step);
    this.#activeAt = performance.now();
    this.#check();
    if (this.#open.size === 0) this.#busyBranches = 0;
    if (this.#paused.size === 0 && ![...this.#open].some(({ isWait }) => isWait)) {
      settle();
      return;
    }
    const reaction = { awaitsStep: false };
    this.#reaction = reaction;
    observeStartedWork(settle, (hasStartedWork) => {
      this.#reaction = undefined;
      if (hasStartedWork && !reaction.awaitsStep) this.#busyBranches += 1;
    });
  }

  pause(kind: Pause["kind"], name: string, until: number | undefined): void {
    this.#paused.set(name, { kind, name, ...compact({ until }) });
    this.#check();
  }

  resume(name: string): void {
    this.#paused.delete(name);
    this.#stepErrors.delete(name);
  }

  /** Resolves when the selected steps and calls that the handler has not awaited have had all their attempts, even if that suspends the job. */
  awaitForgotten(isSelected: (step: Traits) => boolean): Promise<unknown> | undefined {
    const forgotten = [...this.#open].filter((step) => isSelected(step) && (step.isForgotten || !step.promise.isHeard));
    for (const step of forgotten) step.isForgotten = true;
    return forgotten.length > 0 ? Promise.allSettled(forgotten.map(({ promise }) => promise)) : undefined;
  }

  /** Resolves when the next attempt of a step is due. It never settles if the job is suspended or the handler ends before that. */
  async backOff({ row, isNested }: Reached, until: number): Promise<void> {
    const { name, failures: attempt = 1, finishedAt: at = 0, error = "" } = row;
    this.#stepErrors.set(name, { step: name, attempt, at, error });
    const leftMs = (): number => until - timerNow(this.#host);
    this.pause("sleep", name, until);
    await new Promise<void>((resolve) => {
      if (leftMs() <= 0) resolve();
      else if (leftMs() < DAY_MS) this.#backoffs.add(setTimeout(resolve, leftMs()).unref());
    });
    if (this.state !== "running" && !isNested) await new Promise(() => undefined);
    this.resume(name);
    const reason = this.#host.whyNotRunning();
    if (reason) throw new AyesError("declined", reason);
  }

  /** The job is not suspended while this work is in progress. */
  hold<T>(work: Promise<T>): Promise<T> {
    const end = (): void => {
      this.holds -= 1;
      this.#check();
    };
    this.holds += 1;
    work.then(end, end);
    return work;
  }

  /** Call this when the handler has ended. It waits for the running steps, and resolves with the errors that the handler has not seen. */
  async end(hasReturned: boolean): Promise<unknown[]> {
    this.#journal.order.stopExpecting();
    this.#busyBranches = 0;
    const forgotten = this.awaitForgotten(({ isWait }) => hasReturned && !isWait);
    if (forgotten) await forgotten;
    this.state = "ending";
    this.#hasThrown = !hasReturned;
    if (!this.#isIdle) await this.#ended.promise;
    const { all } = this.#failures;
    // Node reports a rejection, and a late listener, only after the current microtasks.
    if (all.length > 0) await new Promise(setImmediate);
    return all.flatMap(({ step, error }) => (isIgnored(step, error) || step.isForgotten ? [error] : []));
  }

  /** Whether the handler has thrown while one of its branches awaits this step. */
  isAbandoned(name: string): boolean {
    return this.#hasThrown && [...this.#open].some((step) => step.name === name && step.promise.isHeard);
  }

  /** Call this when the attempt is over. */
  stop(): void {
    for (const timer of [this.#timer, ...this.#backoffs]) clearTimeout(timer);
  }

  /** The handler has gone on after the suspension, so it was awaiting other work. The next run waits twice as long as that has taken. */
  wentOn(what: string): void {
    if (this.#hasGoneOn) return;
    this.#hasGoneOn = true;
    const { job, reports, deadlineMs } = this.#host;
    reports.wentOn(job, what);
    const lingerMs = Math.ceil(Math.min(deadlineMs / 2, MIN_LINGER_MS + 2 * (performance.now() - this.#activeAt)));
    this.#journal.resume(lingerMs).catch((error: unknown) => reports.notResumed(job, messageOf(error)));
  }

  get #isIdle(): boolean {
    return this.holds === 0 && !this.hasRunningSteps;
  }

  /** The handler first gets the chance to start its next step. */
  #check(): void {
    if (!this.#isIdle) return;
    if (this.state === "ending") this.#ended.resolve();
    else if (this.#open.size > 0) setImmediate(() => this.#suspendIfIdle());
  }

  #suspendIfIdle(): void {
    if (this.state !== "running" || !this.#isIdle) return;
    const pauses = [...this.#open].flatMap(({ promise, name }) => (promise.isHeard && this.#paused.get(name)) || []);
    if (pauses.length === 0) return;
    const otherWorkMs = this.#busyBranches > 0 ? OTHER_WORK_MS : 0;
    const lingerUntil = this.#activeAt + Math.max(otherWorkMs, this.#journal.lingerMs);
    // Steps that keep settling must not keep the job running until its attempt times out.
    const { job, deadlineMs } = this.#host;
    const leftMs = Math.min(lingerUntil - performance.now(), job.startedAt + 0.75 * deadlineMs - this.#host.now());
    clearTimeout(this.#timer);
    if (leftMs > 0) this.#timer = setTimeout(() => this.#suspendIfIdle(), leftMs).unref();
    else this.#suspend(pauses);
  }

  #suspend(pauses: Pause[]): void {
    const host = this.#host;
    this.state = "suspended";
    for (const { step, row, error } of this.#failures.all) {
      if (!isIgnored(step, error)) continue;
      // The awaited event may depend on the failed step. Another attempt repeats that step, unless its failure is final.
      if (!row?.thrown) host.interrupt(error);
      else if (!row.child) host.reports.unawaitedFailure(host.job, messageOf(error));
    }
    const now = host.now();
    const delays = pauses.map(({ kind, until = now + LIMITS.ttlMs }) =>
      kind === "child" ? CHILD_CHECK_MS : until - now,
    );
    // Other work of the handler may still be open. `wentOn` resumes the job after it, unless the process ends first.
    const changedAt = Math.max(...this.#journal.known.map(({ startedAt, finishedAt = startedAt }) => finishedAt));
    delays.push(Math.max(host.deadlineMs, REPLAY_FACTOR * (now - changedAt)));
    const latest = [...this.#stepErrors.values()].sort((one, other) => one.at - other.at).at(-1);
    const suspend = (maxMs: number = LIMITS.ttlMs): void =>
      host.suspend(Math.max(0, Math.min(maxMs, ...delays)), pauses, latest);
    const awaited = [...this.#open].filter(({ promise, isForgotten }) => promise.isHeard && !isForgotten);
    const marking = this.#journal.strict ? this.#failures.noteSuspension(awaited) : undefined;
    // A mark that cannot be stored has interrupted the attempt, which then fails instead of being suspended.
    if (marking) void marking.catch(() => undefined).then(() => this.#freeGroups(suspend));
    else this.#freeGroups(suspend);
  }

  #freeGroups(suspend: (maxMs?: number) => void): void {
    const [host, { run, known, repair, strict }] = [this.#host, this.#journal];
    const handled = handledChildren(known, { repair, strict });
    const commit = (work: Transit): Promise<void> => this.#journal.inTurn((t) => host.sagas.teardowns.within(t, work));
    if (handled.length === 0) suspend();
    else
      freeGroups({ ...host, commit }, run, handled).then(
        () => suspend(),
        () => suspend(FREEING_RETRY_MS),
      );
  }
}

function isIgnored(step: Step, error: unknown): boolean {
  return !step.promise.isHeard || isUnhandled(error);
}

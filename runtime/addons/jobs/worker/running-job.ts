/** One attempt of a job in this process: runs its handler, and turns the outcome into the ending of its lease. */

import { AyesError, reasonOf } from "../../../api/errors.js";
import type { Job, JobAttempt } from "../../../api/jobs.js";
import type { Undoing } from "../../../api/sagas.js";
import type { ReturningStore, StoreFunction, StoreFunctionOptions, StoreTransaction } from "../../../api/store.js";
import type { FunctionResult } from "../../../api/transactions.js";
import { currentScope } from "../../../async/nesting.js";
import { decodePayload, withoutTags } from "../../../encoding/payloads.js";
import { CANCELLED_BY_HANDLER } from "../../../support/job-reasons.js";
import { messageOf, reportOf } from "../../../support/thrown-values.js";
import { parsedBy } from "../../../validation/schemas.js";
import { abortForLostLease, LEASE_LOST } from "../../databases/jobs/job-tables.js";
import { draftOf, settledResult } from "../job-draft.js";
import {
  type ClaimedJob,
  type Ending,
  handedBack,
  type JobStore,
  type KeyAccess,
  type LeaseState,
} from "../job-store.js";
import { startAttempt } from "../observability/spans.js";
import { storedResult } from "../outcomes.js";
import { deadLetterOf, type Failure, failureOf } from "../policy.js";
import { type JobReports, nameOf } from "../reports.js";
import { Steps } from "../sagas/attempt/steps.js";
import { undoingOf } from "../sagas/inspection.js";
import { digest, stepUndoneBy } from "../sagas/layout.js";
import type { Sagas } from "../sagas/sagas.js";
import { checkDuration, type Task } from "../validation.js";
import { alreadyCompleted, ENDED, HandlerEnded, NO_ID, NOT_AWAITED, notCommitted } from "./attempt-errors.js";
import { attemptOf, type WorkerEvents } from "./events.js";
import { HandlerScope } from "./handler-scope.js";
import { ProgressWriter } from "./progress-writer.js";
import type { Recorded } from "./recorder.js";

const DATA = (): string => "the data of the job";

type Context = { keys: KeyAccess; store: JobStore; sagas: Sagas; reports: JobReports };

export class RunningJob {
  readonly claimed: ClaimedJob;
  readonly scope: HandlerScope = new HandlerScope();
  /** When the request began that last extended the lease, by `performance.now()`. */
  renewedAt: number;
  /** Created by the first `job.progress()`. */
  #progress: ProgressWriter | undefined;
  readonly #task: Task;
  readonly #context: Context;
  /** Created on first use, because that takes longer than all else that a job needs here. */
  #controller: AbortController | undefined;
  #abortReason: AyesError | undefined;
  #lease: LeaseState | "completed" = "held";
  /** The transactions that the handler has begun, which it may have forgotten to await. */
  readonly #transactions: Promise<unknown>[] = [];
  /** Those that are committing. A heartbeat or another commit can then find the job gone although its lease was never lost. */
  readonly #committing = new Set<unknown>();
  /** The ending that the handler or one of its steps has chosen. It counts whatever the handler does afterwards. */
  #chosen: Ending | undefined;
  /** Ends the attempt. It is undefined before the handler starts and after the attempt has ended. */
  #settle: ((ending: Ending | undefined) => void) | undefined;
  #hasStarted = false;
  #isStarting = false;
  /** Created by the first step. */
  #steps: Steps | undefined;
  /** See `SkippedTime`. */
  #skippedUntil = 0;
  /** The job as the listeners get it, and its result before it is encoded. */
  #shown: JobAttempt<unknown>;
  #result: unknown;
  #undoing: Undoing | undefined;
  readonly #receivedAt = performance.now();

  constructor(claimed: ClaimedJob, claimedAt: number, task: Task, context: Context) {
    this.claimed = claimed;
    this.renewedAt = claimedAt;
    this.#task = task;
    this.#context = context;
    this.#shown = attemptOf(claimed, task.policy, undefined);
  }

  /** A cancelled job keeps its lease until its handler has ended. */
  get needsHeartbeat(): boolean {
    return this.#lease === "held" || this.#lease === "cancelled";
  }

  /** False once the job is known to be cancelled, or its lease to be lost. */
  get isHeld(): boolean {
    return this.#lease === "held";
  }

  get isCompleted(): boolean {
    return this.#lease === "completed";
  }

  /** Resolves when the handler has ended or is abandoned. There is no ending to record if `job.transaction()` has completed the job. */
  run(events: WorkerEvents, skippedUntil = 0): Promise<Ending | undefined> {
    this.#skippedUntil = skippedUntil;
    this.#hasStarted = true;
    return new Promise((resolve) => {
      const { deadlineMs } = this.#task.policy;
      // An answer that arrived while the event loop was blocked still counts.
      const timer = setTimeout(() => setImmediate(() => this.#timeOut()), deadlineMs);
      const span = startAttempt(this.claimed);
      this.#settle = (ending) => {
        this.#settle = undefined;
        clearTimeout(timer);
        this.#steps?.stop();
        this.scope.leave();
        span?.endAttempt(ending);
        resolve(this.#progress?.end().then(() => ending) ?? ending);
      };
      void this.scope.enter(() => (span ? span.run(() => this.#handle(events)) : this.#handle(events)));
    });
  }

  /** Only a recorded ending proves that the job still existed after its last progress. */
  cleanUpProgress(ending: Ending | undefined, recorded: Recorded): Promise<void> | undefined {
    return ending && recorded === "recorded" ? undefined : this.#progress?.cleanUp();
  }

  /** Ends the attempt without running the handler. */
  skip(refusal?: Ending): Ending {
    this.#hasStarted = true;
    return refusal ?? { ...handedBack(this.claimed, this.#task.policy.keepMs), isUnstarted: true };
  }

  /** Call this when the job is known to be done. */
  noteDone(): void {
    this.#steps?.reportLeftovers();
  }

  /** Call this when the ending is known to be recorded. */
  emitEnd(events: WorkerEvents, ending: Ending | undefined): void {
    if (!ending || ending.kind === "done") events.completed(this.#shown, this.#result);
    else if (ending.kind === "failed" && !ending.cancels) events.failed(ending);
  }

  /** Receives the answer to a heartbeat. */
  noteLease(state: LeaseState): void {
    const hasEnded = this.#hasStarted && !this.#settle;
    if (state === "held" || this.#lease !== "held" || hasEnded || this.#committing.size > 0) return;
    if (state === "lost") {
      this.#lose();
      return;
    }
    this.#lease = state;
    this.#abort(new AyesError("job-cancelled", `${nameOf(this.claimed)} was cancelled`));
  }

  /** Call this when a write was fenced off. A lease that was renewed in time cannot have expired, so the job was cancelled. */
  noteFenced(): void {
    if (this.#lease !== "held") return;
    if (performance.now() - this.renewedAt >= this.claimed.leaseMs) this.#lose();
    else this.noteLease("cancelled");
  }

  /** Abandons the handler, and has the job wait again without using an attempt. */
  handBack(): void {
    const detail = `the worker was closed, and ${nameOf(this.claimed)} did not finish within the deadline of close()`;
    this.#abandon(new AyesError("closed", detail, { next: "stop the work, because the job will run again" }), {
      ...handedBack(this.claimed, this.#task.policy.keepMs),
      isClosing: true,
    });
  }

  #timeOut(): void {
    const detail = `the job did not finish within ${this.#task.policy.deadlineMs} ms (the worker's deadlineMs)`;
    const error = new AyesError("timeout", detail);
    if (this.#settle) this.#abandon(error, this.#failure(error));
  }

  /** The attempt ends before the signal is aborted, so that nothing which the handler does in response can count. */
  #abandon(reason: AyesError, ending: Ending | undefined): void {
    if (!this.#settle) return;
    this.#end(ending);
    this.#abort(reason);
  }

  #lose(): void {
    this.#lease = "lost";
    this.#context.reports.lostLease(this.claimed);
    const next = "stop the work, because another worker may be running the job";
    this.#abort(new AyesError("abandoned", `this worker lost its lease on ${nameOf(this.claimed)}`, { next }));
  }

  #abort(reason: AyesError): void {
    this.#abortReason ??= reason;
    this.#controller?.abort(this.#abortReason);
  }

  async #handle(events: WorkerEvents): Promise<void> {
    const { handler, schema } = this.#task;
    try {
      const sent = decodePayload(this.claimed.data ?? "null");
      this.#shown = { ...this.#shown, data: sent };
      if (schema) this.#shown = { ...this.#shown, data: parsedBy(await schema["~standard"].validate(sent), DATA) };
      const { id } = this.claimed;
      if (stepUndoneBy(id)) this.#undoing = withoutTags(await undoingOf(this.#context.keys, id)) as Undoing | undefined;
      events.active(this.#shown);
      this.#isStarting = true;
      const running = handler(this.#job());
      this.#isStarting = false;
      const value = await running;
      // A step that the handler has not awaited must not fail unnoticed.
      const unseen = this.#steps && (await this.#steps.end());
      if (unseen?.length) return await this.#failBy(unseen[0]);
      if (this.#transactions.length === 0) {
        this.#result = value;
        return this.#end(this.#completion(value));
      }
      const last = (await Promise.allSettled(this.#transactions)).at(-1);
      const error = this.isCompleted ? undefined : notCommitted(last);
      this.#end(error && this.#failure(error, error.message));
    } catch (error) {
      // Parallel steps get the chance to store their values.
      if (this.#steps) await this.#steps.end(messageOf(error));
      if (this.#settle) await this.#failBy(error);
    }
  }

  #end(ending: Ending | undefined): void {
    const chosen = this.#chosen ?? ending;
    if (!this.#settle) return;
    if (this.isCompleted && ending?.kind === "failed")
      this.#context.reports.failedAfterCommit(this.claimed, ending.error);
    this.#settle(this.isCompleted ? undefined : chosen);
  }

  #signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#abortReason) this.#controller.abort(this.#abortReason);
    return this.#controller.signal;
  }

  #job(): Job<unknown, ReturningStore["transaction"]> {
    const { id, data, attempt, maxAttempts, sentAt, dueAt } = this.#shown;
    const [signal, saga] = [(): AbortSignal => this.#signal(), (): Steps => this.#saga()];
    return {
      id,
      data,
      attempt,
      undoing: this.#undoing,
      maxAttempts,
      sentAt,
      dueAt,
      progress: async (value) => {
        if (!this.#settle) return;
        this.#progress ??= new ProgressWriter(this.#context, this.claimed, this.#task.policy);
        await this.#progress.report(value);
      },
      get signal() {
        return signal();
      },
      transaction: (work, options) => {
        const run = () => this.#transaction(work, options);
        const ending = this.#steps?.completeWith(run) ?? run();
        this.#transactions.push(ending);
        return ending;
      },
      retryAfter: (ms) => {
        const delayMs = checkDuration(ms, "the delay of job.retryAfter()");
        return this.#choose("retryAfter", { ...this.#about, kind: "released", delayMs });
      },
      fail: (reason = "the handler called job.fail()") => this.#choose("fail", this.#finalFailure(reason)),
      cancel: (reason = "no reason was given") => {
        const failure = deadLetterOf(this.claimed, CANCELLED_BY_HANDLER + messageOf(reason), this.#task.policy);
        return this.#choose("cancel", { ...failure, retryMs: 0, cancels: true });
      },
      child: (name: string, queue: unknown, data: unknown, options?: unknown) =>
        saga().child(name, queue, data, options) as Promise<never>,
      step: (name, work, options) => saga().step(name, work, options) as Promise<never>,
      call: (name, work, options) => saga().call(name, work, options) as Promise<never>,
      sleep: (name, ms) => saga().sleep(name, ms) as Promise<void>,
      waitFor: (name: string, options?: unknown) => saga().waitFor(name, options) as Promise<never>,
    };
  }

  /** The data are decoded again, because the handler may have changed them. */
  async #dryRun(perform: (name: unknown) => Promise<unknown>): Promise<unknown> {
    const { handler, schema } = this.#task;
    const sent = decodePayload(this.claimed.data ?? "null");
    const data = schema ? parsedBy(await schema["~standard"].validate(sent), DATA) : sent;
    const end = (): never => {
      throw new HandlerEnded(`the dry run of ${nameOf(this.claimed)} has ended`);
    };
    const steps = { step: perform, call: perform, sleep: perform, waitFor: perform, child: perform };
    const others = { transaction: perform, progress: async () => undefined, retryAfter: end, fail: end, cancel: end };
    return handler(Object.assign(this.#job(), { data }, steps, others));
  }

  #saga(): Steps {
    this.#steps ??= new Steps({
      ...this.#context,
      job: this.claimed,
      shown: this.#shown,
      signal: this.#signal(),
      deadlineMs: this.#task.policy.deadlineMs,
      code: digest(String(this.#task.handler)).slice(0, 8),
      isStarting: () => this.#isStarting,
      dryRun: (perform) => this.#dryRun(perform),
      skippedMs: Math.max(0, this.#skippedUntil - this.claimed.startedAt),
      now: () => this.claimed.startedAt + Math.round(performance.now() - this.#receivedAt),
      whyNotRunning: () => this.#whyNotRunning(),
      commit: (work, options) => this.#commitStep(work, options),
      suspend: (delayMs, waitingFor, stepError) =>
        this.#end({ ...this.#about, kind: "released", delayMs, waitingFor, stepError }),
      interrupt: (error) => {
        if (!this.#whyNotRunning()) this.#chosen = this.#failure(error);
      },
      fail: (reason) => (this.#chosen ??= this.#finalFailure(reason)),
    });
    return this.#steps;
  }

  /** A step that began before `job.fail()` may still commit, and is then undone like the others. */
  async #commitStep<T>(work: StoreFunction<T>, options?: StoreFunctionOptions): Promise<T> {
    const ended = await this.#context.keys.transaction(async (t) => {
      if (this.#lease !== "held" || !this.#settle) this.#abortUnlessRunning(t);
      draftOf(t).addFirst({ kind: "hold", job: this.claimed });
      const value = await work(t);
      if (currentScope()?.onFinal) t.abort(ENDED);
      return value;
    }, options);
    if (ended.outcome === "committed") return ended.value;
    if (reasonOf(ended.why) === "lease-lost" && this.#settle && this.#transactions.length === 0) this.noteFenced();
    throw AyesError.ofResult(ended);
  }

  #choose(call: string, ending: Ending): never {
    if (this.isCompleted) {
      throw new AyesError("invalid", `job.${call}() has no effect, because job.transaction() has completed the job`);
    }
    const choose = (): void => {
      this.#chosen ??= ending;
    };
    // A transaction function that has read stale values is retried, and what its discarded run has chosen must not count.
    const scope = currentScope();
    if (scope) scope.onFinal ??= choose;
    else choose();
    throw new HandlerEnded(`job.${call}() has ended the handler of ${nameOf(this.claimed)}`);
  }

  async #transaction<T>(work: StoreFunction<T>, options?: StoreFunctionOptions): Promise<FunctionResult<T>> {
    const { keys } = this.#context;
    if (Object(options).id !== undefined) {
      throw new AyesError("invalid", NO_ID);
    }
    if (typeof work !== "function") return keys.transaction(work, options);
    let running: Promise<FunctionResult<T>> | undefined;
    const completing = async (t: StoreTransaction): Promise<T> => {
      this.#committing.delete(running);
      this.#requireRunning(t);
      const value = await settledResult(t, work, true);
      this.#requireRunning(t);
      draftOf(t).addFirst(this.#completion(value));
      this.#committing.add(running);
      return value;
    };
    running = keys.transaction(completing, options);
    try {
      const ended = await running;
      if (ended.outcome === "committed") [this.#lease, this.#result] = ["completed", ended.value];
      if (ended.outcome === "committed" || reasonOf(ended.why) !== "lease-lost") return ended;
      this.#committing.delete(running);
      // The lease may have ended with a parallel transaction, whose answer can arrive later.
      await Promise.allSettled(this.#committing);
      if (this.isCompleted) return { ...ended, why: { code: "declined", detail: alreadyCompleted(this.claimed) } };
      if (this.#whyNotRunning() === NOT_AWAITED) return { ...ended, why: { ...ended.why, detail: NOT_AWAITED } };
      if (this.#settle && this.#transactions.length === 1) this.noteFenced();
      return ended;
    } finally {
      this.#committing.delete(running);
    }
  }

  /** The commit checks the lease too. This spares a function that cannot commit from running. */
  #requireRunning(t: StoreTransaction): void {
    if (currentScope()?.onFinal) t.abort(ENDED);
    this.#abortUnlessRunning(t);
  }

  #abortUnlessRunning(t: StoreTransaction): void {
    const reason = this.#whyNotRunning();
    if (reason === undefined) return;
    if (this.isCompleted || this.#chosen) t.abort(reason);
    abortForLostLease(t, reason);
  }

  #whyNotRunning(): string | undefined {
    if (this.isCompleted) return alreadyCompleted(this.claimed);
    if (this.#chosen) return ENDED;
    if (this.#lease !== "held" || this.#abortReason) return LEASE_LOST;
    return this.#settle ? undefined : NOT_AWAITED;
  }

  #completion(value: unknown): Ending {
    const onDropped = (reason: string): void => this.#context.reports.droppedResult(this.claimed, reason);
    return { ...this.#about, kind: "done", result: storedResult(value, onDropped) };
  }

  /** Every replay would throw the final failure of a step again, so the job is not retried. A chosen ending needs no backoff. */
  async #failBy(thrown: unknown): Promise<void> {
    // If this fails, the failures stay final.
    if (this.#steps) await this.#steps.reconsider(thrown).catch(() => undefined);
    const received = this.#steps?.received;
    const error = received?.originalOf(thrown) ?? thrown;
    const isFinal = received?.blame(thrown) || this.#chosen;
    const ending = isFinal ? this.#finalFailure(error, received?.whyFinal) : this.#failure(error);
    const chosen = (this.#chosen ?? ending) as Failure;
    if (this.#steps && this.isHeld && chosen.kind === "failed" && chosen.retryMs === undefined) {
      this.#chosen = chosen;
      if (await this.#steps.review(chosen === ending ? thrown : chosen.cause?.thrown))
        this.#chosen = { ...this.#about, kind: "released", delayMs: 0 };
    }
    this.#end(ending);
  }

  #finalFailure(thrown: unknown, whyFinal?: string): Failure {
    const error = reportOf(thrown).replace(/$/m, () => (whyFinal ? ` (${whyFinal})` : ""));
    return deadLetterOf(this.claimed, error, this.#task.policy, { thrown, job: this.#shown });
  }

  #failure(thrown: unknown, error: string = reportOf(thrown)): Ending {
    return failureOf(this.claimed, error, this.#task.policy, { thrown, job: this.#shown });
  }

  get #about(): Pick<Ending, "job" | "keepMs"> {
    return { job: this.claimed, keepMs: this.#task.policy.keepMs };
  }
}

/** Runs the functions of `job.step()` and `job.call()`, stores their outcomes, and retries them if they have the option `retry`. */

import type { Value as Encoded } from "../../../../../actors/transaction.js";
import { AyesError } from "../../../../api/errors.js";
import type { StoreTransaction } from "../../../../api/store.js";
import { Semaphore } from "../../../../async/semaphore.js";
import { encodePayload } from "../../../../encoding/payloads.js";
import type { Branches } from "../../../../participants/branches.js";
import { isInstance, messageOf, reportOf } from "../../../../support/thrown-values.js";
import { pendingTxn } from "../../commits/pending-commits.js";
import { settledResult } from "../../job-draft.js";
import { isTooLarge } from "../../key-requests.js";
import { inStepSpan } from "../../observability/spans.js";
import { idempotencyKey, type StepRow } from "../layout.js";
import { errorText, restoredError, storedError } from "../stored-errors.js";
import type { Call, Step } from "../validation.js";
import { callWithin } from "./call.js";
import { type Outcome, type Reached, type StepHost, timerNow } from "./host.js";
import type { Journal } from "./journal.js";
import type { Suspension } from "./suspension.js";

/** The stored deadline of a call is this much later than its timeout, because the commit before the call takes time too. */
const COMMIT_ALLOWANCE_MS = 1000;
/** So many steps of a job run at the same time. Each has a deadline, which must not pass while it waits for the commits of the others. */
const STEP_CONCURRENCY = 32;

export class Actions {
  readonly #host: StepHost;
  readonly #journal: Journal;
  readonly #suspension: Suspension;
  readonly #steps = new Semaphore(STEP_CONCURRENCY);

  constructor(host: StepHost, journal: Journal, suspension: Suspension) {
    this.#host = host;
    this.#journal = journal;
    this.#suspension = suspension;
  }

  step(reached: Reached, step: Step): Promise<Outcome> {
    return this.#retrying(reached, step, () => this.#steps.run(() => this.#tryStep(reached, step)));
  }

  call(reached: Reached, call: Call): Promise<Outcome> {
    return this.#retrying(reached, call, () => this.#tryCall(reached, call));
  }

  async #retrying(reached: Reached, action: Step | Call, attempt: () => Promise<StepRow>): Promise<Outcome> {
    const journal = this.#journal;
    // A step that has used up its attempts runs again only after a retry by hand, which starts the count again.
    if (reached.row.state === "failed" && !reached.row.retryAt) reached.row = { ...reached.row, failures: undefined };
    for (;;) {
      const { name, retryAt } = reached.row;
      if (retryAt !== undefined) {
        journal.order.forget(name);
        await this.#suspension.backOff(reached, retryAt);
      }
      reached.row = { ...reached.row, retryAt: undefined };
      try {
        return journal.outcomeOf(await inStepSpan(this.#host.job, reached.row, attempt));
      } catch (error) {
        journal.order.release(name);
        await this.#storeFailure(reached, error, action);
        if (!action.retry) return this.#plainFailure(reached.row, error);
        this.#report(reached.row, error);
        if (reached.row.thrown) return journal.outcomeOf(reached.row);
      }
    }
  }

  /** With `strict`, the failure can become final. So the first run gets the same kind of error as the replays, and takes the same path. */
  #plainFailure(row: StepRow, error: unknown): Outcome {
    if (!this.#journal.strict) return { row, error };
    const stack = isInstance(error, Error) && { stack: error.stack };
    return { row, error: Object.assign(restoredError(storedError(error)), stack), original: error };
  }

  #report({ kind, name, failures = 1, retryAt }: StepRow, error: unknown): void {
    const host = this.#host;
    const retryMs = retryAt && Math.max(0, retryAt - timerNow(host));
    host.reports.stepFailed(host.job, { kind, name, attempt: failures, retryMs }, reportOf(error));
  }

  /** Rejects with the error if the attempt of the job is over. The failure then does not count for the step. */
  async #storeFailure(reached: Reached, error: unknown, action: Step | Call): Promise<void> {
    const [journal, { retry }] = [this.#journal, action];
    const row: StepRow = { ...reached.row, state: "failed", finishedAt: this.#host.now(), error: errorText(error) };
    if (this.#host.whyNotRunning()) {
      // Without this write, the compensation only waits for the deadline. The call's own error matters more.
      if (row.kind === "call" && reached.row.state === "failed")
        await journal.inTurn((t) => journal.write(t, row)).catch(() => undefined);
      throw error;
    }
    if (retry) {
      row.failures = (row.failures ?? 0) + 1;
      const isAborted = row.kind === "step" && isInstance(error, AyesError) && error.code === "declined";
      if (isAborted || row.failures >= retry.maxAttempts) row.thrown = storedError(error);
      else {
        const backoffMs = retry.backoffMs(row.failures, { thrown: error, job: this.#host.shown });
        Object.assign(row, { retryAt: timerNow(this.#host) + backoffMs, position: undefined });
      }
    }
    const undo = row.thrown && "undoIfFailed" in action && action.undoIfFailed ? action.undo : undefined;
    const write = (t: StoreTransaction): StepRow => {
      const failed = row.retryAt ? row : journal.settled({ ...reached, row }, "failed");
      return undo ? journal.writeUndone(t, failed, undo) : journal.write(t, failed);
    };
    reached.row = await journal.inTurn(write).catch(() => journal.interrupt(error));
  }

  async #tryStep(reached: Reached, { work, undo, pivot, options }: Step): Promise<StepRow> {
    const journal = this.#journal;
    const run = async (t: StoreTransaction): Promise<StepRow> => {
      journal.order.release(reached.row.name);
      const value = encoded(await settledResult(t, work), reached.row);
      const txn = pendingTxn((t as { openBranches?: Branches }).openBranches);
      return journal.write(t, { ...journal.settled(reached, "done"), error: undefined, txn, pivot }, { value, undo });
    };
    try {
      return await journal.commit(run, options);
    } catch (error) {
      // Only the next attempt of the job can see whether the step has committed.
      if (isInstance(error, AyesError) && error.outcome === "unknown") journal.interrupt(error);
      throw error;
    }
  }

  /** Leaves the state `failed` in `reached` only if it is certain that no value was stored. */
  async #tryCall(reached: Reached, { work, undo, deadlineMs }: Call): Promise<StepRow> {
    const [host, journal, before] = [this.#host, this.#journal, reached.row];
    let deadline = 0;
    const start = (t: StoreTransaction): StepRow => {
      deadline = host.now() + deadlineMs + COMMIT_ALLOWANCE_MS;
      const until = Math.max(deadline, before.until ?? 0);
      return journal.write(t, { ...before, state: "started", until, finishedAt: undefined }, { undo });
    };
    const started = await journal.inTurn(start).catch((error: unknown) => journal.interrupt(error));
    const timeoutMs = Math.min(deadlineMs, deadline - host.now());
    const key = idempotencyKey(journal.run, started);
    const scope = { attempt: host, name: started.name };
    const answer = await callWithin(timeoutMs, host.signal, scope, (signal) => work({ key, signal }));
    // An attempt that has ended in time is finished. The deadline of an earlier attempt stays.
    reached.row = { ...started, state: "failed", until: answer.isUnfinished ? started.until : before.until };
    if ("error" in answer) throw answer.error;
    const value = this.#valueOfCall(answer.value, started);
    try {
      return await journal.inTurn((t) =>
        journal.write(t, { ...journal.settled(reached, "done"), error: undefined }, { value }),
      );
    } catch (error) {
      if (isTooLarge(error)) this.#failUnstorable(started, error);
      reached.row = started;
      return journal.interrupt(error);
    }
  }

  #valueOfCall(value: unknown, row: StepRow): Encoded | undefined {
    try {
      return encoded(value, row);
    } catch (error) {
      return this.#failUnstorable(row, error);
    }
  }

  /** Another attempt would act again, and return the same kind of value. */
  #failUnstorable({ name }: StepRow, cause: unknown): never {
    const detail = `call "${name}" has run and is not repeated, but its value cannot be stored: ${messageOf(cause)}`;
    const error = new AyesError(isTooLarge(cause) ? "too-large" : "invalid", detail);
    this.#host.fail(error);
    throw error;
  }
}

function encoded(value: unknown, { name, kind }: StepRow): Encoded | undefined {
  return value === undefined ? undefined : encodePayload(value, `the value of ${kind} "${name}"`);
}

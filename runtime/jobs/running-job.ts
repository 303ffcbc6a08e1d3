/** Runs the handler of one job, and ends the job by what comes of it. */

import { AyesError } from "../api/errors.js";
import type { Job, JobHandler } from "../api/jobs.js";
import type { Value } from "../api/operations.js";
import type { Store, StoreFunction, StoreFunctionOptions } from "../api/store.js";
import type { FunctionResult } from "../api/transactions.js";
import { withinOrThrow } from "../async/deadline.js";
import type { LoopHealth } from "../diagnostics/outages.js";
import { warn } from "../diagnostics/warnings.js";
import { reportOf } from "../support/thrown-values.js";
import type { Removal } from "./batched-removal.js";
import { fail } from "./completion.js";
import { leave, letGo, type Taken } from "./transitions.js";
import type { Policy } from "./validation.js";

type Run = Store["transaction"];

const LOST =
  "this worker no longer holds the lease on the job: the job timed out, was removed, or its worker missed its heartbeats";
const UNFINISHED = "the handler returned, but its job.transaction() did not commit";

/** How a worker records the end of its jobs. `store` limits the concurrency of these writes. */
export type Completion = { store: Pick<Store, "transaction">; removal: Removal; health: LoopHealth };

export class RunningJob {
  readonly #store: Pick<Store, "transaction">;
  readonly #completion: Completion;
  readonly #taken: Taken;
  readonly #policy: Policy;
  readonly #late = new AbortController();
  /** What has become of its own transactions. */
  #own: "none" | "refused" | "committed" = "none";
  /** Those that it has begun, which it may have forgotten to await. */
  readonly #begun: Promise<unknown>[] = [];

  constructor(store: Pick<Store, "transaction">, completion: Completion, taken: Taken, policy: Policy) {
    this.#store = store;
    this.#completion = completion;
    this.#taken = taken;
    this.#policy = policy;
  }

  /** Runs the handler. Resolves with why the job is not done, if it is not. */
  work(handler: JobHandler<Value, Run>, reading: Promise<Value | undefined>): Promise<string | undefined> {
    return this.#flawOf(async () => {
      const data = await reading;
      // Without data the job is done: this program has slept, and another one has worked it.
      if (data !== undefined) await handler(this.#with(data));
      if (this.#begun.length > 0) await Promise.allSettled(this.#begun);
    });
  }

  /** Removes the job, or has it tried again. Resolves when that is written, another worker has it, or the write is given up. */
  async end(flaw: string | undefined): Promise<void> {
    if (this.#own !== "committed") await this.#end(flaw);
    else if (flaw !== undefined)
      warn("AYES_JOB", `${this.#name} was completed by job.transaction(), but its handler failed afterwards: ${flaw}`);
  }

  #with(data: Value): Job<Value, Run> {
    const { id, row } = this.#taken;
    const transaction: Run = (work, options) => {
      const ending = this.#transaction(work, options);
      this.#begun.push(ending);
      return ending;
    };
    const late = this.#late;
    return {
      id,
      data,
      attempt: row.attempt,
      transaction,
      // Made when it is asked for: that takes longer than all else that a job needs here.
      get signal() {
        return late.signal;
      },
    };
  }

  get #name(): string {
    return `job ${this.#taken.id} of queue ${this.#taken.queue}`;
  }

  /** Why the handler has not done its job. */
  async #flawOf(work: () => Promise<unknown>): Promise<string | undefined> {
    const { deadlineMs } = this.#policy;
    try {
      await withinOrThrow(deadlineMs, work(), () => {
        const detail = `the job did not finish within ${deadlineMs} ms (the worker's deadlineMs)`;
        const late = new AyesError("timeout", detail);
        this.#late.abort(late);
        return late;
      });
      return this.#own === "refused" ? UNFINISHED : undefined;
    } catch (error) {
      return reportOf(error);
    }
  }

  async #transaction<T>(work: StoreFunction<T>, options?: StoreFunctionOptions): Promise<FunctionResult<T>> {
    if (Object(options).id !== undefined)
      throw new AyesError(
        "invalid",
        "job.transaction() does not accept an id, because it already commits at most once for each job",
      );
    if (typeof work !== "function") return this.#store.transaction(work, options);
    if (this.#own === "none") this.#own = "refused";
    const { queue, id, row } = this.#taken;
    const ended = await this.#store.transaction(async (t) => {
      if (!(await letGo(t, this.#taken)))
        return t.abort(this.#own === "committed" ? `${this.#name} is already completed` : LOST);
      const value = await work(t);
      await leave(t, queue, id, row);
      return value;
    }, options);
    if (ended.outcome === "committed") this.#own = "committed";
    return ended;
  }

  /** When the write fails, `health` has the database's reason. The job stays claimed until a worker rescues it. */
  async #end(flaw: string | undefined): Promise<void> {
    const { store, removal, health } = this.#completion;
    if (flaw === undefined) return void (await removal.remove(this.#taken).catch(() => undefined));
    const ended = await fail(store, this.#taken, flaw, this.#policy, { health }).catch(() => undefined);
    if (ended === "lost") return;
    warn("AYES_JOB", `${this.#name} failed on attempt ${this.#taken.row.attempt} and ${fateOf(ended)}: ${flaw}`);
  }
}

function fateOf(recorded: { dueAt: number | undefined } | undefined): string {
  if (!recorded) return "stays claimed until its lease expires, because the failure could not be recorded";
  const { dueAt } = recorded;
  return dueAt === undefined ? "was dead-lettered" : `will be retried at ${new Date(dueAt).toISOString()}`;
}

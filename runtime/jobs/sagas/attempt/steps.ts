/** The calls of a saga's handler in one attempt: replays the steps that are stored, and passes the others to `Actions` or `Waits`. */

import { AyesError } from "../../../api/errors.js";
import { deferred } from "../../../async/deferred.js";
import { propertyOf } from "../../../support/thrown-values.js";
import { childId, type StepRow } from "../layout.js";
import { type KnownSteps, withSteps } from "../sagas.js";
import { checkCall, checkChild, checkSleep, checkStep, checkStepName, checkWait } from "../validation.js";
import { Actions } from "./actions.js";
import { enclosingCall, requireOutsideCall } from "./call.js";
import { type Outcome, type Reached, type StepHost, timerNow } from "./host.js";
import { Journal } from "./journal.js";
import { SettlementOrder } from "./settlement-order.js";
import { Suspension } from "./suspension.js";
import { Waits } from "./waits.js";

/** How long a replay waits for the handler to reach the step that has settled next, before it takes that step to be removed. */
const PATIENCE_MS = 3000;
const WAITING_METHODS: Partial<Record<StepRow["kind"], string>> = { sleep: "sleep", wait: "waitFor", child: "child" };

type Run = (reached: Reached) => Promise<Outcome>;

export class Steps implements KnownSteps {
  blamed: string | undefined;
  readonly #host: StepHost;
  readonly #journal: Journal;
  readonly #suspension: Suspension;
  readonly #actions: Actions;
  /** Created by the first wait. */
  #waits: Waits | undefined;
  readonly #used = new Set<string>();
  /** The calls of `job.transaction()` that are in progress. */
  readonly #completing = new Set<Promise<unknown>>();
  /** Each resolves when a child has been sent or refused. */
  readonly #sends: Promise<void>[] = [];

  constructor(host: StepHost) {
    this.#host = host;
    this.#journal = new Journal(host, new SettlementOrder(Math.min(PATIENCE_MS, host.deadlineMs / 4)));
    this.#suspension = new Suspension(host, this.#journal);
    this.#actions = new Actions(host, this.#journal, this.#suspension);
    withSteps.set(host.job, this);
  }

  step(name: unknown, work: unknown, options: unknown): Promise<unknown> {
    return this.#begin(name, "step", async (reached) => this.#actions.step(reached, await checkStep(work, options)));
  }

  call(name: unknown, work: unknown, options: unknown): Promise<unknown> {
    return this.#begin(name, "call", async (reached) => this.#actions.call(reached, await checkCall(work, options)));
  }

  sleep(name: unknown, ms: unknown): Promise<unknown> {
    return this.#begin(name, "sleep", (reached) => this.#wait(reached, reached.isNew ? checkSleep(ms) : undefined));
  }

  waitFor(name: unknown, options: unknown): Promise<unknown> {
    return this.#begin(name, "wait", (reached) => this.#wait(reached, checkWait(options)));
  }

  child(name: unknown, queue: unknown, data: unknown, options: unknown): Promise<unknown> {
    const sent = deferred();
    const run: Run = async (reached) => {
      const id = childId({ run: this.#journal.run, order: reached.row.order });
      const child = reached.isNew ? await checkChild(id, queue, data, options) : undefined;
      const parent = { queue: this.#host.job.queue, id: this.#host.job.id };
      const { outcome } = await this.#waiting().add(
        reached,
        { child: child && { queue: child.job.queue, parent } },
        child,
      );
      sent.resolve();
      return outcome;
    };
    this.#sends.push(sent.promise);
    return this.#begin(name, "child", run, () => sent.resolve());
  }

  async #wait(reached: Reached, ms: number | undefined): Promise<Outcome> {
    const until = ms === undefined ? undefined : timerNow(this.#host) + ms;
    return (await this.#waiting().add(reached, { until })).outcome;
  }

  #waiting(): Waits {
    this.#waits ??= new Waits(this.#host, this.#journal, this.#suspension);
    return this.#waits;
  }

  get lingerMs(): number {
    return this.#journal.lingerMs;
  }

  stored(): StepRow[] | undefined {
    const { hasRunningSteps, holds } = this.#suspension;
    return hasRunningSteps || holds > this.#completing.size ? undefined : this.#journal.rows;
  }

  /** Returns whether the error that has ended the handler is the final failure of a step, or was caused by such a failure. */
  blame(thrown: unknown): boolean {
    const stepOf = (error: unknown): string | undefined => this.#suspension.stepThatThrew(error);
    const errors = propertyOf(thrown, "errors");
    // `Promise.any` can still succeed while one of its errors is not final.
    const cause = Array.isArray(errors) && errors.every(stepOf) ? errors[0] : propertyOf(thrown, "cause");
    this.blamed = stepOf(thrown) ?? stepOf(cause);
    return this.blamed !== undefined;
  }

  /** Runs `job.transaction()` when all children are sent. A step that begins meanwhile waits, and is refused if the job is completed. */
  completeWith<T>(run: () => Promise<T>): Promise<T> {
    const transaction = this.#sends.length > 0 ? Promise.all(this.#sends).then(run) : run();
    const end = (): boolean => this.#completing.delete(transaction);
    this.#completing.add(transaction);
    transaction.then(end, end);
    return this.#suspension.hold(transaction);
  }

  /** Call this when the handler has ended, with its error if it has thrown. Resolves with the errors of steps that it has not seen. */
  async end(thrown?: string): Promise<unknown[]> {
    if (this.#suspension.state !== "suspended") return this.#suspension.end(thrown === undefined);
    this.#suspension.wentOn(thrown === undefined ? "returned" : `threw ${thrown}`);
    return [];
  }

  stop(): void {
    this.#suspension.stop();
  }

  #begin(name: unknown, kind: StepRow["kind"], run: Run, onOutcome?: () => void): Promise<unknown> {
    if (this.#suspension.state === "suspended") {
      this.#suspension.wentOn(`reached step "${name}"`);
      return new Promise(() => undefined);
    }
    const outcome = this.#replayOrRun(name, kind, run);
    if (onOutcome) outcome.then(onOutcome, onOutcome);
    return this.#suspension.watch(name, outcome, kind in WAITING_METHODS);
  }

  async #replayOrRun(given: unknown, kind: StepRow["kind"], run: Run): Promise<Outcome> {
    const name = checkStepName(given, this.#used);
    const isNested = enclosingCall(this.#host) !== undefined;
    if (kind in WAITING_METHODS) requireOutsideCall(this.#host, `job.${WAITING_METHODS[kind]}("${name}")`);
    if (this.#suspension.state === "ending")
      throw new AyesError("invalid", `step "${name}" cannot start, because the handler has ended`);
    if (this.#completing.size > 0) await Promise.allSettled(this.#completing);
    const reason = this.#host.whyNotRunning();
    if (reason) throw new AyesError("declined", reason);
    try {
      const reached = await this.#journal.reach(name, kind, isNested);
      return isFinal(reached.row) ? this.#journal.outcomeOf(reached.row) : await run(reached);
    } catch (error) {
      this.#journal.order.forget(name);
      throw error;
    }
  }
}

function isFinal({ state, thrown }: StepRow): boolean {
  return state === "done" || state === "timed-out" || (state === "failed" && thrown !== undefined);
}

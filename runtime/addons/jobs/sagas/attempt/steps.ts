/** The calls of a saga's handler in one attempt: replays the steps that are stored, and passes the others to `Actions` or `Waits`. */

import { AyesError, asAyesError } from "../../../../api/errors.js";
import { deferred } from "../../../../async/deferred.js";
import { copyOfPayload } from "../../../../encoding/payloads.js";
import { propertyOf } from "../../../../support/thrown-values.js";
import type { NewJob } from "../../job-store.js";
import { hasFailed, missedFailures, type SeenFailures } from "../failures.js";
import { childId, type StepRow } from "../layout.js";
import { type KnownSteps, withSteps } from "../sagas.js";
import {
  checkCall,
  checkChild,
  checkSleep,
  checkStep,
  checkStepName,
  checkWait,
  copyOfOptions,
} from "../validation.js";
import { Actions } from "./actions.js";
import { type Call, enclosingCall, requireOutsideCall } from "./call.js";
import { reachesAll } from "./dry-run.js";
import { type Outcome, type Reached, type StepHost, timerNow } from "./host.js";
import { Journal } from "./journal.js";
import { ReceivedFailures } from "./received-failures.js";
import { Suspension } from "./suspension.js";
import { Waits } from "./waits.js";

/** Stands for the start of the handler in the field `after` of a row. */
const AT_START = -1;
const WAITING_METHODS: Partial<Record<StepRow["kind"], string>> = { sleep: "sleep", wait: "waitFor", child: "child" };

type Run = (reached: Reached) => Promise<Outcome>;
type Begun = { retries?: boolean; onOutcome?: () => void };

export class Steps implements KnownSteps {
  readonly received: ReceivedFailures;
  readonly #host: StepHost;
  readonly #journal: Journal;
  readonly #suspension: Suspension;
  readonly #actions: Actions;
  /** Created by the first wait. */
  #waits: Waits | undefined;
  readonly #used = new Set<string>();
  /** The steps within calls, each with the attempt of the call that has last begun it. */
  readonly #nested = new Map<unknown, { call: Call; outcome: Promise<Outcome> }>();
  /** The calls of `job.transaction()` that are in progress. */
  readonly #completing = new Set<Promise<unknown>>();
  /** Each resolves when a child has been sent or refused. */
  readonly #sends: Promise<void>[] = [];
  #checks: Promise<void> = Promise.resolve();

  constructor(host: StepHost) {
    this.#host = host;
    this.#journal = new Journal(host);
    this.received = new ReceivedFailures(this.#journal);
    this.#suspension = new Suspension(host, this.#journal, this.received);
    this.#actions = new Actions(host, this.#journal, this.#suspension);
    withSteps.set(host.job, this);
  }

  step(name: unknown, work: unknown, given: unknown): Promise<unknown> {
    const options = copyOfOptions(given);
    const run: Run = async (reached) => this.#actions.step(reached, await checkStep(work, options));
    return this.#begin(name, "step", run, { retries: propertyOf(options, "retry") !== undefined });
  }

  call(name: unknown, work: unknown, given: unknown): Promise<unknown> {
    const options = copyOfOptions(given);
    const run: Run = async (reached) => this.#actions.call(reached, await checkCall(work, options));
    return this.#begin(name, "call", run, { retries: propertyOf(options, "retry") !== undefined });
  }

  sleep(name: unknown, ms: unknown): Promise<unknown> {
    return this.#begin(name, "sleep", (reached) => this.#wait(reached, reached.isNew ? checkSleep(ms) : undefined));
  }

  waitFor(name: unknown, given: unknown): Promise<unknown> {
    const options = copyOfOptions(given);
    return this.#begin(name, "wait", (reached) => this.#wait(reached, checkWait(options)));
  }

  child(name: unknown, queue: unknown, payload: unknown, given: unknown): Promise<unknown> {
    const [data, options] = [copyOfPayload(payload), copyOfOptions(given)];
    const sent = deferred();
    const run: Run = async (reached) => {
      const id = childId({ run: this.#journal.run, order: reached.row.order });
      const isSent = reached.isNew || this.#journal.reopensChild(reached.row);
      const child = isSent ? await checkChild(id, queue, data, options) : undefined;
      if (child && reached.isNew) await this.#requireStartable(child.job);
      const parent = { queue: this.#host.job.queue, id: this.#host.job.id };
      const { outcome } = await this.#waiting().add(
        reached,
        { child: child && { queue: child.job.queue, parent, reusesId: true } },
        child,
      );
      sent.resolve();
      return outcome;
    };
    this.#sends.push(sent.promise);
    return this.#begin(name, "child", run, { onOutcome: () => sent.resolve() });
  }

  /** Children are sent in the order of the calls, which matters within a group. So each check waits for the one before it. */
  #requireStartable(child: NewJob): Promise<void> {
    const { sagas, job } = this.#host;
    const check = this.#checks.then(() => sagas.ancestors.requireStartable(job, child));
    this.#checks = check.catch(() => undefined);
    return check.catch((error: unknown) => {
      throw asAyesError(error).code === "invalid" ? error : this.#journal.interrupt(error);
    });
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

  get awaitsTeardown(): boolean {
    return this.#journal.awaitsTeardown;
  }

  stored(): { run: string; steps: StepRow[] } | undefined {
    const { hasRunningSteps, holds } = this.#suspension;
    const steps = hasRunningSteps || holds > this.#completing.size ? undefined : this.#journal.rows;
    return steps && { run: this.#journal.run, steps };
  }

  failures(): SeenFailures {
    return { ...this.received.summary(), reached: this.#used };
  }

  /** Call this when the job has succeeded. */
  reportLeftovers(): void {
    const { reports, job } = this.#host;
    for (const { kind, name, state, retryAt } of this.#journal.known)
      if (state === "failed" && retryAt !== undefined) reports.droppedRetry(job, kind, name);
  }

  /** Call this with the error that ends the attempt. If no later step depends on the failures in that error, they are no longer final. */
  async reconsider(thrown: unknown): Promise<void> {
    const [journal, { received }] = [this.#journal, this];
    const withheld = received.blame(thrown) ? received.doubtful : [];
    if (withheld.length === 0 || !journal.strict || this.#host.whyNotRunning()) return;
    const rows = journal.known.filter(({ name }) => !this.#nested.has(name));
    // A retry looks like a run in which the failed step was slow. No step outlasts a wait, so the handler may rely on its end after one.
    const failedAt = Math.min(...withheld.map(({ finishedAt = 0 }) => finishedAt));
    if (rows.some(({ kind, finishedAt = -1 }) => kind in WAITING_METHODS && finishedAt >= failedAt)) return;
    const outcomeOf = (row: StepRow): Outcome | undefined =>
      isFinal(row) ? journal.outcomeOf(row) : received.all.find(({ step }) => step.name === row.name);
    await journal.readValues(rows.filter(({ state }) => state === "done"));
    const steps = rows.map((row) => ({ row, outcome: withheld.includes(row) ? undefined : outcomeOf(row) }));
    if (await reachesAll(this.#host, steps, thrown)) await journal.unmark(withheld);
  }

  /**
   * Call this before the job is dead-lettered for this error. Resolves with true if the job must run again instead, because its last retry
   * has left out an older failure that turns out to be unhandled.
   */
  review(thrown: unknown): Promise<boolean> {
    // Without the review, a retry only reopens fewer failures.
    return this.#review(thrown).catch(() => false);
  }

  async #review(thrown: unknown): Promise<boolean> {
    const journal = this.#journal;
    const { repair } = journal;
    this.received.blame(thrown);
    if (!repair || this.#suspension.state === "suspended") return false;
    const missed = journal.strict ? [] : missedFailures(journal.known, repair, this.failures());
    // The id stays, so that one retry reopens each step at most once.
    const extended = { ...repair, orders: [...repair.orders, ...missed] };
    if (missed.length > 0) await journal.inTurn((t) => journal.writeHead(t, extended));
    return missed.length > 0;
  }

  /** Runs `job.transaction()` when all children are sent. A step that begins meanwhile waits, and is refused if the job is completed. */
  completeWith<T>(run: () => Promise<T>): Promise<T> {
    // A call that contains the transaction would wait for itself.
    if (enclosingCall(this.#host)) return this.#complete(run);
    this.received.noteProgress();
    const forgotten = this.#suspension.awaitForgotten(({ retries }) => retries);
    return forgotten ? forgotten.then(() => this.#complete(run)) : this.#complete(run);
  }

  #complete<T>(run: () => Promise<T>): Promise<T> {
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

  #begin(name: unknown, kind: StepRow["kind"], run: Run, { retries = false, onOutcome }: Begun = {}): Promise<unknown> {
    if (this.#suspension.state === "suspended") {
      this.#suspension.wentOn(`reached step "${name}"`);
      return new Promise(() => undefined);
    }
    const call = enclosingCall(this.#host);
    const outcome = call ? this.#runNested(name, kind, run, call) : this.#replayOrRun(name, kind, run);
    if (onOutcome) outcome.then(onOutcome, onOutcome);
    return this.#suspension.watch(name, outcome, { isWait: kind in WAITING_METHODS, retries, call });
  }

  /** Each attempt of a call reaches its steps again. It waits for a step that an earlier attempt has begun, which must not commit twice. */
  #runNested(name: unknown, kind: StepRow["kind"], run: Run, call: Call): Promise<Outcome> {
    const earlier = this.#nested.get(name);
    const isRepeated = earlier?.call.name === call.name && earlier.call !== call;
    const again = (): Promise<Outcome> => {
      this.#used.delete(String(name));
      return this.#replayOrRun(name, kind, run, call);
    };
    const outcome = isRepeated ? earlier.outcome.then(again, again) : this.#replayOrRun(name, kind, run, call);
    if (isRepeated || !earlier) this.#nested.set(name, { call, outcome });
    return outcome;
  }

  async #replayOrRun(given: unknown, kind: StepRow["kind"], run: Run, call?: Call): Promise<Outcome> {
    const isNested = call !== undefined;
    const after = this.#host.isStarting() ? AT_START : this.#journal.order.current;
    const name = checkStepName(given, this.#used);
    this.#journal.noteReached(name);
    if (kind in WAITING_METHODS) requireOutsideCall(this.#host, `job.${WAITING_METHODS[kind]}("${name}")`);
    // A stored step that this attempt refuses may still be the fallback of a failure, so it does not count as reached.
    if (this.#suspension.state === "ending" || this.#host.whyNotRunning()) this.#used.delete(name);
    if (this.#suspension.state === "ending") throw tooLate(name);
    const admission = this.#admit(name, call);
    if (admission) await admission;
    try {
      const reached = await this.#journal.reach({ name, kind, after }, isNested);
      // An earlier attempt of the enclosing call may have received the value already.
      if (isNested) await this.#journal.readValues([reached.row]);
      return await this.#outcomeOf(reached, run);
    } catch (error) {
      this.#journal.order.forget(name);
      throw error;
    }
  }

  /** Throws or rejects if the step must not start. Returns nothing if it can start at once. */
  #admit(name: string, call: Call | undefined): Promise<void> | undefined {
    const requireRunning = (): void => {
      const reason = this.#host.whyNotRunning();
      if (reason) throw new AyesError("declined", reason);
    };
    requireRunning();
    const completing = [...this.#completing];
    const proceed = (): Promise<void> | undefined => {
      if (this.#suspension.isAbandoned(name)) throw tooLate(name);
      this.received.noteProgress(name, call);
      return completing.length > 0 ? Promise.allSettled(completing).then(requireRunning) : undefined;
    };
    const reaction = call ? undefined : this.received.reactionToFailure();
    return reaction ? reaction.then(proceed) : proceed();
  }

  async #outcomeOf(reached: Reached, run: Run): Promise<Outcome> {
    const [host, { row }] = [this.#host, reached];
    if (hasFailed(row) && !row.thrown && row.followedBy) host.reports.repeatedStep(host.job, row.name, row.followedBy);
    const outcome = isFinal(reached.row) ? this.#journal.outcomeOf(row) : await run(reached);
    if (!outcome.row?.txn) return outcome;
    // The next step must see the rows of this one.
    const waiting = host.sagas.commits.wait(host.job, [outcome.row.txn], () => !host.whyNotRunning());
    if (await waiting.catch((error: unknown) => this.#journal.interrupt(error))) return outcome;
    throw new AyesError("declined", host.whyNotRunning());
  }
}

function tooLate(name: string): AyesError {
  return new AyesError("invalid", `step "${name}" cannot start, because the handler has ended`);
}

function isFinal({ state, thrown }: StepRow): boolean {
  return state === "done" || state === "timed-out" || (state === "failed" && thrown !== undefined);
}

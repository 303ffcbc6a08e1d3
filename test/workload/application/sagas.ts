/** The handlers of sagas and compensations. They follow the plan in a job's data, and each of their commits counts itself in a key. */

import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Semaphore } from "../../../runtime/async/semaphore.js";
import type { Job, JobOptions, StoreTransaction } from "../../../runtime/client.js";
import type { Fact } from "../model/history.js";
import { BACKOFF_MS, LEASE_MS, policyOf, SAGA_QUEUES, UNDO_QUEUE } from "../model/queues.js";
import {
  type Action,
  type Effect,
  INJECTED,
  OUTAGE,
  type Plan,
  rootTokenOf,
  type Shape,
} from "../model/saga-history.js";
import type { Application } from "./application.js";

type Undone = { token: string; action: string };

const CALL_MS = 3000;
const UNDO_MS = 30;
const HOUR_MS = 3_600_000;
const RATIONED_CHILDREN = 8;
const PLAIN: Shape = { gather: "all", error: "rethrow", cleanUp: [] };

const GATHERERS: Record<Shape["gather"], (branches: Promise<void>[]) => Promise<unknown>> = {
  all: (branches) => Promise.all(branches),
  allSettled: (branches) => Promise.allSettled(branches),
  race: (branches) => Promise.race(branches),
  any: (branches) => Promise.any(branches),
};

let runs = 0;
/** How often this process has reached each race. Only its first replay is slow. */
const raceRuns = new Map<string, number>();

export function startSagaWorkers(application: Application): void {
  const { store, history } = application;
  const optionsOf = (queue: string) => ({ ...policyOf(queue), leaseMs: LEASE_MS, backoffMs: BACKOFF_MS });
  const work = (queue: string, isStrict: boolean): unknown =>
    store.work<Plan>(queue, (job) => new SagaRun(job, application, isStrict).handle(), {
      ...optionsOf(queue),
      ...(isStrict && { strict: true }),
    });
  for (const queue of SAGA_QUEUES) {
    try {
      work(queue, true);
    } catch (error) {
      // An earlier release does not know the option.
      if (!String(error).includes('unknown field "strict"')) throw error;
      work(queue, false);
    }
  }
  const undo = async ({ data: { token, action }, undoing, transaction }: Job<Undone>): Promise<void> => {
    history.record({ type: "undo-started", token, action });
    await sleep(UNDO_MS);
    await transaction((t) => count(t, { token, name: `undo ${action}`, key: String(undoing?.key) }));
  };
  store.work<Undone>(UNDO_QUEUE, undo, optionsOf(UNDO_QUEUE));
}

export function optionsOfPlan({ group, delayMs, ending }: Plan): JobOptions {
  return { group, delayMs, maxAttempts: ending === "throw" ? 2 : undefined };
}

/** The outage of a tree lasts until this file exists. */
export function repairFileOf({ history }: Application, token: string): string {
  return `${history.path}.${rootTokenOf(token)}`;
}

/** One invocation of the handler of a saga. */
class SagaRun {
  readonly #job: Job<Plan>;
  readonly #application: Application;
  readonly #run: string;
  readonly #record: (fact: Fact) => void;
  /** The errors that every replay will throw too, with the names of their actions. */
  readonly #finals = new Map<unknown, string>();
  readonly #unhandled = new Set<string>();
  readonly #isStrict: boolean;

  constructor(job: Job<Plan>, application: Application, isStrict: boolean) {
    runs += 1;
    this.#record = (fact) => application.history.record(fact);
    this.#isStrict = isStrict;
    this.#job = job;
    this.#application = application;
    this.#run = `saga-run-${process.pid}-${runs}`;
  }

  async handle(): Promise<void> {
    try {
      await this.#handle();
    } finally {
      if (this.#job.data.holds) this.#record({ type: "released", run: this.#run });
    }
  }

  async #handle(): Promise<void> {
    const [job, run] = [this.#job, this.#run];
    const { token, stages, shapes, workMs } = job.data;
    this.#record({ type: "saga-started", run, token, id: job.id, isStrict: this.#isStrict });
    const onAbort = (): void => this.#record({ type: "signalled", run, code: Object(job.signal.reason).code });
    if (job.signal.aborted) onAbort();
    else job.signal.addEventListener("abort", onAbort);
    try {
      for (const [index, stage] of stages.entries()) await this.#stage(stage, shapes?.[index] ?? PLAIN);
    } catch (thrown) {
      const { message: error, code } = Object(thrown);
      this.#record({ type: "saga-ended", run, ending: "error", error, code });
      // No further attempt can succeed. The model reports this code.
      if (code === "invalid") job.fail(thrown);
      throw thrown;
    }
    if (workMs > 0) {
      await sleep(workMs);
      this.#record({ type: "worked", run });
    }
    const failure = ["fail", "throw"].includes(job.data.ending) ? this.#failureOf("end") : null;
    const ending = failure === undefined ? "commit" : job.data.ending;
    this.#record({ type: "saga-ended", run, ending });
    if (ending === "throw") throw failure;
    if (ending === "fail") job.fail(failure);
    if (ending === "cancel") job.cancel("declined");
    if (ending === "commit") await job.transaction((t) => count(t, { token, name: "end" }));
  }

  async #stage(actions: readonly Action[], shape: Shape): Promise<void> {
    const { gather, error, block, cleanUp, after, limit, meanwhile } = shape;
    const limiter = limit && new Semaphore(limit);
    const branches = actions.map((action) =>
      limiter ? limiter.run(() => this.#settle(action)) : this.#settle(action),
    );
    const gathered = GATHERERS[gather](branches);
    if (meanwhile) await this.#settle(meanwhile);
    const failures = await failuresOf(gather, gathered);
    // The next attempt repeats an action whose failure is not final, so the handler must not go on from it.
    for (const failure of failures) if (!this.#finals.has(failure)) throw failure;
    if (block === "finally" || failures.length > 0) for (const step of cleanUp) await this.#settle(step);
    if (failures.length > 0 && error !== "swallow") this.#throw(failures, shape);
    if (!after) return;
    this.#record({ type: "reached", run: this.#run, action: after.name, failed: [...this.#finals.values()] });
    await this.#settle(after);
  }

  /** The message names the outage only if nothing else has failed. */
  #throw(failures: Error[], { gather, error, block }: Shape): never {
    const reason = failures.every(({ message }) => message.includes(OUTAGE)) ? OUTAGE : "refused";
    const message = `${reason} in ${gather}, with ${block ?? "no block"} and ${error}`;
    if (error === "count") this.#job.fail(message);
    if (error === "aggregate") throw new AggregateError(failures, message);
    throw error === "wrap" ? new Error(message, { cause: failures[0] }) : failures[0];
  }

  async #settle(action: Action): Promise<void> {
    const settled = { type: "settled", run: this.#run, action: action.name } as const;
    const [failed, unhandled] = [[...this.#finals.values()], [...this.#unhandled]];
    if (failed.length + unhandled.length > 0) this.#record({ ...settled, type: "went-on", failed, unhandled });
    try {
      const value = await this.#perform(action);
      this.#record({ ...settled, ...(action.kind === "wait" && typeof value === "string" && { value }) });
    } catch (thrown) {
      const { message: error, code } = Object(thrown);
      this.#record({ ...settled, error, code });
      this.#unhandled.add(action.name);
      // A refusal can arrive after the signal. It must not end the handler, because the model reports the code "invalid".
      const isInterrupted = this.#job.signal.aborted && !action.isBlocked;
      if (isInterrupted || !isFinal(action, error, code)) throw thrown;
      this.#finals.set(thrown, action.name);
      if (!action.fallback) throw thrown;
      this.#unhandled.delete(action.name);
      return this.#settle(action.fallback);
    }
    if (action.next) await this.#settle(action.next);
  }

  async #perform(action: Action): Promise<unknown> {
    const job = this.#job;
    const { kind, name, ms, child } = action;
    if (kind === "sleep") return job.sleep(name, ms);
    if (kind === "wait") return job.waitFor(name, { timeoutMs: ms });
    if (kind === "step") return this.#step(name, action);
    if (kind === "call") return this.#call(action);
    if (child) {
      this.#record({ type: "reached", run: this.#run, action: name });
      const result = job.child(name, child.queue, child, { ...optionsOfPlan(child), undo: this.#undoOf(action) });
      return action.isDetached ? Promise.race([result, job.sleep(`${name} timeout`, ms)]) : result;
    }
    const ask = (carrier: string, ms: number) => this.#call({ kind: "call", name: `${name} ${carrier}`, ms });
    const race = `${job.data.token} ${name}`;
    raceRuns.set(race, (raceRuns.get(race) ?? 0) + 1);
    const read = action.readMs && raceRuns.get(race) === 2 && sleep(action.readMs);
    const winner = await Promise.race([ask("rail", ms), read ? read.then(() => ask("road", 0)) : ask("road", 0)]);
    return this.#step(`book ${winner}`, { ...action, ms: 0 });
  }

  #step(name: string, action: Action): Promise<unknown> {
    const { ms, pivot, fails } = action;
    const work = async (t: StoreTransaction): Promise<void> => {
      await this.#work(action, ms);
      count(t, { token: this.#job.data.token, name: action.name });
    };
    // With `strict`, a fallback is safe without the option `retry`.
    const retry =
      fails && !(this.#isStrict && action.fallback) ? { maxAttempts: 2, backoffMs: this.#backoffMs } : undefined;
    return this.#job.step(name, work, { undo: this.#undoOf(action), pivot, retry });
  }

  #call(action: Action): Promise<string> {
    const { name, ms, fails, undoIfFailed, hasLongBackoff } = action;
    const work = async ({ key }: { key: string }): Promise<string> => {
      this.#record({ type: "asked", run: this.#run, action: name, key });
      await this.#work(action, ms);
      return name;
    };
    const retry = { maxAttempts: fails ? 2 : 1000, backoffMs: hasLongBackoff ? HOUR_MS : this.#backoffMs };
    const options = { undo: this.#undoOf(action), deadlineMs: CALL_MS, retry, ...(undoIfFailed && { undoIfFailed }) };
    return this.#job.call(name, work, options);
  }

  async #work({ name, fails }: Action, ms: number): Promise<void> {
    if (ms > 0) await sleep(ms);
    const failure = fails && this.#failureOf(name);
    if (failure) throw failure;
  }

  /** Returns an error that no other failure has, or undefined if the outage has ended. */
  #failureOf(action: string): Error | undefined {
    if (existsSync(repairFileOf(this.#application, this.#job.data.token))) return undefined;
    runs += 1;
    const error = `${OUTAGE} <${process.pid}-${runs}>`;
    this.#record({ type: "injected", run: this.#run, action, error });
    return new Error(error);
  }

  get #backoffMs(): number {
    return this.#job.data.holds ? 0 : BACKOFF_MS;
  }

  #undoOf({ name, hasUndo }: Action): { queue: string; data: Undone } | undefined {
    return hasUndo ? { queue: UNDO_QUEUE, data: { token: this.#job.data.token, action: name } } : undefined;
  }
}

/** Resolves with the errors that the handler gets from this way of awaiting the branches. */
async function failuresOf(gather: Shape["gather"], gathered: Promise<unknown>): Promise<Error[]> {
  try {
    const ends = (await gathered) as PromiseSettledResult<void>[];
    return gather === "allSettled" ? ends.flatMap((end) => (end.status === "rejected" ? [end.reason] : [])) : [];
  } catch (error) {
    return gather === "any" ? (error as AggregateError).errors : [error as Error];
  }
}

/** Whether every replay will throw this error too. The refusal of a child must name its reason. */
function isFinal({ kind, isBlocked }: Action, error: string, code: unknown): boolean {
  if (isBlocked) return /group/.test(error);
  return kind === "child" ? code === "job-failed" || code === "job-cancelled" : INJECTED.test(error);
}

function count(t: StoreTransaction, effect: Omit<Effect, "at">): void {
  t.add(["effects", JSON.stringify({ ...effect, at: Date.now() })], 1);
}

export async function storedEffects({ store }: Application): Promise<Effect[]> {
  const effects: Effect[] = [];
  for await (const { key, value } of store.scanAll({ prefix: ["effects"] }))
    effects.push(...Array(Number(value)).fill(JSON.parse(String(key[1]))));
  return effects;
}

/** The parent needs two of the four claims that its queue allows in an hour. If reports of its children use the rest, this call hangs. */
export async function runRationed({ store }: Application): Promise<void> {
  const [parents, children] = [store.queue("rationed"), store.queue("rationed-children")];
  const options = { concurrency: 1, leaseMs: HOUR_MS, rateLimit: { max: 4, perMs: HOUR_MS } };
  const fanOut = (job: Job): Promise<unknown> =>
    Promise.all(Array.from({ length: RATIONED_CHILDREN }, (_, index) => job.child(`part ${index}`, children, null)));
  const id = await parents.send(null);
  await parents.drain(fanOut, options);
  await children.drain(() => null, { leaseMs: HOUR_MS });
  parents.work(fanOut, options);
  await parents.result(id, { deadlineMs: HOUR_MS });
}

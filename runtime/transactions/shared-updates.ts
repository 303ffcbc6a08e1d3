/**
 * Lets the waiting updates of one counter run one after the other on a single read, and commit once. A watch then sees only the last value,
 * so only numbers share. Whatever does not fit a group runs alone afterwards, and gets its own result there.
 */

import { AsyncResource } from "node:async_hooks";
import { isAsyncFunction } from "node:util/types";
import type { Constraint } from "../api/cluster/constraints.js";
import { asAyesError } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import type { InitialExpiry, Key } from "../api/operations.js";
import type { FunctionOptions, FunctionResult, Transaction } from "../api/transactions.js";
import { Deadline } from "../async/deadline.js";
import { currentScope, isInside } from "../async/nesting.js";
import { activeContexts } from "../diagnostics/tracing.js";
import { Bounded } from "../support/bounded-map.js";
import { tryOr } from "../support/thrown-values.js";
import { checkKey, checkPrefix } from "../validation/keys.js";
import { DEFAULT_FUNCTION_MS, type FunctionParts, runFunction } from "./retry-loop.js";
import { putUpdated } from "./write-set.js";

/** A test of the application may replace the function with one that never calls back. */
const { nextTick } = process;

/** An update waits no longer for the commit before it. */
const WAIT_MS = 100;
/** With less time, an update neither waits for a group nor runs again after one. */
const MIN_DEADLINE_MS = 500;
/** How long the updates of a key run alone after a group has found that they cannot share. */
const ALONE_MS = 2000;
const GROUP_ATTEMPTS = 5;

type Options = FunctionOptions & InitialExpiry;
type Ended = FunctionResult<unknown>;
export type Update = {
  key: Key;
  change(value: never): unknown;
  options: Options | undefined;
  runAlone(options: Options | undefined): Promise<Ended>;
};
type Waiting = Update &
  PromiseWithResolvers<Ended> & { context: AsyncResource; callers: object[] | undefined; deadline: Deadline };
/** The updates that wait for the commit in progress. */
type Line = { waiting: Waiting[]; timer?: NodeJS.Timeout };
/** What the callbacks have returned or thrown. An update without an entry runs alone. */
type Steps = Map<Waiting, Step>;
type Step = { value: number } | { thrown: unknown };

export class SharedUpdates {
  readonly #parts: FunctionParts;
  readonly #lines = new Map<string, Line>();
  readonly #aloneUntil = new Bounded<number>(10_000);

  constructor(parts: FunctionParts) {
    this.#parts = parts;
  }

  run(update: Update): Promise<Ended> {
    const name = tryOr(undefined, () => lineNameOf(update));
    if (name === undefined || (this.#aloneUntil.get(name) ?? 0) > performance.now())
      return update.runAlone(update.options);
    const line = this.#lines.get(name);
    if (!line) return this.#lead(name, update.runAlone(update.options));
    const deadline = new Deadline(update.options?.deadlineMs ?? DEFAULT_FUNCTION_MS);
    const waiting = {
      ...update,
      ...Promise.withResolvers<Ended>(),
      context: new AsyncResource("AyesUpdate"),
      callers: activeContexts(),
      deadline,
    };
    line.timer ??= setTimeout(() => this.#advance(name, line), WAIT_MS);
    if (line.waiting.push(waiting) === LIMITS.lightOperations) this.#advance(name, line);
    return waiting.promise;
  }

  #lead<T>(name: string, running: Promise<T>, isBusy = false): Promise<T> {
    const line: Line = { waiting: [] };
    // The callers that have just got their results may call again, and then join the next group.
    const end = (): void =>
      isBusy || line.timer ? nextTick(() => this.#advance(name, line)) : this.#advance(name, line);
    this.#lines.set(name, line);
    running.then(end, end);
    return running;
  }

  #advance(name: string, line: Line): void {
    if (this.#lines.get(name) !== line) return;
    this.#lines.delete(name);
    clearTimeout(line.timer);
    const [first, second] = line.waiting;
    if (!first) return;
    const run = (): Promise<unknown> => (second ? this.#runGroup(name, first, line.waiting) : runAlone(first));
    void this.#lead(name, first.context.runInAsyncScope(run), true);
  }

  /** As a batch, the commit is refused while a validator or a step plan must see each write. */
  async #runGroup(name: string, { key, deadline }: Waiting, group: readonly Waiting[]): Promise<void> {
    const callers = group.flatMap(({ callers = [] }) => callers);
    const parts = {
      ...this.#parts,
      batch: { batchSize: group.length, callers: callers.length > 0 ? callers : undefined },
    };
    const options = { deadlineMs: deadline.deadlineMs, maxAttempts: GROUP_ATTEMPTS };
    let steps: Steps = new Map();
    const work = async (t: Transaction): Promise<void> => {
      steps = await this.#stepsOf(t, key, group);
    };
    const running = runFunction(parts, work, options, key);
    const { outcome } = await running.catch((error) => ({
      outcome: asAyesError(error).definite ? "aborted" : "unknown",
    }));
    if (outcome !== "committed" || steps.size < group.length) this.#aloneUntil.set(name, performance.now() + ALONE_MS);
    const isTooLate = outcome === "aborted" && deadline.leftMs < MIN_DEADLINE_MS;
    for (const update of group) {
      const step = steps.get(update);
      // An error may rest on the values before it, so it holds only if those have committed.
      if (step && outcome === "committed") update.resolve(running.then((ended) => resultOf(step, ended)));
      else if (isTooLate || (outcome === "unknown" && step && "value" in step)) update.resolve(running);
      else void runAlone(update);
    }
  }

  async #stepsOf(t: Transaction, key: Key, group: readonly Waiting[]): Promise<Steps> {
    const listing = this.#parts.engine.capabilities.constraints?.constraints();
    let [{ value }, constraints = []] = await Promise.all([t.get<unknown>(key), listing]);
    const binding = constraints.filter(({ prefix }) => checkKey(key).startsWith(checkPrefix(prefix)));
    const [steps, scope]: [Steps, ReturnType<typeof currentScope>] = [new Map(), currentScope()];
    if (!scope || (value !== undefined && typeof value !== "number")) return steps;
    for (const update of group) {
      try {
        const changed = update.context.runInAsyncScope(() => scope.run(() => update.change(value as never)));
        if (changed instanceof Promise) changed.catch(() => undefined);
        if (!Number.isFinite(changed) || !binding.every((rules) => allows(rules, changed as number))) continue;
        putUpdated(t, key, changed, update.options?.ttlMs);
        steps.set(update, { value: changed as number });
        // The next callback gets what a read would return, and JSON has no negative zero.
        value = (changed as number) + 0;
      } catch (thrown) {
        steps.set(update, { thrown });
      }
    }
    return steps;
  }
}

/** Updates share if they have the same key and the same `deadlineMs`, and no other option than `ttlMs`. */
function lineNameOf({ key, change, options = {} }: Update): string | undefined {
  const { deadlineMs = DEFAULT_FUNCTION_MS, ttlMs: _, ...others } = options;
  const isPlain = options.constructor === Object && Object.values(others).every((option) => option === undefined);
  const hasTime = Number.isInteger(deadlineMs) && deadlineMs >= 2 * MIN_DEADLINE_MS;
  return isPlain && hasTime && !isAsyncFunction(change) && !isInside() ? `${deadlineMs} ${checkKey(key)}` : undefined;
}

function resultOf(step: Step, ofGroup: Ended): Ended {
  if ("thrown" in step) throw step.thrown;
  return { ...ofGroup, ...step };
}

function runAlone(update: Waiting): Promise<Ended> {
  const { context, options, deadline, resolve, promise } = update;
  resolve(context.runInAsyncScope(() => update.runAlone({ ...options, deadlineMs: deadline.deadlineMs })));
  return promise;
}

/** The replicas check only the last value of a group. So each value is checked here, and a key with other rules is not shared. */
function allows({ prefix: _, min = -Infinity, max = Infinity, type, ...others }: Constraint, value: number): boolean {
  return value >= min && value <= max && (type ?? "number") === "number" && Object.keys(others).length === 0;
}

/**
 * Orders the writes of one process that have no checks. Writes to one key commit in the order of their calls, so the last one wins.
 * Only additions run concurrently. A write whose key another client has locked waits in that key's queue.
 */

import { DEFAULT_DEADLINE_MS } from "../../api/limits.js";
import type { Key, Operation, Result, TransactOptions } from "../../api/operations.js";
import { unlessAborted } from "../../async/abort-signals.js";
import { within } from "../../async/deadline.js";
import { decodeValue, encodeValue } from "../../encoding/values.js";
import type { Engine } from "../../engines/engine.js";
import { subjectOf, TurnTaking } from "./turn-taking.js";

/** The writes of a key that have not ended: all of them, and the last one that is no addition. */
type Latest = { all: Promise<unknown>; alone: Promise<unknown> | undefined };

export class WriteOrder {
  readonly #engine: Engine;
  readonly #latest = new Map<string, Latest>();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  transact(given: readonly Operation[], options?: TransactOptions): Promise<Result> {
    const { operations, keys = [] } = isPlain(options) ? plannedOf(given) : {};
    if (!operations) return this.#engine.transact(given, options);
    // Only an engine with queues for keys commits concurrent additions together. In the others they conflict.
    const joins = this.#engine.capabilities.turns !== undefined && operations.every(({ op }) => op === "add");
    const earlier = keys.map((key) => this.#latest.get(key));
    const awaited = earlier.flatMap((before) => (joins ? before?.alone : before?.all) ?? []);
    const ending = this.#write(operations, options ?? {}, awaited);
    for (const [place, key] of keys.entries()) {
      const now = joins ? joined(earlier[place], ending) : { all: ending, alone: ending };
      this.#latest.set(key, now);
      const forget = () => this.#latest.get(key) === now && this.#latest.delete(key);
      now.all.then(forget, forget);
    }
    return ending;
  }

  async #write(operations: Operation[], options: TransactOptions, earlier: Promise<unknown>[]): Promise<Result> {
    const until = performance.now() + (options.deadlineMs ?? DEFAULT_DEADLINE_MS);
    const leftMs = () => until - performance.now();
    const waitFor = (work: Promise<unknown>) => unlessAborted(options.signal, work, () => undefined);
    // An earlier write that hangs may use only half of the time.
    if (earlier.length > 0) await waitFor(within(leftMs() / 2, Promise.allSettled(earlier), { ref: false }));
    const taking = new TurnTaking(this.#engine.capabilities.turns);
    const send = () => this.#engine.transact(operations, { ...options, deadlineMs: Math.max(1, Math.ceil(leftMs())) });
    try {
      // Without a wait, the write is sent before the call returns, so that it commits even if the store is closed at once.
      const entering = taking.enter(operations, [], leftMs() / 2);
      if (entering instanceof Promise) await waitFor(entering);
      return await taking.send(send, [], leftMs);
    } finally {
      taking.leave();
    }
  }
}

function joined(before: Latest | undefined, addition: Promise<unknown>): Latest {
  if (!before) return { all: addition, alone: undefined };
  // Results are dropped: those of a key that is never idle would all be kept, one within the other.
  const all = Promise.allSettled([before.all, addition]).then(() => undefined);
  return { all, alone: before.alone };
}

/** Whether a write says nothing of what must hold, and may be sent again under another id. */
function isPlain(options: TransactOptions = {}): boolean {
  const { id, retry, checks, decision, deadlineMs = 1 } = Object(options) as TransactOptions;
  const isValid = typeof options === "object" && Number.isInteger(deadlineMs) && deadlineMs >= 1;
  const mayWait = isValid && id === undefined && retry !== false && decision === undefined;
  return mayWait && (checks === undefined || (Array.isArray(checks) && checks.length === 0));
}

/**
 * Operations as they were at the call, whose values may change while they wait, and their keys. Nothing for those that are not
 * valid: the cluster says what is wrong with them.
 */
function plannedOf(given: readonly Operation[]): { operations?: Operation[]; keys?: string[] } {
  try {
    const operations = given.map((operation) => {
      const { key, value } = operation as { key?: Key; value?: unknown };
      const isFixed = typeof value !== "object" || value === null;
      const copy = { ...operation, ...(Array.isArray(key) && { key: [...key] }) };
      return (isFixed ? copy : { ...copy, value: decodeValue(encodeValue(value)) }) as Operation;
    });
    return { operations, keys: operations.flatMap((operation) => subjectOf(operation) ?? []) };
  } catch {
    return {};
  }
}

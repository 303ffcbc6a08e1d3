/**
 * Plain writes of a program: all without checks. Those of one key go one after the other, in the order of their calls, so the last
 * one wins; only additions go together. A key that others hold is waited for in line, as transaction functions do.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Turns } from "../../api/cluster/turns.js";
import { DEFAULT_DEADLINE_MS } from "../../api/limits.js";
import type { Key, Operation, Result, TransactOptions } from "../../api/operations.js";
import { unlessAborted } from "../../async/abort-signals.js";
import { decodeValue, encodeValue } from "../../encoding/values.js";
import { subjectOf, TurnTaking } from "./turn-taking.js";

type Transact = (operations: readonly Operation[], options?: TransactOptions) => Promise<Result>;
type Writing = { transact: Transact; readonly turns?: Turns };

/** The writes of a key that have not ended: all of them, and the last one that is no addition. */
type Latest = { all: Promise<unknown>; alone: Promise<unknown> | undefined };

/** Has the plain writes of a program that is handed this cluster wait for each other. Over HTTP and at the prompt they do not. */
export function withPlainWrites<Of extends object>(cluster: Of): Of {
  const { turns } = cluster as Writing;
  const commit: Transact = (cluster as Writing).transact.bind(cluster);
  // In a store without nodes additions to one key disturb each other (`addition-line.ts`).
  const joinsAdditions = turns !== undefined;
  const latest = new Map<string, Latest>();

  async function write(operations: Operation[], options: TransactOptions = {}, earlier: Promise<unknown>[]) {
    const until = performance.now() + (options.deadlineMs ?? DEFAULT_DEADLINE_MS);
    const leftMs = () => until - performance.now();
    // One that hangs does not take all of the time.
    const patience = () => sleep(leftMs() / 2, undefined, { ref: false });
    const waitFor = (work: Promise<unknown>) => unlessAborted(options.signal, work, () => undefined);
    if (earlier.length > 0) await waitFor(Promise.race([Promise.allSettled(earlier), patience()]));
    const taking = new TurnTaking(turns);
    const send = () => commit(operations, { ...options, deadlineMs: Math.max(1, Math.ceil(leftMs())) });
    try {
      // It is under way when the call returns, also if the cluster is closed at once.
      const entering = taking.enter(operations, [], leftMs() / 2);
      if (entering instanceof Promise) await waitFor(entering);
      return await taking.send(send, [], leftMs);
    } finally {
      taking.leave();
    }
  }

  const transact: Transact = (given, options) => {
    const { operations, keys = [] } = isPlain(options) ? plannedOf(given) : {};
    if (!operations) return commit(given, options);
    const joins = joinsAdditions && operations.every(({ op }) => op === "add");
    const earlier = keys.map((key) => latest.get(key));
    const ending = write(
      operations,
      options,
      earlier.flatMap((before) => (joins ? before?.alone : before?.all) ?? []),
    );
    for (const [place, key] of keys.entries()) {
      const now = joins ? joined(earlier[place], ending) : { all: ending, alone: ending };
      latest.set(key, now);
      const forget = () => latest.get(key) === now && latest.delete(key);
      now.all.then(forget, forget);
    }
    return ending;
  };
  return Object.assign(cluster, { transact, commit });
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

/** Generates bursts of writes to keys from one process, and judges them with a `Map` that takes the calls in their order. */

import { deepStrictEqual } from "node:assert";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import * as fc from "fast-check";
import type { Result, ReturningStore } from "../../runtime/client.js";

const KINDS = [
  "put",
  "del",
  "del existed",
  "add",
  "both",
  "collection put",
  "slow schema put",
  "collection del",
] as const;

export type KeyCall = {
  /** `both` writes both keys in one transaction. */
  kind: (typeof KINDS)[number];
  key: "a" | "b";
  /** What the caller awaits before its next call. */
  then: "nothing" | "a microtask" | "a turn" | "this call";
  /** A hurried call has a deadline of 2 ms, and a cancelled call has a signal that fires a turn later. Both may fail. */
  haste?: "hurried" | "cancelled";
};

export const keyPrograms: fc.Arbitrary<KeyCall[]> = fc.array(
  fc
    .tuple(
      fc.constantFrom(...KINDS),
      fc.constantFrom("a" as const, "b" as const),
      fc.constantFrom<KeyCall["then"][]>("nothing", "nothing", "nothing", "a microtask", "a turn", "this call"),
      fc.option(fc.constantFrom("hurried" as const, "cancelled" as const), { nil: undefined, freq: 2 }),
      fc.nat(2),
    )
    .map(([kind, key, then, haste, odds]) => ({ kind, key, then, ...(haste && odds === 2 && { haste }) })),
  { minLength: 2, maxLength: 16, size: "max" },
);

/** A Standard Schema that accepts everything. The earlier the call, the longer it takes. */
const SLOW_SCHEMA = {
  "~standard": {
    version: 1 as const,
    vendor: "test",
    validate: (value: unknown) => sleep(Math.max(0, 8 - Number(value) / 100), { value }),
  },
};

/** Call number `n` writes `100 * n`, so that every value and every sum names its calls. */
function start(store: ReturningStore, name: string, { kind, key: id, haste }: KeyCall, value: number): Promise<Result> {
  const key = `${name}/${id}`;
  const cancel = new AbortController();
  if (haste === "cancelled") void setImmediate().then(() => cancel.abort());
  const options = haste === "hurried" ? { deadlineMs: 2 } : { signal: cancel.signal };
  switch (kind) {
    case "put":
      return store.put(key, value, options);
    case "del":
    case "del existed":
      return store.del(key, { ...options, ...(kind === "del existed" && { existed: true }) });
    case "add":
      return store.transact([{ op: "add", key, delta: 1 }], options);
    case "both": {
      const operations = ["a", "b"].map((id) => ({ op: "put" as const, key: `${name}/${id}`, value }));
      const ending = store.transact(operations, options);
      for (const operation of operations) operation.value = -1;
      return ending;
    }
    case "collection put":
      return store.collection<number>(name).put(id, value, options);
    case "slow schema put":
      return store.collection(name, SLOW_SCHEMA).put(id, value, options);
    case "collection del":
      return store.collection(name).del(id, options);
  }
}

type Ending = Result | { outcome: "aborted" | "unknown" };
type State = Map<string, number>;

function apply(state: State, { kind, key }: KeyCall, value: number): State {
  const next = new Map(state);
  if (kind === "add") next.set(key, (state.get(key) ?? 0) + 1);
  else if (kind.includes("del")) next.delete(key);
  else for (const written of kind === "both" ? ["a", "b"] : [key]) next.set(written, value);
  return next;
}

/** A call with an unknown outcome may or may not have happened, but only in its own place. */
function statesAfter(calls: readonly KeyCall[], results: readonly Ending[]): State[] {
  let states: State[] = [new Map()];
  for (const [index, call] of calls.entries()) {
    const result = results[index];
    if (!call.haste)
      deepStrictEqual(result, { ...result, outcome: "committed" }, `call ${index}: ${JSON.stringify(result)}`);
    if (result && "existed" in result) states = states.filter((state) => state.has(call.key) === result.existed);
    const applied = states.map((state) => apply(state, call, 100 * index));
    if (result?.outcome !== "aborted") states = result?.outcome === "committed" ? applied : [...states, ...applied];
  }
  return states;
}

/** Throws if the keys under `name` end otherwise than the calls that committed, in the order of the calls, leave a `Map`. */
export async function runKeyProgram(store: ReturningStore, name: string, calls: readonly KeyCall[]): Promise<void> {
  const endings: Promise<Ending>[] = [];
  for (const [index, call] of calls.entries()) {
    const ending = start(store, name, call, 100 * index);
    endings.push(ending.catch((error) => ({ outcome: error.definite ? "aborted" : "unknown" })));
    if (call.then === "a microtask") await undefined;
    else if (call.then !== "nothing") await (call.then === "a turn" ? setImmediate() : endings.at(-1));
  }
  const results = await Promise.all(endings);
  const states = statesAfter(calls, results);
  const stored = await store.read([`${name}/a`, `${name}/b`]);
  const found = JSON.stringify(stored.map(({ value }) => value));
  const possible = new Set(states.map((state) => JSON.stringify([state.get("a"), state.get("b")])));
  if (possible.has(found)) return;
  throw new Error(`the keys hold ${found}, not ${[...possible].join(" or ")}, after ${JSON.stringify(results)}`);
}

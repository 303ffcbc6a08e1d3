/** Decides whether a recorded history is strictly serializable, and shows the smallest part of it that is not. */

import { Problem } from "../../terminal/problem.js";
import { directAnomalies } from "./direct.js";
import { expiredReads, withExpiries } from "./expiry.js";
import type { HistoryEvent } from "./history.js";
import { judge } from "./judge.js";
import { keysOf, withoutUnseen } from "./keys.js";
import { type Operation, operationsOf } from "./operations.js";
import { smallest, type Verdict } from "./verdict.js";

/** Throws a `Problem`, which names the line, on events that are no history. Lines are counted from 1. */
export function checkHistory(events: readonly HistoryEvent[]): Verdict {
  const start = performance.now();
  if (events.length === 0) throw new Problem("the history is empty");
  const recorded = operationsOf(events);
  const operations = withExpiries(recorded, events);
  const keys = keysOf(operations);
  const anomalies = [...directAnomalies(operations, keys), ...expiredReads(operations, keys)];
  let exact = true;
  for (const part of components(withoutUnseen(operations, keys))) {
    const judgement = judge(part, keys);
    anomalies.push(...judgement.anomalies);
    exact &&= judgement.exact;
  }
  const valid = anomalies.length === 0;
  return {
    valid,
    anomalies: smallest(anomalies),
    operations: recorded.length,
    keys: keys.size,
    processes: new Set(operations.map(({ process }) => process)).size,
    seconds: Math.round(performance.now() - start) / 1000,
    exact: exact || !valid,
  };
}

/** Operations by the keys they touch, each in the order of invocation. */
export function components(operations: readonly Operation[]): Operation[][] {
  const parents = new Map<string, string>();
  for (const operation of operations) {
    const [first, ...others] = touched(operation);
    if (first !== undefined) for (const key of others) parents.set(rootOf(parents, key), rootOf(parents, first));
  }
  const parts = new Map<string, Operation[]>();
  for (const operation of operations) {
    const [first] = touched(operation);
    if (first === undefined) continue;
    parts.getOrInsert(rootOf(parents, first), []).push(operation);
  }
  return [...parts.values()];
}

function touched({ reads, writes }: Operation): string[] {
  return [...reads, ...writes].map(({ key }) => key);
}

function rootOf(parents: Map<string, string>, key: string): string {
  let root = key;
  for (let next = parents.get(root); next !== undefined; next = parents.get(root)) {
    if (next === root) break;
    root = next;
  }
  // Shorten the path, so that long chains of keys stay cheap.
  if (root !== key) parents.set(key, root);
  return root;
}

/**
 * Judges puts with a time to live. Such a value expires `ttlMs` after some instant between the put's invocation and its completion.
 * Before the earliest such expiry it must be readable, after the latest it must not, and once it is gone it must not come back.
 */

import { partitionPoint } from "../../../actors/collections/partition-point.js";
import type { HistoryEvent } from "./history.js";
import type { Keys } from "./keys.js";
import type { Operation } from "./operations.js";
import { ABSENT } from "./token.js";
import { type Anomaly, anomaly } from "./verdict.js";

/** A store counts in whole milliseconds, at the put and at the read. */
const ROUNDING_MS = 2;

/**
 * Adds each expiry as a delete of unknown outcome that is invoked at its earliest instant, between two lines. A value that was
 * certainly replaced before that instant has no expiry.
 */
export function withExpiries(operations: readonly Operation[], events: readonly HistoryEvent[]): Operation[] {
  const writers = new Map<string, Operation[]>();
  for (const operation of operations)
    for (const { key } of operation.writes) writers.getOrInsert(key, []).push(operation);
  const expiries = operations.flatMap((put): Operation[] => {
    const key = put.writes[0]?.key;
    if (put.ttlMs === undefined || put.outcome === "fail" || key === undefined) return [];
    const invokedAt = put.invokedAt + put.ttlMs - ROUNDING_MS;
    const linesBefore = Math.max(
      put.invoked,
      partitionPoint(events, ({ time }) => time < invokedAt),
    );
    const isReplaced = writers
      .get(key)
      ?.some((next) => next.invoked > put.ended && next.outcome === "ok" && next.ended <= linesBefore);
    if (isReplaced || linesBefore === events.length) return [];
    const invoked = linesBefore + put.invoked / events.length;
    const effect = { reads: [], writes: [{ key, values: [ABSENT], list: false }], missed: new Set<string>() };
    const span = { invoked, invokedAt, ended: Infinity, endedAt: undefined, outcome: "info" } as const;
    return [{ process: put.process, f: "delete", steps: [["w", key, null]], ...span, ...effect }];
  });
  return [...operations, ...expiries].sort((left, right) => left.invoked - right.invoked);
}

/** Finds reads that began after their value must have expired. */
export function expiredReads(operations: readonly Operation[], keys: Keys): Anomaly[] {
  return operations.flatMap((reader) =>
    reader.reads.flatMap(({ key, value }) => {
      const writers = value === ABSENT ? [] : (keys.get(key)?.writers.get(value) ?? []);
      const isOver = ({ endedAt = Infinity, ttlMs = Infinity }: Operation): boolean =>
        endedAt + ttlMs + ROUNDING_MS < reader.invokedAt;
      return writers.length > 0 && writers.every(isOver) ? [anomaly("expired read", [reader, ...writers])] : [];
    }),
  );
}

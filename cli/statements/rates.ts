/** Rates of a cluster for each second, from the differences between two counts. */

import type { NodeDetails, NodeStatus, Status } from "../../runtime/api/cluster/status.js";
import { spanOf } from "../../runtime/diagnostics/transaction-counts.js";

/** Counts at one moment; each grows until its node restarts. */
export type Sample = { at: number; status: Status };
export type Counted = { at: number; status: Counts };

type Work = Pick<NodeDetails, "flushes" | "messages">;

/** The part of a status of which rates are made. */
export type Counts = Pick<Status, "traffic"> & {
  nodes: readonly (Pick<NodeStatus, "id" | "epoch"> & { details?: Work | undefined })[];
  inDoubt: { length: number };
};

/** Rates in one second; null where they are not known. */
export type Second = {
  at: number;
  committed: number;
  aborted: Readonly<Record<string, number>>;
  unknown: number;
  p50: number | null;
  p95: number | null;
  p99: number | null;
  flushesEach: number | null;
  messagesEach: number | null;
  inDoubt: number;
};

/** Rates between each two samples that follow each other. */
export function secondsOf(samples: readonly Counted[]): Second[] {
  return samples.slice(1).map((later, index) => between(samples[index] as Counted, later));
}

/** Rates between two samples. */
export function between(earlier: Counted, later: Counted): Second {
  const seconds = Math.max((later.at - earlier.at) / 1000, 0.001);
  const [before, after] = [earlier.status.traffic, later.status.traffic];
  const committed = grown(before.committed, after.committed);
  const abortedBefore: Readonly<Record<string, number>> = before.aborted;
  const aborted = Object.fromEntries(
    Object.entries(after.aborted).map(([code, count]) => [code, grown(abortedBefore[code] ?? 0, count) / seconds]),
  );
  const spans = after.spans.map((count, index) => grown(before.spans[index] ?? 0, count));
  const ended = spans.reduce((sum, count) => sum + count, 0);
  // A token with prefixes does not see what nodes do.
  const isTold = later.status.nodes.some(({ details }) => details);
  const each = (name: "flushes" | "messages") =>
    ended > 0 && isTold ? worked(earlier.status, later.status, name) / ended : null;
  return {
    at: later.at,
    committed: committed / seconds,
    aborted,
    unknown: grown(before.unknown, after.unknown) / seconds,
    p50: percentile(spans, ended, 0.5),
    p95: percentile(spans, ended, 0.95),
    p99: percentile(spans, ended, 0.99),
    flushesEach: each("flushes"),
    messagesEach: each("messages"),
    inDoubt: later.status.inDoubt.length,
  };
}

/** The difference. A restarted program counts from 0. */
export function grown(before: number, after: number): number {
  return after >= before ? after - before : after;
}

/** Sums the difference over all nodes that were up both times. */
function worked(earlier: Counts, later: Counts, name: keyof Work): number {
  const counts = later.nodes.map(({ id, epoch, details }) => {
    const before = earlier.nodes.find((node) => node.id === id && node.epoch === epoch)?.details;
    return details && before ? grown(before[name], details[name]) : 0;
  });
  return counts.reduce((sum, count) => sum + count, 0);
}

function percentile(spans: readonly number[], total: number, share: number): number | null {
  if (total === 0) return null;
  let seen = 0;
  const index = spans.findIndex((count) => {
    seen += count;
    return seen >= total * share;
  });
  return index < 0 ? null : spanOf(index);
}

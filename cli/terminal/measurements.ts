/** Counts by name and latencies, as `ayes run --clients`, `bench`, `torture` and `compare-protocols` report them. */

import type { RecordableHistogram } from "node:perf_hooks";

export function count(counts: Record<string, number>, name: string, by = 1): void {
  counts[name] = (counts[name] ?? 0) + by;
}

export function total(counts: Readonly<Record<string, number>>): number {
  return Object.values(counts).reduce((sum, times) => sum + times, 0);
}

/** Returns `3 conflict, 1 timeout`, or `none` if nothing was counted. */
export function countsText(counts: Readonly<Record<string, number>>, none = "none"): string {
  const parts = Object.entries(counts).map(([name, times]) => `${times} ${name}`);
  return parts.join(", ") || none;
}

/** A histogram takes only whole numbers from 1, so it holds microseconds. */
export function recordMs(histogram: RecordableHistogram, ms: number): void {
  histogram.record(Math.max(1, Math.round(ms * 1000)));
}

export function percentileMs(histogram: RecordableHistogram, percent: number, digits: number): number {
  return histogram.count === 0 ? 0 : round(histogram.percentile(percent) / 1000, digits);
}

export function round(value: number, digits: number): number {
  return Number(value.toFixed(digits));
}

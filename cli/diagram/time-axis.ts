/** A time axis that folds long waits, so that one wait of a day does not shrink the steps around it to ticks. */

/** `shareAt` runs from 0 at the earliest time to 1 at the latest. `folds` are the intervals that are drawn too short. */
export type TimeAxis = { start: number; lengthMs: number; folds: Interval[]; shareAt(at: number): number };
type Interval = { from: number; to: number };

const SHORTEST_FOLD_MS = 2000;
/** A wait is folded if it takes this many times as long as all shorter intervals together. */
const FOLD_RATIO = 4;
/** All folds together are this wide, relative to the rest of the axis. */
const FOLDS_WIDTH = 0.25;

export function timeAxisOf(times: readonly number[]): TimeAxis {
  const sorted = times.toSorted((one, other) => one - other);
  const [start = 0] = sorted;
  const lengthMs = Math.max(1, (sorted.at(-1) ?? 0) - start);
  const folds = longWaits(sorted.slice(1).map((to, index) => ({ from: sorted[index] ?? to, to })));
  const foldMs = ((lengthMs - totalOf(folds)) * FOLDS_WIDTH) / folds.length;
  const savedUntil = (at: number) =>
    folds.reduce((sum, fold) => {
      const passed = Math.max(0, Math.min(at, fold.to) - fold.from);
      return sum + passed * (1 - foldMs / lengthOf(fold));
    }, 0);
  const drawnMs = lengthMs - savedUntil(start + lengthMs);
  return { start, lengthMs, folds, shareAt: (at) => (at - start - savedUntil(at)) / drawnMs };
}

function longWaits(intervals: readonly Interval[]): Interval[] {
  const rising = intervals.toSorted((one, other) => lengthOf(one) - lengthOf(other));
  let shorterMs = 0;
  for (const [index, interval] of rising.entries()) {
    const ms = lengthOf(interval);
    if (shorterMs > 0 && ms >= SHORTEST_FOLD_MS && ms > FOLD_RATIO * shorterMs) return rising.slice(index);
    shorterMs += ms;
  }
  return [];
}

function lengthOf({ from, to }: Interval): number {
  return to - from;
}

function totalOf(intervals: readonly Interval[]): number {
  return intervals.reduce((sum, interval) => sum + lengthOf(interval), 0);
}

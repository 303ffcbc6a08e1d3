/** The usual load of the benchmarks, and the rows in which they report. */

import { KEY_PREFIX, type Load } from "../../cli/prove/bench/load.js";

/**
 * A ratio or a count, and its bound. A bound shows a regression, and is no target. It lies about a quarter beyond the worst result on two
 * machines, because ratios differ that much between machines and between runs.
 */
export type Row = { name: string; value: number; bound: string; holds: boolean; of: string };

/** Puts of 100 bytes by 64 clients over 100,000 keys. */
export const LOAD: Load = {
  clients: 64,
  forMs: 0,
  prefix: KEY_PREFIX,
  keys: 100_000,
  reads: 0,
  operations: 1,
  functions: false,
  valueBytes: 100,
};

/** A rate beside that of what it is made of, and how large a share it has to be at least. */
export function ratio(name: string, ours: number, bare: number, least = 0): Row {
  const value = ours / bare;
  const of = `${Math.round(ours)}/s of ${Math.round(bare)}/s`;
  return { name, value, bound: least === 0 ? "" : `>= ${Number(least.toFixed(2))}`, holds: value >= least, of };
}

/** Milliseconds beside others, and how many times as long they may be. */
export function atMost(name: string, ours: number, others: number, most = Number.POSITIVE_INFINITY): Row {
  const value = ours / others;
  const of = `${ours.toFixed(2)} ms beside ${others.toFixed(2)} ms`;
  return { name, value, bound: Number.isFinite(most) ? `<= ${most}` : "", holds: value <= most, of };
}

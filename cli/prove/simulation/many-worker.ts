/** Entry of a piscina worker: simulates one seed after the other. */

import type { Membership } from "../../../runtime/api/cluster/shape.js";
import type { PromiseName } from "./checks/judge.js";
import { type Mix, planOf } from "./plan.js";
import type { RestoreFate } from "./restore.js";
import { simulate } from "./run.js";

/** The kind of a run: protocol, membership, network, and whether there is a register. */
export type RunKind = {
  protocol: Mix;
  membership: Membership;
  partition: boolean;
  register?: boolean;
  restore?: boolean;
  operator?: boolean;
};

/** Seeds from `first` on. */
export type Seeds = RunKind & { first: number; count: number };

/** Sums over runs, and what was broken. */
export type Totals = {
  runs: number;
  turns: number;
  transactions: number;
  committed: number;
  /** The longest simulated time from the healing until all had settled. */
  settledMsMost: number;
  /** How many restored disks have met each fate. */
  restores?: Partial<Record<RestoreFate, number>>;
  violations: { seed: number; promise: PromiseName; says: string }[];
};

export function noTotals(): Totals {
  return { runs: 0, turns: 0, transactions: 0, committed: 0, settledMsMost: 0, violations: [] };
}

/** Runs the seeds. A violation does not end them: how many seeds find it is worth knowing. */
export function runSeeds({ first, count, protocol, ...variant }: Seeds): Totals {
  const totals = noTotals();
  for (let seed = first; seed < first + count; seed += 1) {
    const { violations, settledMs, restore, ...counts } = simulate(planOf(seed, protocol, variant));
    const worst = violations.slice(0, 1).map((violation) => ({ seed, ...violation }));
    const restores = restore && { restores: { [restore]: 1 } };
    add(totals, { runs: 1, ...counts, ...restores, settledMsMost: settledMs, violations: worst });
  }
  return totals;
}

export function add(totals: Totals, part: Totals): void {
  totals.runs += part.runs;
  totals.turns += part.turns;
  totals.transactions += part.transactions;
  totals.committed += part.committed;
  totals.settledMsMost = Math.max(totals.settledMsMost, part.settledMsMost);
  for (const [fate, count] of Object.entries(part.restores ?? {}) as [RestoreFate, number][])
    totals.restores = { ...totals.restores, [fate]: (totals.restores?.[fate] ?? 0) + count };
  totals.violations.push(...part.violations);
}

/** Reports a run: one object for scripts, some lines for people. */

import { countsText } from "../../terminal/measurements.js";
import { paint, type View } from "../../terminal/view.js";
import type { Mix } from "../simulation/plan.js";
import type { Board } from "./board.js";
import type { Verdict } from "./torture.js";

/** Scripts rely on these names. */
export type TortureReport = {
  ok: boolean;
  seconds: number;
  seed: number;
  protocol: Mix;
  rounds: number;
  /** Faults that took effect, by kind. */
  faults: Record<string, number>;
  /** Kinds of faults that could not be done here, and why. */
  skipped: string[];
  slowestRecoveryMs: number;
  committed: number;
  /** By code of the error table. */
  aborted: Record<string, number>;
  unknown: Record<string, number>;
  reads: number;
  /** Transaction functions among those that committed, and how often they ran. */
  functions: { committed: number; attempts: number };
  /** Transactions that a watch has reported, each once and in order. */
  watched: number;
  /** The verdict on what the clients saw. */
  history: { operations: number; exact: boolean; anomalies: string[] };
  violations: string[];
  /** Where history, data and logs are, after a failure. */
  kept: string | null;
};

export function reportOf(
  board: Board,
  { seed, protocol }: Pick<TortureReport, "seed" | "protocol">,
  { violations, rounds, kept }: Verdict,
): TortureReport {
  const { tally, faults, skipped, slowestRecoveryMs, seconds, watched, history } = board;
  return {
    ok: violations.length === 0,
    seconds: Number(seconds.toFixed(1)),
    seed,
    protocol,
    rounds,
    faults,
    skipped,
    slowestRecoveryMs,
    committed: tally.committed,
    aborted: tally.aborted,
    unknown: tally.unknown,
    reads: tally.reads,
    functions: { ...tally.functions },
    watched,
    history,
    violations,
    kept,
  };
}

/** The report for people. */
export function reportText(view: View, report: TortureReport): string {
  const { seconds, seed, protocol, rounds, functions, kept } = report;
  const verdict = report.ok ? paint(view, "green", "no violations") : paint(view, "red", "violations found");
  return [
    `${paint(view, "bold", verdict)} in ${seconds} s and ${rounds} rounds of ${protocol}, seed ${seed}`,
    ...report.violations.map((violation) => `  ${violation}`),
    `faults     ${countsText(report.faults)}; slowest recovery ${report.slowestRecoveryMs} ms`,
    ...report.skipped.map((reason) => `skipped    ${reason}`),
    `traffic    ${report.committed} committed, ${report.reads} reads`,
    `functions  ${functions.committed} transaction functions committed in ${functions.attempts} attempts`,
    `aborted    ${countsText(report.aborted)}`,
    `unknown    ${countsText(report.unknown)}, all resolved later`,
    `watched    ${report.watched} transactions`,
    `history    ${historyText(report.history)}`,
    ...(kept === null ? [] : [`kept       ${kept}`]),
  ].join("\n");
}

function historyText({ operations, exact, anomalies }: TortureReport["history"]): string {
  if (anomalies.length > 0) return `${operations} operations: ${anomalies.join(", ")}`;
  return `${operations} operations, ${exact ? "strictly serializable" : "no anomaly found, but the check was not exhaustive"}`;
}

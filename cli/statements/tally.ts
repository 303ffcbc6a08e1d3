/** Counts the answers to several clients, and measures how long commits took. */

import { createHistogram } from "node:perf_hooks";
import { count, percentileMs, recordMs, round } from "../terminal/measurements.js";
import type { Answer } from "./client.js";
import type { Ending } from "./families/transaction.js";
import { exitCode, type Reply } from "./reply.js";

/** Scripts rely on the names of fields. */
export type Summary = {
  clients: number;
  files: number;
  /** Statements that were answered; `of` is the number of all. */
  statements: number;
  of: number;
  committed: number;
  aborted: Record<string, number>;
  unknown: Record<string, number>;
  /** Statements that were refused, or could not be asked. */
  errors: Record<string, number>;
  reads: number;
  notFound: number;
  seconds: number;
  committedPerSecond: number;
  /** Time of a commit. */
  p50Ms: number;
  p99Ms: number;
};

export class Tally {
  readonly #latency = createHistogram();
  readonly #counts = { committed: 0, aborted: {}, unknown: {}, errors: {}, reads: 0, notFound: 0 };
  /** Statements that were answered. */
  statements = 0;
  /** The exit code: the worst one of all answers. */
  worst = 0;

  count({ reply, tookMs, text }: Answer): void {
    if (text !== undefined) this.statements += 1;
    this.worst = Math.max(this.worst, exitCode(reply));
    if (reply.kind === "failed") count(this.#counts.errors, "code" in reply.error ? reply.error.code : "invalid");
    if (reply.kind === "result") this.#countResult(reply.result, tookMs);
    for (const isFound of readIn(reply)) this.#counts[isFound ? "reads" : "notFound"] += 1;
  }

  #countResult(result: Ending, tookMs: number): void {
    if (result.outcome !== "committed") return count(this.#counts[result.outcome], result.why.code);
    // A transaction that only read had nothing to commit: it would flatter the latency.
    if (result.txn === undefined) return;
    this.#counts.committed += 1;
    recordMs(this.#latency, tookMs);
  }

  summary(clients: number, files: number, of: number, tookMs: number): Summary {
    const { committed } = this.#counts;
    const seconds = Math.max(tookMs / 1000, 0.001);
    return {
      ...{ clients, files, statements: this.statements, of },
      ...this.#counts,
      seconds: round(seconds, 2),
      committedPerSecond: round(committed / seconds, 1),
      p50Ms: percentileMs(this.#latency, 50, 2),
      p99Ms: percentileMs(this.#latency, 99, 2),
    };
  }
}

/** For each key that was read, whether it exists. A scan counts as one read. */
function readIn(reply: Reply): boolean[] {
  if (reply.kind === "scan" || reply.kind === "file") return [true];
  const reads = reply.kind === "read" ? [reply.read] : reply.kind === "reads" ? reply.reads : [];
  return reads.map(({ value }) => value !== undefined);
}

/** Runs a benchmark: opens or joins a cluster, loads it, measures it, and leaves no cluster of its own behind. */

import { writeFileSync } from "node:fs";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { compact } from "../../../runtime/support/defined-properties.js";
import { connect, open } from "../../terminal/engine.js";
import { orProblem } from "../../terminal/problem.js";
import { showBar } from "../../terminal/progress.js";
import { reason } from "../../terminal/values.js";
import { type Fleet, localFleet, workerFleet } from "./fleet.js";
import { type Board, KEY_PREFIX, type Load, newBoard, preload, READS, STOP, TRANSACTIONS } from "./load.js";
import { type BenchReport, reportOf } from "./report.js";

export type BenchOptions = Omit<Load, "forMs" | "prefix"> & {
  seconds: number;
  /** Seconds of load before it counts. */
  warmup: number;
  /** Whether all keys are written first. */
  preload?: boolean;
  /** The file for a history of all that the clients do. */
  history?: string;
  hosts?: "threads" | "processes";
  replicas?: number;
};

/** Runs a benchmark, on a cluster of its own without `url`. The signal ends it early, with what was measured until then. */
export async function runBenchmark(
  url: string | undefined,
  options: BenchOptions,
  signal: AbortSignal,
  say: (line: string) => void,
): Promise<BenchReport> {
  const { clients, history, hosts, replicas, protocol } = options;
  if (history !== undefined) requireWritable(history);
  const board = newBoard();
  signal.addEventListener("abort", () => Atomics.store(board, STOP, 1));
  const cluster = url ? await connect(url) : await open({ temporary: true, ...compact({ hosts, replicas, protocol }) });
  const fleet = url ? workerFleet(url, clients, history) : localFleet(cluster, history);
  try {
    return await measure(cluster, fleet, options, board, say);
  } finally {
    await fleet.close();
    await cluster.close();
  }
}

/** Finds out before the load whether the history can be written. */
function requireWritable(file: string): void {
  orProblem(`cannot write the file ${JSON.stringify(file)}`, () => writeFileSync(file, ""), reason);
}

/** Names new keys for a history: it must show all that was ever written to them. */
function prefixFor({ history }: BenchOptions): string {
  return history === undefined ? KEY_PREFIX : `${KEY_PREFIX}${Date.now().toString(36)}-${process.pid}/`;
}

async function measure(
  cluster: ReturningCluster,
  fleet: Fleet,
  options: BenchOptions,
  board: Board,
  say: (line: string) => void,
): Promise<BenchReport> {
  const { clients, keys, reads, operations, functions, valueBytes, protocol, seconds, warmup } = options;
  const shape = { clients, keys, reads, operations, functions, valueBytes, ...compact({ protocol }) };
  const load: Load = { ...shape, forMs: seconds * 1000, prefix: prefixFor(options) };
  if (options.preload) {
    say(`writing ${keys} keys before the measurement`);
    await preload(cluster, load, board);
  }
  if (warmup > 0) await fleet.run({ ...load, forMs: warmup * 1000 }, board);
  const before = await cluster.status();
  const hide = showProgress(load.forMs, board);
  const tally = await fleet.run(load, board).finally(hide);
  return reportOf(load, tally, before, await cluster.status());
}

/** Shows progress until the returned function is called. */
function showProgress(forMs: number, board: Board): () => void {
  const look = () => [performance.now(), Atomics.load(board, TRANSACTIONS), Atomics.load(board, READS)] as const;
  const start = performance.now();
  let last = look();
  return showBar("{bar} {seconds}/{all} s  {transactions} transactions/s  {reads} reads/s", () => {
    const now = look();
    const seconds = Math.max(0.001, (now[0] - last[0]) / 1000);
    const [transactions, reads] = [now[1] - last[1], now[2] - last[2]].map((count) => Math.round(count / seconds));
    last = now;
    const done = Math.min(forMs, now[0] - start);
    return { done, of: forMs, seconds: (done / 1000).toFixed(1), all: Math.round(forMs / 1000), transactions, reads };
  });
}

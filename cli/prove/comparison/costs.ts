/** Measures the costs and the latency of a commit under a protocol, beside the theory. */

import { createHistogram } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { Status } from "../../../runtime/api/cluster/status.js";
import { type Formula, formulaOf, type Rounds } from "../../diagram/account.js";
import { diagramOf } from "../../diagram/diagram.js";
import { percentileMs, recordMs } from "../../terminal/measurements.js";
import { poll } from "../../terminal/polling.js";
import { spent } from "../bench/report.js";

export type Protocol = "2pc" | "3pc";

export type Costs = { messages: number; forcedWrites: number; rounds: Rounds };
export type Latency = { p50Ms: number; p99Ms: number };

const ROUNDS: Record<Protocol, Rounds> = { "2pc": { toAnswer: 2, inAll: 4 }, "3pc": { toAnswer: 4, inAll: 5 } };

/** The costs in theory, for n participants that all write and vote yes, and a coordinator without data. */
export function theoryOf(protocol: Protocol, n: number): Costs & Formula {
  return { ...formulaOf(protocol, n), rounds: ROUNDS[protocol] };
}

/** Nodes report the steps of a trace a little after they have taken them. */
const REPORT_MS = 200;

/** A transaction's reply comes before its last messages. */
function settledStatus(cluster: ReturningCluster): Promise<Status> {
  return poll(
    () => cluster.status(),
    ({ nodes, inDoubt }) => inDoubt.length === 0 && nodes.every(({ details }) => details?.locks === 0),
  );
}

/** Counts messages, forced writes and rounds of one transaction. One that names the protocol gets all of it. */
export async function measureCosts(cluster: ReturningCluster, protocol: Protocol): Promise<Costs> {
  await cluster.put("first", 0);
  const before = await settledStatus(cluster);
  const { txn } = await cluster.put("counted", 1, { protocol });
  const after = await settledStatus(cluster);
  await sleep(REPORT_MS);
  return {
    messages: spent("messages", before, after),
    forcedWrites: spent("forcedWrites", before, after),
    rounds: diagramOf(await cluster.tracing.trace(txn)).costs.rounds,
  };
}

/** Times transactions of one client, one after the other. */
export async function measureLatency(
  cluster: ReturningCluster,
  protocol: Protocol,
  transactions: number,
  task: { done: number },
): Promise<Latency> {
  const histogram = createHistogram();
  for (let number = 0; number < transactions; number += 1) {
    const start = performance.now();
    await cluster.put(`key-${number}`, number, { protocol });
    recordMs(histogram, performance.now() - start);
    task.done += 1;
  }
  return { p50Ms: percentileMs(histogram, 50, 2), p99Ms: percentileMs(histogram, 99, 2) };
}

/** Reports a benchmark: rates, latencies, aborts, and the cost of each transaction. */

import type { Status } from "../../../runtime/api/cluster/status.js";
import { grown } from "../../statements/rates.js";
import { countsText, percentileMs, round, total } from "../../terminal/measurements.js";
import { table } from "../../terminal/table.js";
import { paint, type View } from "../../terminal/view.js";
import type { Load, Tally } from "./load.js";

/** The numbers of one run. The first eight names are a promise to scripts. */
export type BenchReport = {
  transactionsPerSecond: number;
  p50Ms: number;
  p99Ms: number;
  committed: number;
  aborted: Record<string, number>;
  messagesPerTransaction: number;
  forcedWritesPerTransaction: number;
  flushesPerTransaction: number;
  unknown: Record<string, number>;
  readsPerSecond: number;
  readP50Ms: number;
  readP99Ms: number;
  failedReads: Record<string, number>;
  seconds: number;
  clients: number;
  keys: number;
  reads: number;
  operations: number;
  functions: boolean;
  valueBytes: number;
  hosts: string;
  replicas: number;
  protocol: string;
};

type Cost = "messages" | "forcedWrites" | "flushes";

/** Makes the report, from the tally of the clients and the counts of the nodes. */
export function reportOf(load: Load, tally: Tally, before: Status, after: Status): BenchReport {
  const seconds = Math.max(tally.tookMs / 1000, 0.001);
  const { committed, aborted, unknown, failedReads } = tally;
  const ended = committed + total(aborted) + total(unknown);
  const each = (name: Cost) => (ended === 0 ? 0 : round(spent(name, before, after) / ended, 3));
  return {
    transactionsPerSecond: round(committed / seconds, 1),
    p50Ms: percentileMs(tally.transactionLatency, 50, 3),
    p99Ms: percentileMs(tally.transactionLatency, 99, 3),
    committed,
    aborted,
    messagesPerTransaction: each("messages"),
    forcedWritesPerTransaction: each("forcedWrites"),
    flushesPerTransaction: each("flushes"),
    unknown,
    readsPerSecond: round(tally.reads / seconds, 1),
    readP50Ms: percentileMs(tally.readLatency, 50, 3),
    readP99Ms: percentileMs(tally.readLatency, 99, 3),
    failedReads,
    seconds: round(seconds, 2),
    clients: load.clients,
    keys: load.keys,
    reads: load.reads,
    operations: load.operations,
    functions: load.functions,
    valueBytes: load.valueBytes,
    hosts: after.hosts,
    replicas: after.nodes.filter(({ role }) => role !== "coordinator").length,
    protocol: load.protocol ?? after.protocol,
  };
}

/** The report for people. */
export function reportText(view: View, report: BenchReport): string {
  const { seconds, clients, hosts, replicas, protocol, operations, functions, valueBytes, reads } = report;
  const wrote = report.committed + total(report.aborted) + total(report.unknown) > 0;
  const rows = [...(wrote ? transactionRows(report) : []), ...(reads > 0 ? readRows(report) : [])];
  const title = `${clients} clients, ${seconds} s, ${replicas} replicas in ${hosts}, ${protocol}`;
  const first = functions ? ", each read before it is written" : "";
  const shape = `${operations} operation${operations === 1 ? "" : "s"} of ${valueBytes} bytes${first}`;
  return `${paint(view, "bold", title)}, ${shape}\n${table(view, ["measured", "value"], rows)}`;
}

function transactionRows(report: BenchReport): string[][] {
  return [
    ["transactions/s", String(Math.round(report.transactionsPerSecond))],
    ["p50", `${report.p50Ms} ms`],
    ["p99", `${report.p99Ms} ms`],
    ["committed", String(report.committed)],
    ["aborted", countsText(report.aborted, "0")],
    ...(total(report.unknown) > 0 ? [["unknown", countsText(report.unknown, "0")]] : []),
    ["messages/transaction", String(report.messagesPerTransaction)],
    ["forced writes/transaction", String(report.forcedWritesPerTransaction)],
    ["flushes/transaction", String(report.flushesPerTransaction)],
  ];
}

function readRows(report: BenchReport): string[][] {
  return [
    ["reads/s", String(Math.round(report.readsPerSecond))],
    ["read p50", `${report.readP50Ms} ms`],
    ["read p99", `${report.readP99Ms} ms`],
    ...(total(report.failedReads) > 0 ? [["failed reads", countsText(report.failedReads, "0")]] : []),
  ];
}

/** Sums what the nodes counted between two moments. A node that restarted counts from zero again: then all it counted is new. */
export function spent(name: Cost, before: Status, after: Status): number {
  const countBefore = (id: string) => before.nodes.find((node) => node.id === id)?.details?.[name] ?? 0;
  return after.nodes.reduce((sum, { id, details }) => sum + grown(countBefore(id), details?.[name] ?? 0), 0);
}

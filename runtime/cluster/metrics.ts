/** The metrics of a cluster and its nodes: names, help texts and values, and how they are collected. */

import type { NodeDetails, NodeState, NodeStatus, Status } from "../api/cluster/status.js";
import { Buckets, type Durations } from "../diagnostics/histogram.js";
import type { Metric, Sample, Timing } from "../diagnostics/prometheus.js";
import type { Tally } from "../diagnostics/transaction-counts.js";
import { DOUBT_METRICS, TRANSACTION_METRICS } from "../diagnostics/transaction-metrics.js";
import { EventLoopDelay, type Measured } from "../nodes/instrumentation/node-meter.js";
import { PHASES } from "../nodes/instrumentation/phases.js";
import type { Supervisor } from "../nodes/supervisor/supervisor.js";
import type { Watchdog } from "../nodes/supervisor/watchdog.js";
import { STORE_METRICS } from "../participants/recovery/metrics.js";
import type { StoreReports } from "../participants/recovery/reports.js";
import { VERSION } from "../support/version.js";
import type { VoteCounter } from "./commit/vote-counter.js";
import type { AutoRepair } from "./maintenance/auto-repair.js";
import type { Scrub } from "./maintenance/background-scrub.js";
import type { Backlogs } from "./routing/backlogs.js";

export type ClusterSeen = {
  status: Status;
  version: string;
  reads: Durations;
  /** Delay of the event loop of the program that has the cluster open. */
  lateness: Durations;
};

export const CLUSTER_METRICS: readonly Metric<ClusterSeen>[] = [
  {
    name: "ayes_info",
    help: "Version and configuration of the cluster, as labels. The value is always 1.",
    type: "gauge",
    samples: ({ version, status: { cluster, hosts, protocol, membership } }) => [
      { labels: { version, cluster, hosts, protocol, membership }, value: 1 },
    ],
  },
  {
    name: "ayes_read_duration_seconds",
    help: "Latency of reads of one or more keys.",
    type: "histogram",
    samples: ({ reads }) => [{ durations: reads }],
  },
  {
    name: "ayes_forced_outcomes",
    help: "Heuristic decisions (outcomes forced by an operator) that are unconfirmed or turned out to be wrong.",
    type: "gauge",
    samples: ({ status: { forced = [] } }) => [{ value: forced.length }],
  },
  {
    name: "ayes_program_event_loop_delay_seconds",
    help: "Event loop delay of the process that opened the cluster, sampled five times a second.",
    type: "histogram",
    samples: ({ lateness }) => [{ durations: lateness }],
  },
];

/** A node with its figures; none if it does not answer. */
export type NodeSeen = {
  node: NodeStatus;
  measured: Measured | undefined;
  watchdogRestarts?: number | undefined;
  backlogBytes?: number | undefined;
  scrubbedAt?: number | undefined;
  autoRepairs?: number | undefined;
  repairObstacle?: string | undefined;
};

/** The parts of this process that keep figures about the nodes. */
type NodeSources = { watchdog: Watchdog; backlogs: Backlogs; scrub: Scrub; autoRepair: AutoRepair };

const STATES: readonly NodeState[] = ["starting", "catching-up", "up", "silent", "down", "held", "gave-up", "stopped"];

/** Counters of a node begin again at 0 when it is started again, all of them together. */
export const NODE_METRICS: readonly Metric<readonly NodeSeen[]>[] = [
  {
    name: "ayes_node_state",
    help: "State of each node: 1 for the current state, 0 for all other states.",
    type: "gauge",
    samples: (seen) =>
      seen.flatMap(({ node: { id, state } }) =>
        STATES.map((one) => ({ labels: { node: id, state: one }, value: Number(one === state) })),
      ),
  },
  {
    name: "ayes_node_restarts_total",
    help: "Restarts of a node since the cluster was opened.",
    type: "counter",
    samples: (seen) => seen.map(({ node: { id, restarts } }) => ({ labels: { node: id }, value: restarts })),
  },
  {
    name: "ayes_node_watchdog_restarts_total",
    help: "Times that the watchdog has ended a node because it did not respond, since the cluster was opened.",
    type: "counter",
    samples: (seen) => seen.map(({ node, watchdogRestarts: value = 0 }) => ({ labels: { node: node.id }, value })),
  },
  {
    name: "ayes_node_scrub_timestamp_seconds",
    help: "When the scrub last finished checking all of a node's storage, or 0 before its first pass.",
    type: "gauge",
    samples: (seen) =>
      seen.flatMap(({ node, scrubbedAt: at }) =>
        at === undefined ? [] : [{ labels: { node: node.id }, value: at / 1000 }],
      ),
  },
  {
    name: "ayes_node_auto_repairs_total",
    help: "Automatic repairs of a replica since the cluster was opened.",
    type: "counter",
    samples: (seen) => seen.map(({ node, autoRepairs: value = 0 }) => ({ labels: { node: node.id }, value })),
  },
  {
    name: "ayes_node_auto_repair_blocked",
    help: "1 while a node that was given up is not repaired automatically, with the reason as a label.",
    type: "gauge",
    samples: (seen) =>
      seen.flatMap(({ node, repairObstacle: reason }) =>
        reason ? [{ labels: { node: node.id, reason }, value: 1 }] : [],
      ),
  },
  {
    name: "ayes_node_backlog_bytes",
    help: "Bytes of writes that a node has not confirmed yet. A healthy node confirms every 8 MiB.",
    type: "gauge",
    samples: (seen) => seen.map(({ node, backlogBytes: value = 0 }) => ({ labels: { node: node.id }, value })),
  },
  {
    name: "ayes_flush_duration_seconds",
    help: "Time that a node takes to flush a commit to disk.",
    type: "histogram",
    samples: (seen) => timings(seen, ({ flushes }) => [{ durations: flushes }]),
  },
  {
    name: "ayes_phase_duration_seconds",
    help:
      "Duration of commit phases, by coordinator. vote: until the last vote arrives. decision: until the commit is on disk. " +
      "acknowledgement: until all requested acknowledgements arrive (in three-phase commit, those of the pre-commit).",
    type: "histogram",
    samples: (seen) =>
      timings(seen.filter(coordinates), ({ phases }) =>
        PHASES.map((phase) => ({ labels: { phase }, durations: phases[phase] })),
      ),
  },
  {
    name: "ayes_node_event_loop_delay_seconds",
    help: "Event loop delay of a node, sampled five times a second. It includes the time spent in flushes.",
    type: "histogram",
    samples: (seen) => timings(seen, ({ lateness }) => [{ durations: lateness }]),
  },
  detail("ayes_turns_total", "counter", "turns", "Batches of messages (turns) that a node has processed."),
  detail(
    "ayes_messages_sent_total",
    "counter",
    "messages",
    "Protocol messages that a node has sent, or has received from a process that collects the votes itself.",
  ),
  detail(
    "ayes_forced_writes_total",
    "counter",
    "forcedWrites",
    "Log records that the commit protocol required to be flushed to disk.",
  ),
  detail("ayes_mailbox_messages", "gauge", "mailbox", "Messages that are queued for a node."),
  detail("ayes_locks", "gauge", "locks", "Locked keys on a node."),
  detail("ayes_waiting_readers", "gauge", "readers", "Reads that are blocked by an undecided transaction."),
  detail("ayes_followers", "gauge", "followers", "Watch requests that are waiting for the next change."),
  detail("ayes_undecided_votes", "gauge", "considering", "Transactions that are waiting for a validator's vote."),
  detail("ayes_keys", "gauge", "keys", "Keys that a node stores."),
  detail("ayes_log_records", "gauge", "logRecords", "Live records in a node's write-ahead log."),
  detail("ayes_log_bytes", "gauge", "logBytes", "Size of a node's write-ahead log."),
  detail("ayes_store_bytes", "gauge", "bytes", "Size of a node's storage on disk, including its write-ahead log."),
  {
    name: "ayes_disk_room_bytes",
    help: "Bytes that a node can still write before its disk counts as full. At 0, only writes that free space are accepted.",
    type: "gauge",
    samples: (seen) => measurements(seen, ({ roomBytes }) => roomBytes),
  },
  {
    name: "ayes_node_cpu_seconds_total",
    help: "CPU time of a node that runs as a separate process.",
    type: "counter",
    samples: (seen) => measurements(seen, ({ process }) => process?.cpuSeconds),
  },
  {
    name: "ayes_node_resident_memory_bytes",
    help: "Resident memory of a node that runs as a separate process.",
    type: "gauge",
    samples: (seen) => measurements(seen, ({ process }) => process?.residentBytes),
  },
];

type Amount = { [Name in keyof NodeDetails]-?: NodeDetails[Name] extends number ? Name : never }[keyof NodeDetails];

/** A figure of `NodeDetails`. */
function detail(name: string, type: "counter" | "gauge", field: Amount, help: string): Metric<readonly NodeSeen[]> {
  const samples = (seen: readonly NodeSeen[]) =>
    seen.flatMap(({ node: { id, details } }): Sample[] =>
      details ? [{ labels: { node: id }, value: details[field] }] : [],
    );
  return { name, help, type, samples };
}

/** Whether a node coordinates transactions. In an up-set any node may. */
function coordinates({ node: { role }, measured }: NodeSeen): boolean {
  return role !== "replica" || measured?.phases.vote.counts.some((count) => count > 0) === true;
}

function measurements(seen: readonly NodeSeen[], of: (measured: Measured) => number | undefined): Sample[] {
  return seen.flatMap(({ node: { id }, measured }) => {
    const value = measured && of(measured);
    return value === undefined ? [] : [{ labels: { node: id }, value }];
  });
}

function timings(seen: readonly NodeSeen[], of: (measured: Measured) => readonly Timing[]): Timing[] {
  return seen.flatMap(({ node: { id }, measured }) =>
    measured ? of(measured).map(({ labels, durations }) => ({ labels: { node: id, ...labels }, durations })) : [],
  );
}

/** Collects the metrics: what the program has counted, and what its nodes report. */
export class Metrics {
  readonly #supervisor: Pick<Supervisor, "host">;
  readonly #tally: Tally;
  readonly #stores: StoreReports;
  readonly #reads = new Buckets();
  readonly #lateness = new EventLoopDelay();
  readonly #counted: VoteCounter["phases"];
  readonly #sources: NodeSources;

  constructor(
    supervisor: Pick<Supervisor, "host">,
    tally: Tally,
    counted: VoteCounter["phases"],
    stores: StoreReports,
    sources: NodeSources,
  ) {
    this.#sources = sources;
    this.#counted = counted;
    this.#stores = stores;
    this.#supervisor = supervisor;
    this.#tally = tally;
  }

  /** Measures a read, and returns its answer. */
  async timeRead<Answer>(read: () => Answer | Promise<Answer>): Promise<Answer> {
    const beganAt = performance.now();
    const answer = await read();
    this.#reads.add(performance.now() - beganAt);
    return answer;
  }

  /** All metrics in the text format of Prometheus. */
  async text(status: Status): Promise<string> {
    const nodes = await Promise.all(status.nodes.map((node) => this.#ask(node)));
    const own = {
      reads: this.#reads.durations,
      lateness: this.#lateness.durations,
    };
    // The library is loaded only when metrics are asked for.
    const { textOf } = await import("../diagnostics/prometheus.js");
    const texts = [
      textOf(CLUSTER_METRICS, { status, version: VERSION, ...own }),
      textOf(TRANSACTION_METRICS, { traffic: status.traffic, durations: this.#tally.durations }),
      textOf(DOUBT_METRICS, status.inDoubt),
      textOf(NODE_METRICS, nodes),
    ];
    const stores = this.#stores.all;
    if (stores.length > 0) texts.push(textOf(STORE_METRICS, stores));
    return (await Promise.all(texts)).join("\n");
  }

  close(): void {
    this.#lateness.close();
  }

  /** Skips nodes that did not answer for the status. */
  async #ask(node: NodeSeen["node"]): Promise<NodeSeen> {
    const host = node.details && this.#supervisor.host(node.id);
    const measured = await host?.control.call((control) => control.measured()).catch(() => undefined);
    const { watchdog, backlogs, scrub, autoRepair } = this.#sources;
    return {
      node,
      measured: measured && this.#withCounted(node.id, measured),
      watchdogRestarts: watchdog.restarts.get(node.id),
      backlogBytes: backlogs.bytes(node.id),
      scrubbedAt: node.host === "machine" ? measured?.scrubbedAt : scrub.checkedAt(node.id),
      autoRepairs: autoRepair.repaired.get(node.id),
      repairObstacle: autoRepair.blocked.get(node.id),
    };
  }

  /** VOTE1. Adds the transactions on which this program has counted the votes itself. */
  #withCounted(node: string, measured: Measured): Measured {
    const counted = this.#counted.get(node);
    if (!counted) return measured;
    const { vote, decision, acknowledgement } = measured.phases;
    return {
      ...measured,
      phases: { vote: counted.vote.with(vote), decision: counted.decision.with(decision), acknowledgement },
    };
  }
}

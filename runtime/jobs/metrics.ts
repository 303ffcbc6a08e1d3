/** The metrics of jobs: only of clusters that have some. */

import type { Cluster } from "../api/cluster/cluster.js";
import type { ReadOptions, Snapshot } from "../api/reads.js";
import type { Metric } from "../diagnostics/prometheus.js";
import { withSchedules } from "./inspection.js";
import type { KeyAccess, QueueStatus } from "./job-store.js";
import { queueStatuses } from "./keys/counts.js";

export const JOB_METRICS: readonly Metric<readonly QueueStatus[]>[] = [
  gauge("ayes_jobs_waiting", "Jobs that are waiting in a queue, including delayed jobs.", ({ waiting }) => waiting),
  gauge("ayes_jobs_running", "Jobs of a queue that workers have claimed.", ({ running }) => running),
  gauge(
    "ayes_jobs_failed",
    "Dead-lettered jobs of a queue: they have used all their attempts.",
    ({ failed }) => failed,
  ),
  gauge(
    "ayes_jobs_oldest_seconds",
    "How long the oldest ready job of a queue has been waiting for a worker.",
    ({ oldestMs }) => oldestMs / 1000,
  ),
];

/** A replica that is away must not keep all other metrics. */
const READ: ReadOptions = { read: "committed", deadlineMs: 1000 };

function gauge(name: string, help: string, of: (queue: QueueStatus) => number): Metric<readonly QueueStatus[]> {
  const samples = (queues: readonly QueueStatus[]) =>
    queues.map((status) => ({ labels: { queue: status.queue }, value: of(status) }));
  return { name, help, type: "gauge", samples };
}

type Reading = Pick<Cluster, "count"> & {
  snapshot(...args: Parameters<Cluster["snapshot"]>): Snapshot | Promise<Snapshot>;
};

/** The metrics as text; none when there are no jobs, or no replica answers. */
export async function jobMetrics(cluster: Reading): Promise<string> {
  const keys: Pick<KeyAccess, "snapshot" | "count"> = {
    snapshot: async (query) => cluster.snapshot(query, READ),
    count: (prefix) => cluster.count(prefix, READ),
  };
  const queues = await withSchedules(queueStatuses(keys), keys).catch(() => []);
  if (queues.length === 0) return "";
  // The library is loaded only when metrics are asked for.
  const { textOf } = await import("../diagnostics/prometheus.js");
  return `\n${await textOf(JOB_METRICS, queues)}`;
}

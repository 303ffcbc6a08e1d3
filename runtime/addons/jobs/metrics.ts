/** The metrics of queues. They are read from the stored jobs, so all processes report the same values. */

import type { Cluster } from "../../api/cluster/cluster.js";
import type { ReadOptions, Snapshot } from "../../api/reads.js";
import type { Metric } from "../../diagnostics/prometheus.js";
import { format } from "../../diagnostics/scrape.js";
import type { KeyAccess, QueueStats } from "./job-store.js";
import { queueStats } from "./keys/stats.js";
import { StatsReader } from "./observability/stats-reader.js";

export const JOB_METRICS: readonly Metric<readonly QueueStats[]>[] = [
  gauge("ayes_jobs_waiting", "Jobs that are waiting in a queue, including delayed jobs.", ({ waiting }) => waiting),
  gauge("ayes_jobs_ready", "Waiting jobs that are due.", ({ ready }) => ready),
  gauge("ayes_jobs_delayed", "Waiting jobs that are not due yet, and are not in a backoff.", ({ delayed }) => delayed),
  gauge(
    "ayes_jobs_retrying",
    "Waiting jobs that are in the backoff of the job or of a step.",
    ({ retrying }) => retrying,
  ),
  gauge("ayes_jobs_running", "Jobs of a queue that workers have claimed.", ({ running }) => running),
  gauge(
    "ayes_jobs_failed",
    "Dead-lettered jobs of a queue: they have used all their attempts.",
    ({ failed }) => failed,
  ),
  gauge("ayes_jobs_paused", "1 while a queue is paused, otherwise 0.", ({ pausedAt }) =>
    Number(pausedAt !== undefined),
  ),
  gauge(
    "ayes_jobs_blocked",
    "Ready jobs that cannot run, because an earlier job of their group is dead-lettered.",
    ({ blocked }) => blocked?.count ?? 0,
  ),
  gauge(
    "ayes_jobs_oldest_seconds",
    "How long the oldest ready job of a queue has been waiting for a worker.",
    ({ oldestMs }) => oldestMs / 1000,
  ),
  gauge(
    "ayes_jobs_recent_done_per_second",
    "Throughput of all workers of a queue in the last five minutes.",
    ({ recent }) => recent.donePerMinute / 60,
  ),
  gauge(
    "ayes_jobs_recent_wait_seconds",
    "Median time from being due to being claimed, of the jobs that were completed in the last five minutes.",
    ({ recent: { waitMs } }) => waitMs && waitMs / 1000,
  ),
  gauge(
    "ayes_jobs_recent_duration_seconds",
    "Median duration of the last attempt, of the jobs that were completed in the last five minutes.",
    ({ recent: { runMs } }) => runMs && runMs / 1000,
  ),
];

/** A replica that is unavailable must not delay the other metrics for long. */
const READ: ReadOptions = { read: "committed", deadlineMs: 1000 };

function gauge(
  name: string,
  help: string,
  of: (queue: QueueStats) => number | undefined,
): Metric<readonly QueueStats[]> {
  const samples = (queues: readonly QueueStats[]) =>
    queues.flatMap((stats) => {
      const value = of(stats);
      return value === undefined ? [] : { labels: { queue: stats.queue }, value };
    });
  return { name, help, type: "gauge", samples };
}

/** The text is empty if there are no queues. */
export async function queueMetrics(reader: StatsReader): Promise<string> {
  const queues = await reader.read();
  return queues.length === 0 ? "" : format(JOB_METRICS, queues);
}

type Reading = Pick<Cluster, "count"> & {
  snapshot(...args: Parameters<Cluster["snapshot"]>): Snapshot | Promise<Snapshot>;
};

/** A reader for the process that hosts a cluster. It does not wait for in-doubt transactions. */
export function clusterStatsReader(cluster: () => Reading): StatsReader {
  const keys: Pick<KeyAccess, "snapshot" | "count"> = {
    snapshot: async (query) => cluster().snapshot(query, READ),
    // A count follows a snapshot that was answered, and a long queue needs more than a second.
    count: (prefix) => cluster().count(prefix, { read: "committed" }),
  };
  return new StatsReader(() => queueStats(keys), keys);
}

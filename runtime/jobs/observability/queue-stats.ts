/** The statistics of all queues, for the dashboard and the metrics. Any process can read them, because they follow from what is stored. */

import type { Store } from "../../api/store.js";
import type { QueueStats } from "../job-store.js";
import { jobsIn } from "../jobs.js";

/** The queues that have a schedule or a job in any state, sorted by name. */
export function queueStatsOf(inspected: Pick<Store, "queue">): Promise<QueueStats[]> {
  return jobsIn(inspected).stats.read();
}

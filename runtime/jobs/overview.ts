/** All queues with their statistics, as the dashboard lists them, and the search for a job whose queue is unknown. */

import type { Store } from "../api/store.js";
import { eachOf } from "../async/each-of.js";
import type { JobStore, QueueStats } from "./job-store.js";
import { jobsIn } from "./jobs.js";
import { queueStatsOf } from "./observability/queue-stats.js";
import { readSchedules } from "./schedule-keys.js";
import { checkJobId } from "./validation.js";

/** `expiredLeases` counts the running jobs whose worker has stopped its heartbeats, among the first 100. */
export type QueueOverview = QueueStats & { expiredLeases: number };

/** How many queues are read concurrently. It leaves most of the application's pool free. */
const CONCURRENCY = 4;
const LEASES_EXAMINED = 100;

/** With `job`, only the queues that have a job with this id, in any state. */
export async function overviewOf(inspected: Pick<Store, "queue">, job?: unknown): Promise<QueueOverview[]> {
  const { store } = jobsIn(inspected);
  const id = job === undefined ? undefined : checkJobId(job);
  const overviews: (QueueOverview | undefined)[] = [];
  await eachOf([...(await queueStatsOf(inspected)).entries()], CONCURRENCY, async ([index, stats]) => {
    if (id !== undefined && !(await store.reader.get(stats.queue, [id]))[0]) return;
    overviews[index] = { ...stats, expiredLeases: stats.running > 0 ? await expiredLeases(store, stats.queue) : 0 };
  });
  return overviews.filter((overview) => overview !== undefined);
}

/** The queues that have unfinished jobs or a schedule. */
export async function activeQueuesOf(inspected: Pick<Store, "queue">): Promise<QueueStats[]> {
  const [queues, schedules] = await Promise.all([queueStatsOf(inspected), readSchedules(jobsIn(inspected).keys)]);
  const scheduled = new Set(schedules.map(({ queue }) => queue));
  return queues.filter(({ queue, waiting, running, failed }) => waiting + running + failed > 0 || scheduled.has(queue));
}

export async function queueNamesOf(inspected: Pick<Store, "queue">): Promise<string[]> {
  return (await queueStatsOf(inspected)).map(({ queue }) => queue);
}

async function expiredLeases(store: JobStore, queue: string): Promise<number> {
  const now = Date.now();
  const running = await store.reader.list(queue, "running", { limit: LEASES_EXAMINED, offset: 0, isSummary: true });
  return running.filter(({ leaseExpiresAt }) => leaseExpiresAt !== undefined && leaseExpiresAt <= now).length;
}

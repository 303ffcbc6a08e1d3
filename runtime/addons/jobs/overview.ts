/** All queues with their statistics, as the dashboard lists them, and the search for a job whose queue is unknown. */

import type { ReturningStore } from "../../api/store.js";
import type { QueueStats } from "./job-store.js";
import { jobsIn } from "./jobs.js";
import { readSchedules } from "./schedule-keys.js";
import { checkJobId } from "./validation.js";

/** `expiredLeases` counts the running jobs whose worker has stopped its heartbeats. */
export type QueueOverview = QueueStats & { expiredLeases: number };

/** With `job`, only the queues that have a job with this id, in any state. */
export async function overviewOf(inspected: Pick<ReturningStore, "queue">, job?: unknown): Promise<QueueOverview[]> {
  const jobs = jobsIn(inspected);
  const id = job === undefined ? undefined : checkJobId(job);
  const all = await jobs.stats.read();
  const found = id === undefined ? undefined : new Set(await jobs.store.reader.queuesWith(id));
  const expired = all.some(({ running }) => running > 0) ? await jobs.store.reader.expiredLeases() : undefined;
  return all
    .filter(({ queue }) => found?.has(queue) ?? true)
    .map((stats) => ({ ...stats, expiredLeases: expired?.get(stats.queue) ?? 0 }));
}

/** The queues that have unfinished jobs or a schedule, or are paused. */
export async function activeQueuesOf(inspected: Pick<ReturningStore, "queue">): Promise<QueueStats[]> {
  const { stats, keys } = jobsIn(inspected);
  const [queues, schedules] = await Promise.all([stats.read(), readSchedules(keys)]);
  const scheduled = new Set(schedules.map(({ queue }) => queue));
  return queues.filter(
    ({ queue, waiting, running, failed, pausedAt }) =>
      waiting + running + failed > 0 || scheduled.has(queue) || pausedAt !== undefined,
  );
}

export async function queueNamesOf(inspected: Pick<ReturningStore, "queue">): Promise<string[]> {
  return (await jobsIn(inspected).stats.read()).map(({ queue }) => queue);
}

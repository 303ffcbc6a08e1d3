/** What all job stores share when they describe a queue: its recent jobs, and its schedules. */

import type { JobCounts } from "../../api/jobs.js";
import type { Store } from "../../api/store.js";
import { readSchedules } from "./schedule-keys.js";

export const RECENT_MS: number = 5 * 60_000;

/** Describes the jobs that were completed in the last five minutes and are still kept. The medians are of the newest 1,000. */
export type RecentJobs = {
  donePerMinute: number;
  /** The median time from being due to the start of the last attempt. Absent if no job was completed. */
  waitMs?: number;
  /** The median duration of the last attempt. Absent if no job was completed. */
  runMs?: number;
};

/** How many of the newest done jobs of each queue are examined. Many queues share 20,000 rows. */
export function sampleSizeFor(queues: number): number {
  return Math.max(20, Math.min(1000, Math.floor(20_000 / queues)));
}

export const NO_STATUS: Omit<QueueStatus, "queue"> = { waiting: 0, running: 0, failed: 0, oldestMs: 0 };
export const NO_STATS: Omit<QueueStats, "queue"> = {
  ...NO_STATUS,
  ready: 0,
  delayed: 0,
  retrying: 0,
  recent: { donePerMinute: 0 },
};

/** A done job. `ageMs` is the time since it finished. */
export type DoneSample = { ageMs: number; keepMs: number; waitMs: number; runMs: number };

/** Jobs that are older than their `keepMs` have been deleted, so the period can be shorter than `RECENT_MS`. */
export function periodOf(newest: readonly DoneSample[]): number {
  return Math.min(RECENT_MS, keepMsOf(newest));
}

export function keepMsOf(newest: readonly DoneSample[]): number {
  return Math.max(0, ...newest.map(({ keepMs }) => keepMs));
}

/** Whether the period can have more done jobs than the sample. The job store must then count them. */
export function isPartial(newest: readonly DoneSample[], sampleSize: number): boolean {
  const periodMs = periodOf(newest);
  return newest.length >= sampleSize && newest.every(({ ageMs }) => ageMs < periodMs);
}

/** `counted` is the number of done jobs in the period, if the sample is partial. */
export function recentOf(newest: readonly DoneSample[], counted = 0): RecentJobs {
  const periodMs = periodOf(newest);
  const recent = newest.filter(({ ageMs }) => ageMs < periodMs);
  if (recent.length === 0) return { donePerMinute: 0 };
  return {
    donePerMinute: (Math.max(counted, recent.length) * 60_000) / periodMs,
    waitMs: medianOf(recent.map(({ waitMs }) => waitMs)),
    runMs: medianOf(recent.map(({ runMs }) => runMs)),
  };
}

/** The clocks of two processes can make a duration negative. */
function medianOf(durations: number[]): number {
  return Math.max(0, durations.sort((one, other) => one - other)[durations.length >> 1] ?? 0);
}

/** Adds the queues that have only a schedule. An overdue schedule counts for `oldestMs`, because only a worker can send its job. */
export async function withSchedules<Status extends QueueStatus>(
  counting: Promise<Status[]>,
  keys: Pick<Store, "snapshot">,
  empty: Omit<Status, "queue">,
): Promise<Status[]> {
  const [queues, schedules] = await Promise.all([counting, readSchedules(keys)]);
  const byName = new Map(queues.map((status) => [status.queue, status]));
  for (const { queue, plan } of schedules) {
    const status = byName.get(queue) ?? ({ queue, ...empty } as Status);
    byName.set(queue, { ...status, oldestMs: Math.max(status.oldestMs, Date.now() - plan.dueAt) });
  }
  return sortedByQueue(byName.values());
}

export function sortedByQueue<Status extends QueueStatus>(statuses: Iterable<Status>): Status[] {
  return [...statuses].sort((one, other) => (one.queue < other.queue ? -1 : 1));
}

export type QueueStatus = {
  queue: string;
  waiting: number;
  running: number;
  failed: number;
  /** How long the oldest ready job has been waiting for a worker. Zero if there is none. */
  oldestMs: number;
};

/** A queue as the dashboard and the metrics show it. `waiting` is the sum of `ready`, `delayed` and `retrying`. */
export type QueueStats = QueueStatus &
  Pick<JobCounts, "ready" | "delayed" | "retrying"> & {
    recent: RecentJobs;
    pausedAt?: number;
    /** The ready jobs whose group has a dead letter, if there are any. `by` is the id of one such dead letter. */
    blocked?: { count: number; groups: number; oldestMs: number; by: string };
  };

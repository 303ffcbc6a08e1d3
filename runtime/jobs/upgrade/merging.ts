/** Combines what the key store and the table store say about their jobs. */

import type { JobCounts, JobState } from "../../api/jobs.js";
import type { JobRecord, QueueStats, QueueStatus } from "../job-store.js";
import { sortedByQueue } from "../queue-status.js";

export function sumOfCounts(inKeys: JobCounts, inTable: JobCounts): JobCounts {
  const sum = { ...inTable };
  for (const name of Object.keys(sum) as (keyof JobCounts)[]) sum[name] += inKeys[name];
  return sum;
}

export function sumOfQueues(inKeys: readonly QueueStatus[], inTable: readonly QueueStatus[]): QueueStatus[] {
  return merged(inKeys, inTable, sumOfStatus);
}

/** The medians are those of the table, if it has any. */
export function sumOfStats(inKeys: readonly QueueStats[], inTable: readonly QueueStats[]): QueueStats[] {
  return merged(inKeys, inTable, (one, other) => ({
    ...sumOfStatus(one, other),
    ready: one.ready + other.ready,
    delayed: one.delayed + other.delayed,
    retrying: one.retrying + other.retrying,
    recent: { ...one.recent, ...other.recent, donePerMinute: one.recent.donePerMinute + other.recent.donePerMinute },
  }));
}

function sumOfStatus(one: QueueStatus, other: QueueStatus): QueueStatus {
  return {
    queue: one.queue,
    waiting: one.waiting + other.waiting,
    running: one.running + other.running,
    failed: one.failed + other.failed,
    oldestMs: Math.max(one.oldestMs, other.oldestMs),
  };
}

function merged<Status extends QueueStatus>(
  inKeys: readonly Status[],
  inTable: readonly Status[],
  sum: (inKeys: Status, inTable: Status) => Status,
): Status[] {
  const byName = new Map(inTable.map((status) => [status.queue, status]));
  for (const status of inKeys) {
    const other = byName.get(status.queue);
    byName.set(status.queue, other ? sum(status, other) : status);
  }
  return sortedByQueue(byName.values());
}

/** The jobs in keys are the older ones. A job that was adopted between the two reads appears once. */
export function joinLists(state: JobState, inKeys: readonly JobRecord[], inTable: readonly JobRecord[]): JobRecord[] {
  const all = state === "done" || state === "cancelled" ? [...inTable, ...inKeys] : [...inKeys, ...inTable];
  return [...new Map(all.map((job) => [`${job.sentAt} ${job.finishedAt} ${job.id}`, job])).values()];
}

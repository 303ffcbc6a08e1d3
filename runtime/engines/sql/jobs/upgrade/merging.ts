/** Combines what the key store and the table store say about their jobs. */

import type { JobCounts, JobState } from "../../../../api/jobs.js";
import type { JobRecord, QueueStatus } from "../../../../jobs/job-store.js";

export function sumOfCounts(inKeys: JobCounts, inTable: JobCounts): JobCounts {
  const sum = { ...inTable };
  for (const name of Object.keys(sum) as (keyof JobCounts)[]) sum[name] += inKeys[name];
  return sum;
}

export function sumOfQueues(inKeys: readonly QueueStatus[], inTable: readonly QueueStatus[]): QueueStatus[] {
  const byName = new Map(inTable.map((status) => [status.queue, status]));
  for (const status of inKeys) {
    const { waiting = 0, running = 0, failed = 0, oldestMs = 0 } = byName.get(status.queue) ?? {};
    byName.set(status.queue, {
      queue: status.queue,
      waiting: status.waiting + waiting,
      running: status.running + running,
      failed: status.failed + failed,
      oldestMs: Math.max(status.oldestMs, oldestMs),
    });
  }
  return [...byName.values()].sort((left, right) => (left.queue < right.queue ? -1 : 1));
}

/** The jobs in keys are the older ones. A job that was adopted between the two reads appears once. */
export function joinLists(state: JobState, inKeys: readonly JobRecord[], inTable: readonly JobRecord[]): JobRecord[] {
  const all = state === "done" || state === "cancelled" ? [...inTable, ...inKeys] : [...inKeys, ...inTable];
  return [...new Map(all.map((job) => [`${job.sentAt} ${job.finishedAt} ${job.id}`, job])).values()];
}

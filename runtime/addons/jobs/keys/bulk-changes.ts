/** Applies a bulk action to jobs in keys, in as many commits as the limits of the engine require. */

import type { KeyAccess } from "../job-store.js";
import { commit, inBatches, scannerOf } from "../key-requests.js";
import { type BulkChange, isUnchanged, type JobSummary } from "../selection/summary.js";
import type { KeyTransaction } from "./groups.js";
import { type FinishedRow, forgettingWrites } from "./history.js";
import { type FinishedState, failedKey, idIn, indexKey, type JobRow, sentKey } from "./layout.js";
import { JobLookup, keysOfId } from "./lookup.js";
import { summaryOf } from "./summaries.js";
import { applyWrites, Transitions } from "./transitions.js";

/** A lookup reads the data of its job, which can have 1 MiB. The other changes read only rows, and so many fit into a commit of etcd. */
const LOOKUPS_PER_COMMIT = 8;
const ROWS_PER_COMMIT = 25;
/** A lookup reads up to eight keys, and a transaction can read 1,000. */
const URGENT_PER_COMMIT = 125;

export async function changeMany(keys: KeyAccess, change: BulkChange): Promise<number> {
  let count = 0;
  await inBatches(change.jobs, sizeFor(change), async (jobs) => {
    const ids = await commit(keys, (t) => changeIn(t, keys, { ...change, jobs }));
    change.onChanged?.(ids);
    count += ids.length;
  });
  return count;
}

function sizeFor({ action, jobs, isUrgent }: BulkChange): number {
  if (isUrgent) return URGENT_PER_COMMIT;
  return action === "retry" || jobs.every(isFinished) ? ROWS_PER_COMMIT : LOOKUPS_PER_COMMIT;
}

function isFinished(job: JobSummary): job is JobSummary & { state: FinishedState } {
  return job.state === "done" || job.state === "cancelled";
}

async function changeIn(
  t: KeyTransaction,
  keys: KeyAccess,
  { action, queue, jobs, keepMs }: BulkChange,
): Promise<string[]> {
  const transitions = new Transitions(t, keys);
  const firstReadsOf = (job: JobSummary): string[] => {
    if (isFinished(job)) return [String(job.locator), indexKey(queue, job.id)];
    return action === "retry" ? [failedKey(queue, job.id)] : keysOfId(queue, job.id);
  };
  const apply = async (job: JobSummary): Promise<boolean> => {
    if (isFinished(job)) return forget(t, job);
    if (!(await isStill(t, keys, job))) return false;
    if (action === "retry") return transitions.retry(queue, job.id);
    if (action === "run") return transitions.wake(queue, job.id);
    return transitions.cancel(queue, job.id, keepMs);
  };
  await t.read([...new Set(jobs.flatMap(firstReadsOf))]);
  // Concurrent lookups share their requests, and the loop then needs no more.
  await Promise.all(jobs.filter((job) => !isFinished(job)).map((job) => isStill(t, keys, job)));
  const ids: string[] = [];
  for (const job of jobs) if (await apply(job)) ids.push(job.id);
  // A batch that is too large is split instead of losing its records.
  transitions.end((writes) => jobs.length > 1 || (t.hasRoomFor?.(writes) ?? true));
  return ids;
}

/** Whether an unfinished job is as it was when it was selected. The commit checks what this reads. */
export async function isStill(t: KeyTransaction, keys: KeyAccess, job: JobSummary): Promise<boolean> {
  const { queue, id, state } = job;
  const isSame = (row: JobRow | undefined): boolean =>
    row !== undefined && isUnchanged(job, summaryOf(queue, state, { id, row }));
  if (state === "failed") return isSame((await t.get<JobRow>(failedKey(queue, id))).value);
  const { queued, running, replacement } = await new JobLookup(t, scannerOf(t, keys), queue, id).find(true);
  if (state === "running") return !running?.row.isCancelled && isSame(running?.row);
  return isSame(queued?.state === "waiting" ? queued.row : replacement);
}

/** The index entry stays if it belongs to a newer job with the same id. */
async function forget(
  t: KeyTransaction,
  { queue, id, state, locator }: JobSummary & { state: FinishedState },
): Promise<boolean> {
  const { value: finished } = await t.get<FinishedRow>(String(locator));
  if (!finished) return false;
  const [serial, index] = [idIn(String(locator)), indexKey(queue, id)];
  const isIndexed = (await t.get<{ serial?: string }>(index)).value?.serial === serial;
  if (isIndexed) t.del(sentKey(queue, id));
  applyWrites(
    t,
    forgettingWrites(queue, { state, serial, finished }).filter(({ key }) => isIndexed || key !== index),
  );
  return true;
}

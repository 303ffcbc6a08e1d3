/** The option `keepFailedMs`: removes the dead letters of a queue whose time has passed, as `queue.removeAll()` does. */

import type { JobStore, KeyAccess } from "../job-store.js";
import { chunksOf, readAll } from "../key-requests.js";
import {
  internalKindOf,
  parentStepOf,
  readHeads,
  readSteps,
  type StepRow,
  stepKey,
  stepUndoneBy,
  teardownKey,
} from "../sagas/layout.js";
import type { Sagas } from "../sagas/sagas.js";
import type { JobSummary } from "../selection/summary.js";

const BATCH_SIZE = 100;
/** A scan reads all dead letters, so the worker rests for a share of `keepFailedMs`, and for a multiple of the time that it has read. */
const REST = { minMs: 500, maxMs: 60_000, share: 1 / 20, factor: 20 };

type Parts = { keys: KeyAccess; store: JobStore; sagas: Sagas };

/** `nextMs` is when to call it again. A job that fails later, in any process, is not due for removal before that time. */
export async function removeDeadLetters(
  parts: Parts,
  queue: string,
  keepFailedMs: number,
  shouldStop: () => boolean,
): Promise<{ removed: number; nextMs: number }> {
  const startedAt = performance.now();
  let [removed, dueMs, writingMs] = [0, keepFailedMs, 0];
  for await (const { jobs, now } of parts.store.reader.scan(queue, "failed", {})) {
    const leftMsOf = ({ finishedAt, sentAt }: JobSummary): number => (finishedAt ?? sentAt) + keepFailedMs - now;
    // A due job that stays may be released by its saga at any time.
    dueMs = Math.min(dueMs, ...jobs.map((job) => (leftMsOf(job) > 0 ? leftMsOf(job) : REST.maxMs)));
    const due = jobs.filter((job) => leftMsOf(job) <= 0);
    for (const some of chunksOf(due, BATCH_SIZE)) {
      if (shouldStop()) break;
      const unneeded = await unneededOf(parts.keys, some);
      if (unneeded.length === 0) continue;
      const writingSince = performance.now();
      removed += await parts.sagas.operations.changeMany({ action: "remove", queue, jobs: unneeded, keepMs: 0 });
      writingMs += performance.now() - writingSince;
    }
    if (shouldStop()) break;
  }
  const tookMs = performance.now() - startedAt;
  const restMs = Math.max(REST.minMs, Math.min(REST.maxMs, keepFailedMs * REST.share));
  return { removed, nextMs: Math.max(dueMs - tookMs, restMs, (tookMs - writingMs) * REST.factor) };
}

/**
 * Leaves out compensations, internal jobs, and the children of a parent that has not ended for good. It also leaves out a saga that is
 * being undone or is stopping its children, and one that has passed a pivot, because only a retry can complete that saga.
 */
async function unneededOf(keys: KeyAccess, jobs: readonly JobSummary[]): Promise<JobSummary[]> {
  const candidates = jobs.filter(({ id }) => !stepUndoneBy(id) && !internalKindOf(id));
  const heads = await readHeads(keys, candidates);
  const rowKeys = candidates.map(({ id }) => parentStepOf(id)).map((step) => step && stepKey(step));
  const stored = await readAll(keys, [
    ...rowKeys.filter((key) => key !== undefined),
    ...heads.flatMap((head) => (head ? teardownKey(head.run) : [])),
  ]);
  const values = new Map(stored.map(({ key, value }): [unknown, unknown] => [key, value]));
  const unneeded: JobSummary[] = [];
  for (const [index, job] of candidates.entries()) {
    const [head, row] = [heads[index], values.get(rowKeys[index]) as StepRow | undefined];
    if (row?.child && !row.child.isClosed) continue;
    if (head && (head.state === "compensating" || values.get(teardownKey(head.run)))) continue;
    if (head?.state === "open" && (await readSteps(keys, head.run)).some(({ pivot }) => pivot)) continue;
    unneeded.push(job);
  }
  return unneeded;
}

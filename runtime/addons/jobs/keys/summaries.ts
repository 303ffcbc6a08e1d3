/** Makes summaries of rows, and finds the dead letters that block groups. */

import type { JobState } from "../../../api/jobs.js";
import { LIMITS } from "../../../api/limits.js";
import { delayKindOf } from "../job-errors.js";
import type { KeyAccess, WaitingKind } from "../job-store.js";
import { chunksOf } from "../key-requests.js";
import type { JobSummary } from "../selection/summary.js";
import { allOf, failedKey, type JobRow, type Placed } from "./layout.js";
import { recordOf } from "./rows.js";

/** The rows in one request. With its errors, a row can have 50,000 characters. */
export const PAGE_ROWS = 200;

/** `key` and `finishedAt` are those of the record of a done or cancelled job. */
export type SummarizedRow = { id: string; row: JobRow; key?: string; finishedAt?: number };

export function kindOf(row: JobRow, now: number): WaitingKind {
  return (row.dueAt ?? now) <= now ? "ready" : delayKindOf(row);
}

export function summaryOf(queue: string, state: JobState, job: SummarizedRow): JobSummary {
  const { id, row, key = "" } = job;
  const {
    attempt,
    sentAt,
    startedAt,
    finishedAt = job.finishedAt,
    group,
    errors,
  } = recordOf({ queue, id, row }, state, "null");
  return {
    queue,
    id,
    state,
    attempt,
    sentAt,
    startedAt,
    finishedAt,
    group,
    locator: key,
    kind: state === "waiting" ? kindOf(row, Date.now()) : undefined,
    mayFollowAnother: row.isReplacing === true && startedAt === undefined,
    error: errors.at(-1)?.error,
    failureTimes: errors.map(({ at }) => at),
  };
}

export async function blockersOf(
  keys: Pick<KeyAccess, "snapshot">,
  queue: string,
  groups: readonly string[],
): Promise<Map<string, string>> {
  const blockers = new Map<string, string>();
  for (const some of chunksOf(groups, LIMITS.readScans)) {
    const { pages } = await keys.snapshot({
      scans: some.map((group) => ({ prefix: allOf("line", queue, group), limit: 1 })),
    });
    const heads = pages.flatMap(({ entries }) => entries.map(({ value }) => value as Placed));
    if (heads.length === 0) continue;
    const { entries } = await keys.snapshot({ keys: heads.map(({ id }) => failedKey(queue, id)) });
    for (const [index, { id, row }] of heads.entries()) if (entries[index]?.value) blockers.set(row.group ?? "", id);
  }
  return blockers;
}

/** Forgets one job, or changes a batch of jobs, in a transaction of its own. */

import { type Fragment, q } from "../../../participants/sql-branch/fragment.js";
import { STAGE, TURN } from "../../databases/jobs/layout.js";
import type { Script } from "../../databases/jobs/script.js";
import {
  type Assignments,
  columns,
  IS_FINISHED,
  type Sql,
  update,
  withIds,
  withNumbers,
} from "../../databases/jobs/sql.js";
import { type BulkChange, isUnchanged, type JobSummary } from "../selection/summary.js";
import { cancellation, ERASED, ID_FREED } from "./endings.js";
import { freeingIds } from "./key-jobs.js";
import { isKept, summaryColumns, summaryIn } from "./reading/summaries.js";

const FORGOTTEN: Assignments = {
  ...ERASED,
  ...ID_FREED,
  kept_until: 0,
  sort_at: q`case when stage >= ${STAGE.done} then 0 else sort_at end`,
};
/** The factor is a bigint, because the lowest priority has no negative among the integers of 32 bits. */
const NEGATED_PRIORITY = q`priority * (4294967296 - 4294967297)`;

export function* forgetting(sql: Sql, queue: string, id: string): Script<boolean> {
  const kept = yield [
    q`select ${columns("number")} ${withIds(sql, queue, [id])} and ${IS_FINISHED} and kept_until > ${sql.now} ${sql.forUpdate}`,
  ];
  if (kept.length === 0) return false;
  const numbers = kept.map(([number]) => Number(number));
  yield [update(sql, numbers, FORGOTTEN)];
  return true;
}

/** Changes those of the jobs that are as they were when they were selected, and returns their ids. */
export function* changingMany(sql: Sql, { action, jobs, keepMs }: BulkChange): Script<string[]> {
  const changed = (yield* lockingUnchanged(sql, jobs)).filter(({ kind }) => action !== "run" || kind !== "ready");
  const numbers = changed.map(({ locator }) => Number(locator));
  if (numbers.length === 0) return [];
  const isFinished = jobs.every(({ state }) => state === "done" || state === "cancelled");
  if (action === "retry") yield [retryStatement(sql, numbers)];
  else if (action === "run") yield [update(sql, numbers, dueNow(sql))];
  else if (isFinished) yield [update(sql, numbers, FORGOTTEN)];
  else yield [update(sql, numbers, cancellation(sql, keepMs)), ...(yield* freeingIds(sql, changed))];
  return changed.map(({ id }) => id);
}

export function* lockingUnchanged(sql: Sql, jobs: readonly JobSummary[]): Script<JobSummary[]> {
  const selected = new Map(jobs.map((job) => [Number(job.locator), job]));
  const rows = yield [
    q`select ${summaryColumns(sql)} ${withNumbers(sql, [...selected.keys()])} and ${isKept(sql)} order by number ${sql.forUpdate}`,
  ];
  return rows
    .map((row) => summaryIn(sql, row))
    .filter((current) => {
      const seen = selected.get(Number(current.locator));
      return seen?.id === current.id && isUnchanged(seen, current);
    });
}

export function dueNow(sql: Sql): Assignments {
  return { sort_at: q`case when stage = ${STAGE.pending} then ${sql.now} else sort_at end`, due_at: sql.now };
}

export function* retryingOne(sql: Sql, queue: string, id: string): Script<number> {
  const rows = yield [
    q`select ${columns("number")} ${withIds(sql, queue, [id])} and state = 'failed' ${sql.forUpdate}`,
  ];
  const numbers = rows.map(([number]) => Number(number));
  if (numbers.length > 0) yield [retryStatement(sql, numbers)];
  return numbers.length;
}

/** A failed job is the head of its group, unless it was adopted from keys while another job was. */
function retryStatement(sql: Sql, numbers: readonly number[]): Fragment {
  const mustWait = q`turn > ${TURN.head}`;
  return update(sql, numbers, {
    state: q`'waiting'`,
    attempt: 0,
    crashes: null,
    suspect: null,
    finished_at: null,
    due_at: sql.now,
    stage: q`case when ${mustWait} then ${STAGE.pending} else ${STAGE.ready} end`,
    sort_rank: q`case when ${mustWait} then 0 else ${NEGATED_PRIORITY} end`,
    sort_at: sql.now,
  });
}

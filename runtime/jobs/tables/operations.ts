/** Removes and retries jobs, each in a transaction of its own. */

import { type Fragment, q } from "../../participants/database/fragment.js";
import { STAGE, TURN } from "../../participants/database/jobs/layout.js";
import type { Script } from "../../participants/database/jobs/script.js";
import { columns, IS_FINISHED, inStage, type Sql, update, withIds } from "../../participants/database/jobs/sql.js";
import { cancelStatement, IS_CANCELLABLE } from "./endings.js";

const RETRY_BATCH = 1000;
/** The factor is a bigint, because the lowest priority has no negative among the integers of 32 bits. */
const NEGATED_PRIORITY = q`priority * (4294967296 - 4294967297)`;

function* cancelling(sql: Sql, queue: string, id: string, keepMs: number): Script<boolean> {
  const query = q`select ${columns("number")} ${withIds(sql, queue, [id])} and ${IS_CANCELLABLE}`;
  // A locking read misses the replacement that commits while it waits. The update after it does not.
  if ((yield [q`${query} ${sql.forUpdate}`]).length === 0) return false;
  yield [cancelStatement(sql, queue, id, keepMs)];
  return true;
}

export function* removing(sql: Sql, queue: string, id: string): Script<boolean> {
  const wasUnfinished = yield* cancelling(sql, queue, id, 0);
  const kept = yield [
    q`select ${columns("number")} ${withIds(sql, queue, [id])} and ${IS_FINISHED} and kept_until > ${sql.now} ${sql.forUpdate}`,
  ];
  if (kept.length === 0) return wasUnfinished;
  const numbers = kept.map(([number]) => Number(number));
  yield [update(sql, numbers, { kept_until: 0, sort_at: q`case when stage >= ${STAGE.done} then 0 else sort_at end` })];
  return true;
}

export function* retryingOne(sql: Sql, queue: string, id: string): Script<number> {
  const rows = yield [
    q`select ${columns("number")} ${withIds(sql, queue, [id])} and state = 'failed' ${sql.forUpdate}`,
  ];
  if (rows.length > 0)
    yield [
      retryStatement(
        sql,
        rows.map(([number]) => Number(number)),
      ),
    ];
  return rows.length;
}

/** Retries the next jobs that have failed until `until`, which the first batch sets. So a job that fails again is not retried twice. */
export function* retryingBatch(
  sql: Sql,
  queue: string,
  until: number | undefined,
): Script<{ count: number; until: number | undefined }> {
  const failed = q`${inStage(sql, [STAGE.pending, STAGE.failed], queue)} and state = 'failed' and sort_rank = 0 and sort_at <= ${until === undefined ? sql.now : sql.value(until)}`;
  const rows = yield [
    q`select ${columns("number", sql.now)} ${failed} order by stage, queue, sort_rank, sort_at, number limit ${RETRY_BATCH} ${sql.forUpdate}`,
  ];
  if (rows.length > 0)
    yield [
      retryStatement(
        sql,
        rows.map(([number]) => Number(number)),
      ),
    ];
  return { count: rows.length, until: rows.length < RETRY_BATCH ? undefined : (until ?? Number(rows[0]?.[1])) };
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

/** The rows of jobs that `migrations/keys-to-table.ts` has taken from keys. */

import { type Fragment, q, trusted } from "../../../../participants/sql-branch/fragment.js";
import { OWNER, STAGE, TURN } from "../../../databases/jobs/layout.js";
import type { Script } from "../../../databases/jobs/script.js";
import {
  type Assignments,
  assignValues,
  cellsOf,
  columns,
  flag,
  IS_FINISHED,
  type Sql,
  update,
  withIds,
} from "../../../databases/jobs/sql.js";
import { delayKindOf } from "../../job-errors.js";
import type { JobRecord } from "../../job-store.js";
import { errorColumns } from "../error-columns.js";

import { placeOf, sharedColumns, tableOf } from "./inserts.js";

/**
 * Returns the statements for jobs that move from keys. A job whose id is taken is kept all the same, without owning the id. A job that
 * the table has already is skipped, so an import can be repeated.
 */
export function* adoptStatements(sql: Sql, all: readonly JobRecord[]): Script<Fragment[]> {
  const statements: Fragment[] = [];
  for (const [queue, some] of Map.groupBy(all, (job) => job.queue)) {
    const isOver = flag(q`${IS_FINISHED} and lease is null`);
    const selected = columns(sql.storedText("id"), "sent_at", "state", "number", "reserved", isOver);
    const found = yield [q`select ${selected} ${withIds(sql, queue, [...new Set(some.map(({ id }) => id))])}`];
    const rows = Map.groupBy(found, ([id]) => sql.idIn(id));
    const jobs = some.filter((job) => !rows.get(job.id)?.some(([, sentAt, state]) => isCopy(job, sentAt, state)));
    // Of several jobs with one id, the unfinished one or else the newest one owns it.
    const candidates = [...jobs.filter(isFinished), ...jobs.filter((job) => !isFinished(job))];
    const owners = new Map(candidates.filter((job) => !job.isSuperseded).map((job) => [job.id, job]));
    for (const [id, job] of owners) {
      const [, , , number, , mayRetire] = rows.get(id)?.find((row) => Number(row[4]) === OWNER) ?? [];
      if (number === undefined) continue;
      if (!isFinished(job) && Number(mayRetire) === 1)
        statements.push(update(sql, [Number(number)], { reserved: null }));
      else owners.delete(id);
    }
    const heads = yield* failedHeads(sql, queue, jobs);
    const inserted = jobs.map((job) => ({
      ...adoptedRow(sql, job, owners.get(job.id) === job),
      ...(heads.includes(job) && { turn: TURN.head }),
    }));
    if (inserted.length > 0) statements.push(tableOf(sql, inserted).insert);
  }
  return statements;
}

/** The failed jobs that come first in their groups. A listing then shows what they block, before any claim has settled the queue. */
function* failedHeads(sql: Sql, queue: string, jobs: readonly JobRecord[]): Script<JobRecord[]> {
  const failed = jobs.filter(({ state, group }) => state === "failed" && group !== undefined);
  if (failed.length === 0) return [];
  const earlier = yield [
    q`select distinct ${columns(sql.storedText("group_name"))} from ${sql.jobs} ${sql.using("group")}
      where group_name ${sql.among(failed.map(({ group = "" }) => group))} and queue = ${sql.value(queue)} and turn < ${TURN.sent}`,
  ];
  return failed.filter(({ group }) => !earlier.some(([name]) => sql.idIn(name) === group));
}

/** One commit can cancel a job and send another one with the same id, so that both have the same time. */
function isCopy(job: JobRecord, sentAt: unknown, state: unknown): boolean {
  return job.sentAt === Number(sentAt) && (job.state === "cancelled") === (String(state) === "cancelled");
}

function isFinished({ state }: JobRecord): boolean {
  return state === "done" || state === "cancelled";
}

function adoptedRow(sql: Sql, job: JobRecord, isOwner: boolean): Assignments {
  const [result, result_bytes] = cellsOf(job.result);
  return {
    ...sharedColumns(sql, job),
    ...assignValues(sql, { ...errorColumns(job.errors), result, result_bytes, worker: job.worker }),
    ...adoptedState(sql, job),
    ...(job.state === "waiting" && delayKindOf(job) === "delayed" && { error: null }),
    attempt: job.attempt,
    crashes: job.mayBeReplacement ? 0 : null,
    sent_at: job.sentAt,
    due_at: job.dueAt ?? job.sentAt,
    started_at: job.startedAt ?? null,
    lease: job.state === "running" ? 1 : null,
    reserved: isOwner ? OWNER : null,
    deduplicates_until: job.deduplicatesUntil ?? null,
  };
}

/** A running job gets a lease that has expired, so that a worker treats it like any job whose worker has died. */
function adoptedState(
  sql: Sql,
  { state, group, priority, sentAt, dueAt, finishedAt = sentAt, keptUntil = 0 }: JobRecord,
): Assignments {
  if (state === "done" || state === "cancelled") {
    const place = { stage: STAGE[state], sort_rank: 0, sort_at: keptUntil };
    return { ...place, state: trusted(`'${state}'`), turn: null, finished_at: finishedAt, kept_until: keptUntil };
  }
  const turn = group === undefined ? null : TURN.adopted;
  const waiting = {
    ...placeOf(priority, sentAt, turn ? 0 : dueAt),
    state: q`'waiting'`,
    turn,
    finished_at: null,
    kept_until: null,
  };
  const leased = { state: q`'running'`, stage: STAGE.leased, sort_rank: 0, sort_at: sql.now, turn: turn && TURN.head };
  if (state !== "failed") return state === "running" ? { ...waiting, ...leased } : waiting;
  const place = turn ? {} : { stage: STAGE.failed, sort_rank: 0, sort_at: finishedAt };
  return { ...waiting, ...place, state: q`'failed'`, finished_at: finishedAt };
}

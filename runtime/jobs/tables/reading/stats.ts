/** The statistics of the queues in the job table. Ready and failed jobs are counted in the index, and done jobs are only sampled. */

import { type Fragment, listOf, q } from "../../../participants/database/fragment.js";
import { STAGE } from "../../../participants/database/jobs/layout.js";
import type { Script } from "../../../participants/database/jobs/script.js";
import { columns, inStage, type Sql } from "../../../participants/database/jobs/sql.js";
import type { QueueStats } from "../../job-store.js";
import { NO_STATS, recentOf, SAMPLE_SIZE, sortedByQueue } from "../../queue-status.js";

const READY_SINCE = q`case when due_at > sent_at then due_at else sent_at end`;
const KINDS = ["ready", "delayed", "retrying", "running", "failed"] as const;

export function* gatheringStats(sql: Sql): Script<QueueStats[]> {
  const queues = new Map<string, QueueStats>();
  const statsOf = (queue: string): QueueStats => {
    const stats = queues.get(queue) ?? { queue, ...NO_STATS };
    queues.set(queue, stats);
    return stats;
  };
  for (const [queue, name, count, waitedMs] of yield sql.onPrimary(unfinishedIn(sql))) {
    const stats = statsOf(String(queue));
    const kind = KINDS.find((one) => one === String(name));
    if (kind) stats[kind] += Number(count);
    stats.waiting = stats.ready + stats.delayed + stats.retrying;
    stats.oldestMs = Math.max(stats.oldestMs, Number(waitedMs));
  }
  for (const queue of yield* queuesIn(sql, STAGE.cancelled)) statsOf(queue);
  for (const queue of yield* queuesIn(sql, STAGE.done)) statsOf(queue).recent = yield* sampling(sql, queue);
  return sortedByQueue(queues.values());
}

/** Selects the queue, a kind of jobs, their number, and how long the oldest of them has been waiting for a worker. */
function unfinishedIn(sql: Sql): Fragment {
  const from = q`from ${sql.jobs} ${sql.using("stage")}`;
  const ranks = q`select queue, sort_rank, count(*) as total, min(sort_at) as first_at ${from} where stage = ${STAGE.ready} group by queue, sort_rank`;
  const first = q`(select ${READY_SINCE} ${inStage(sql, STAGE.ready, q`r.queue`)} and sort_rank = r.sort_rank and sort_at = r.first_at order by number limit 1)`;
  const kind = q`case when state <> 'waiting' then state when due_at <= ${sql.now} then 'ready' when attempt = 0 or error is null then 'delayed' else 'retrying' end`;
  const since = q`case when stage = ${STAGE.pending} and state = 'waiting' then ${READY_SINCE} end`;
  const mixed = q`select queue, ${kind} as kind, ${since} as since ${from} where stage between ${STAGE.pending} and ${STAGE.leased}`;
  return listOf(
    [
      q`select ${columns("queue", q`'ready'`, q`total`, q`${sql.now} - ${first}`)} from (${ranks}) r`,
      q`select ${columns("queue", q`kind`, q`count(*)`, q`${sql.now} - min(since)`)} from (${mixed}) m group by queue, kind`,
      q`select ${columns("queue", q`'failed'`, q`count(*)`, 0)} ${from} where stage = ${STAGE.failed} group by queue`,
    ],
    " union all ",
  );
}

/** The queues that have a finished job in this stage which is still kept. It reads one row of each queue. */
function* queuesIn(sql: Sql, stage: number): Script<string[]> {
  const names: string[] = [];
  for (let before = q``; ; ) {
    const next = q`from ${sql.jobs} ${sql.using("stage")} where stage = ${stage}${before} order by queue desc, sort_rank desc, sort_at desc limit 1`;
    const [row] = yield sql.onPrimary(q`select ${columns("queue", q`sort_at - ${sql.now}`)} ${next}`);
    if (!row) return names;
    if (Number(row[1]) > 0) names.push(String(row[0]));
    before = q` and queue < ${sql.value(String(row[0]))}`;
  }
}

function* sampling(sql: Sql, queue: string): Script<QueueStats["recent"]> {
  const startedAt = q`coalesce(started_at, finished_at)`;
  const durations = columns(
    q`${sql.now} - finished_at`,
    q`kept_until - finished_at`,
    q`${startedAt} - ${READY_SINCE}`,
    q`finished_at - ${startedAt}`,
  );
  const newest = q`${inStage(sql, STAGE.done, queue)} and sort_rank = 0 order by sort_at desc limit ${SAMPLE_SIZE}`;
  const rows = (yield sql.onPrimary(q`select ${durations} ${newest}`)).map((row) => row.map(Number));
  return recentOf(rows.map(([ageMs = 0, keepMs = 0, waitMs = 0, runMs = 0]) => ({ ageMs, keepMs, waitMs, runMs })));
}

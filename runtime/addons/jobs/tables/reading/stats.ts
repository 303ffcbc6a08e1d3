/** The statistics of the queues in the job table. Ready and failed jobs are counted in the index, and recent done jobs are sampled. */

import { type Fragment, listOf, q } from "../../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../../participants/sql-branch/key-branch.js";
import { STAGE, TURN } from "../../../databases/jobs/layout.js";
import type { Script } from "../../../databases/jobs/script.js";
import { columns, inStage, type Sql } from "../../../databases/jobs/sql.js";
import type { QueueStats } from "../../job-store.js";
import { chunksOf } from "../../key-requests.js";
import {
  type DoneSample,
  isPartial,
  keepMsOf,
  NO_STATS,
  periodOf,
  RECENT_MS,
  recentOf,
  sampleSizeFor,
  sortedByQueue,
} from "../../queue-status.js";
import { kindOf } from "./summaries.js";

const READY_SINCE = q`case when due_at > sent_at then due_at else sent_at end`;
const KINDS = ["ready", "delayed", "retrying", "running", "failed"] as const;
/** SQLite allows 500 parts in a union. */
const QUEUES_PER_SAMPLE = 256;

export function* gatheringStats(sql: Sql): Script<QueueStats[]> {
  const queues = new Map<string, QueueStats>();
  const statsOf = (name: unknown): QueueStats => {
    const queue = String(name);
    return queues.getOrInsertComputed(queue, () => ({ queue, ...NO_STATS }));
  };
  for (const [queue, name, count, waitedMs] of yield sql.onPrimary(unfinishedIn(sql))) {
    const stats = statsOf(queue);
    const kind = KINDS.find((one) => one === String(name));
    if (kind) stats[kind] += Number(count);
    stats.waiting = stats.ready + stats.delayed + stats.retrying;
    stats.oldestMs = Math.max(stats.oldestMs, Number(waitedMs));
  }
  const mayBlock = [...queues.values()].some(({ failed, ready }) => failed > 0 && ready > 0);
  for (const [queue, count, groups, waitedMs, id] of mayBlock ? yield sql.onPrimary(blockedIn(sql)) : []) {
    statsOf(queue).blocked = {
      count: Number(count),
      groups: Number(groups),
      oldestMs: Number(waitedMs),
      by: sql.idIn(id),
    };
  }
  for (const [queue] of yield sql.onPrimary(queuesIn(sql, STAGE.cancelled))) statsOf(queue);
  const withDone = yield sql.onPrimary(queuesIn(sql, STAGE.done));
  for (const [queue] of withDone) statsOf(queue);
  const active = withDone.filter(([, ageMs]) => Number(ageMs) < RECENT_MS).map(([queue]) => String(queue));
  const size = sampleSizeFor(active.length);
  for (const some of chunksOf(active, QUEUES_PER_SAMPLE)) {
    const samples = Map.groupBy(yield sql.onPrimary(samplesIn(sql, some, size)), ([queue]) => String(queue));
    for (const [queue, rows] of samples) {
      const sample = rows.map(sampleIn);
      const counted = isPartial(sample, size) ? yield sql.onPrimary(recentCountIn(sql, queue, sample)) : [];
      statsOf(queue).recent = recentOf(sample, Number(counted[0]?.[0] ?? 0));
    }
  }
  return sortedByQueue(queues.values());
}

/** Selects the queue, a kind of jobs, their number, and how long the oldest of them has been waiting for a worker. */
function unfinishedIn(sql: Sql): Fragment {
  const from = q`from ${sql.jobs} ${sql.using("stage")}`;
  const ranks = q`select queue, sort_rank, count(*) as total, min(sort_at) as first_at ${from} where stage = ${STAGE.ready} group by queue, sort_rank`;
  const first = q`(select ${READY_SINCE} ${inStage(sql, STAGE.ready, q`r.queue`)} and sort_rank = r.sort_rank and sort_at = r.first_at order by number limit 1)`;
  const since = q`case when stage = ${STAGE.pending} and state = 'waiting' then ${READY_SINCE} end`;
  const mixed = q`select queue, ${kindOf(sql)} as kind, ${since} as since ${from} where stage between ${STAGE.pending} and ${STAGE.leased}`;
  return listOf(
    [
      q`select ${columns("queue", q`'ready'`, q`total`, q`${sql.now} - ${first}`)} from (${ranks}) r`,
      q`select ${columns("queue", q`kind`, q`count(*)`, q`${sql.now} - min(since)`)} from (${mixed}) m group by queue, kind`,
      q`select ${columns("queue", q`'failed'`, q`count(*)`, 0)} ${from} where stage = ${STAGE.failed} group by queue`,
    ],
    " union all ",
  );
}

/** Selects the queue, the numbers of blocked jobs and of their groups, the longest wait, and the id of one dead letter. */
function blockedIn(sql: Sql): Fragment {
  const groups = q`select queue, group_name, count(*) as total, min(${READY_SINCE}) as since from ${sql.jobs} ${sql.using("stage")}
    where stage between ${STAGE.pending} and ${STAGE.blocked} and turn > ${TURN.head} and state = 'waiting' and due_at <= ${sql.now} group by queue, group_name`;
  const blocked = q`select g.queue, sum(total) as total, count(*) as heads, min(since) as since, min(h.id) as id from (${groups}) g
    cross join ${sql.jobs} h ${sql.using("group")}
    where h.group_name = g.group_name and h.queue = g.queue and h.turn = ${TURN.head} and h.state = 'failed' group by g.queue`;
  return q`select ${columns("queue", q`total`, q`heads`, q`${sql.now} - since`, sql.storedText("id"))} from (${blocked}) b`;
}

/** Selects the queues that have a kept job in a finished stage, with the age of the newest one. It skips from queue to queue in the index. */
function queuesIn(sql: Sql, stage: number): Fragment {
  const rows = q`from ${sql.jobs} ${sql.using("stage")} where stage = ${stage}`;
  const newest = sql.hasLooseIndexScan
    ? q`select queue as name, max(sort_at) as last_at ${rows} group by stage, queue, sort_rank`
    : q`with recursive names (name) as (
        select (select queue ${rows} order by queue limit 1)
        union all select (select queue ${rows} and queue > name order by queue limit 1) from names where name is not null)
      select name, (select sort_at ${rows} and queue = name and sort_rank = 0 order by sort_at desc limit 1) as last_at from names`;
  const ageMs = q`(select ${sql.now} - finished_at ${rows} and queue = n.name and sort_rank = 0 and sort_at = n.last_at limit 1)`;
  return q`select ${columns(q`name`, ageMs)} from (${newest}) n where last_at > ${sql.now}`;
}

/** The number of parts is a power of four, so that the statement has few different texts. No queue has the empty name. */
function samplesIn(sql: Sql, queues: readonly string[], size: number): Fragment {
  const startedAt = q`coalesce(started_at, finished_at)`;
  const ageMs = q`${sql.now} - finished_at`;
  const selected = columns(
    "queue",
    ageMs,
    q`kept_until - finished_at`,
    q`${startedAt} - ${READY_SINCE}`,
    q`finished_at - ${startedAt}`,
  );
  const parts = Array.from({ length: 4 ** Math.ceil(Math.log2(queues.length) / 2) }, (_, index) => {
    const newest = q`${inStage(sql, STAGE.done, queues[index] ?? "")} and sort_rank = 0 order by sort_at desc limit ${sql.value(size)}`;
    return q`select * from (select queue, sent_at, due_at, started_at, finished_at, kept_until ${newest}) s`;
  });
  return q`select ${selected} from (${listOf(parts, " union all ")}) samples where ${ageMs} < ${RECENT_MS}`;
}

/** Done jobs are indexed by the end of their retention, so the jobs of the period are one range of the index. */
function recentCountIn(sql: Sql, queue: string, sample: readonly DoneSample[]): Fragment {
  const keptLongerMs = sql.value(keepMsOf(sample) - periodOf(sample));
  const recent = q`${inStage(sql, STAGE.done, queue)} and sort_rank = 0 and sort_at > ${sql.now} + ${keptLongerMs}`;
  return q`select ${columns(q`count(*)`)} ${recent}`;
}

function sampleIn(row: Row): DoneSample {
  const [, ageMs = 0, keepMs = 0, waitMs = 0, runMs = 0] = row.map(Number);
  return { ageMs, keepMs, waitMs, runMs };
}

export function* countingExpiredLeases(sql: Sql): Script<Map<string, number>> {
  if (!sql.mayReadLeases) return new Map();
  const isRenewed = q`exists (select 1 from ${sql.leases} l where l.number = j.number and l.lease = j.lease and expires_at > ${sql.now})`;
  const rows = yield sql.onPrimary(q`select ${columns("queue", q`count(*)`)} from ${sql.jobs} j ${sql.using("stage")}
    where stage = ${STAGE.leased} and state = 'running' and sort_at <= ${sql.now} and not ${isRenewed} group by queue`);
  return new Map(rows.map(([queue, count]) => [String(queue), Number(count)]));
}

export function* findingBlockers(sql: Sql, queue: string, groups: readonly string[]): Script<Map<string, string>> {
  const rows =
    yield sql.onPrimary(q`select ${columns(sql.storedText("group_name"), sql.storedText("id"))} from ${sql.jobs} ${sql.using("group")}
    where group_name ${sql.among(groups)} and queue = ${sql.value(queue)} and turn = ${TURN.head} and state = 'failed'`);
  return new Map(rows.map(([group, id]) => [sql.idIn(group), sql.idIn(id)]));
}

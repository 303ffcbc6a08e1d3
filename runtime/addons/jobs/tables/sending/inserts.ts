/** The statements that add jobs. None of them fails for a duplicate id, because that would abort the application's transaction. */

import { randomInt } from "node:crypto";
import { DEDUPLICATION_MS } from "../../../../api/limits.js";
import { type Fragment, listOf, q, type Term, trusted } from "../../../../participants/sql-branch/fragment.js";
import { INDEXED, JOBS_TABLE, type JobColumn, OWNER, REPLACED, STAGE, TURN } from "../../../databases/jobs/layout.js";
import type { Script } from "../../../databases/jobs/script.js";
import {
  type Assignments,
  assign,
  assignValues,
  cellsOf,
  columns,
  IS_FINISHED,
  type Sql,
} from "../../../databases/jobs/sql.js";
import type { JobRecord, NewJob } from "../../job-store.js";
import type { JobHome } from "../job-database.js";

/** The most rows of one statement, and the most data unless a single job has more. */
const MAX_ROWS = 500;
const MAX_BYTES = 2 * 2 ** 20;
/** MariaDB and MySQL get data as hexadecimal digits, and twice for a job with an id. */
const PACKET_SHARE = 1 / 8;
/** About what a row adds to its data, with a long id and a long group. */
const ROW_BYTES = 1024;
/** A batch with more runs is inserted as a whole. That takes more locks in MariaDB and MySQL. */
const MAX_RUNS = 8;

/** A `marker` is written into the column `lease` of a new row, and tells it from the row of an earlier job. */
type Marked = NewJob & { marker?: number };

export function insertStatements({ sql, adapter }: JobHome, jobs: readonly NewJob[], zero: Term = 0): Fragment[] {
  const { insert } = adapter.jobs;
  return batchesOf(jobs, adapter.keys.packetLimit?.bytes).flatMap((batch) =>
    insert && !batch[0]?.replace ? insert.inCommit(batch) : [...upsertSteps(sql, batch, zero)].flat(),
  );
}

/**
 * Inserts jobs in steps that each fit into one message. It finds out which of them are duplicates if they are tried, or if that costs
 * nothing. In a transaction of the application, `zero` is the dialect's `guardedZero`.
 */
export function* insertingNow({ sql, adapter }: JobHome, jobs: readonly NewJob[], zero: Term = 0): Script<void> {
  const { insert } = adapter.jobs;
  for (const batch of batchesOf(jobs, adapter.keys.packetLimit?.bytes)) {
    if (insert && !batch[0]?.replace) {
      const { statement, take } = insert.reporting(batch);
      take(yield [statement]);
    } else if (batch.some(({ isTried }) => isTried)) {
      for (const [queue, some] of Map.groupBy(batch, (job) => job.queue))
        yield* upsertingMarked(sql, queue, some, zero);
    } else for (const step of upsertSteps(sql, batch, zero)) yield step;
  }
}

/** The drivers' counts of changed rows do not tell an insert from a duplicate. The message that writes the markers also removes them. */
function* upsertingMarked(sql: Sql, queue: string, jobs: readonly NewJob[], zero: Term): Script<void> {
  const first = randomInt(1, 2 ** 47);
  const marked = jobs.map((job, index) => ({ ...job, marker: first + index }));
  const isMarked = q`id ${sql.among(jobs.map(({ id }) => id))} and queue = ${sql.value(queue)} and reserved = ${OWNER}
    and lease between ${sql.value(first)} and ${sql.value(first + jobs.length)}`;
  const steps = [...upsertSteps(sql, marked, zero)];
  for (const step of steps.slice(0, -1)) yield step;
  const rows = yield [
    ...(steps.at(-1) ?? []),
    q`select ${columns("lease")} from ${sql.jobs} ${sql.using("id")} where ${isMarked} ${sql.forUpdate}`,
    q`update ${sql.jobs} ${sql.using("id")} set lease = null where ${isMarked}`,
  ];
  const added = new Set(rows.map(([marker]) => Number(marker) - first));
  for (const [index, job] of jobs.entries()) job.isDuplicate = !added.has(index);
}

function* upsertSteps(sql: Sql, batch: readonly NewJob[], zero: Term): Generator<Fragment[]> {
  const runs = runsOf(batch);
  if (runs.length <= MAX_RUNS || batch[0]?.replace) {
    yield runs.flatMap((run) => upserts(sql, run, zero));
    return;
  }
  // Once the expired ids are free, a single insert keeps the order of the jobs.
  const named = batch.filter(({ isNamed }) => isNamed);
  yield [...Map.groupBy(named, ({ queue }) => queue)].map(
    ([queue, some]) => q`update ${sql.jobs} ${sql.using("id")} set reserved = ${RETIRED}
      where id ${sql.among(some.map(({ id }) => id))} and queue = ${sql.value(queue)} and reserved = ${OWNER} and ${isFree(sql)}`,
  );
  const rows = batch.map((job) => rowOf(sql, job, zero, job.isNamed));
  yield [q`${tableOf(sql, rows).insert} ${sql.onConflict(trusted(INDEXED.id))}`];
}

/** Either all jobs of a batch replace others, or none does. */
export function batchesOf(jobs: readonly NewJob[], packetBytes: number = Number.POSITIVE_INFINITY): NewJob[][] {
  const room = Math.min(MAX_BYTES, packetBytes * PACKET_SHARE);
  const batches: NewJob[][] = [];
  let bytes = 0;
  for (const job of jobs) {
    const last = batches.at(-1);
    const size = Buffer.byteLength(job.data) + ROW_BYTES;
    const fits = last?.[0]?.replace === job.replace && last.length < MAX_ROWS && bytes + size <= room;
    if (fits) last.push(job);
    else batches.push([job]);
    bytes = (fits ? bytes : 0) + size;
  }
  return batches;
}

function upserts(sql: Sql, run: readonly NewJob[], zero: Term): Fragment[] {
  const tableFor = (mayFollow: boolean): Table =>
    tableOf(
      sql,
      run.map((job) => rowOf(sql, job, zero, mayFollow)),
    );
  const { names, rows, insert } = tableFor(false);
  const [first] = run;
  if (!first?.isNamed) return [insert];
  // The first statement inserts a new id. If it retires the row that has the id instead, the second one inserts.
  const assignments = assign(first.replace ? replacing(sql) : retiring(sql));
  const second = tableFor(true);
  if (rows.length === 1 && sql.upsertTwice)
    return sql.upsertTwice(sql.jobs, names, [listOf(rows), listOf(second.rows)], assignments);
  const key = trusted(INDEXED.id);
  return [q`${insert} ${sql.onConflict(key, assignments)}`, q`${second.insert} ${sql.onConflict(key)}`];
}

/**
 * Splits jobs into runs that can share their statements. An upsert cannot meet a row twice, and its two statements would change the
 * order within a group.
 */
function runsOf(jobs: readonly NewJob[]): NewJob[][] {
  const runs: NewJob[][] = [];
  const seen = new Set<string>();
  for (const job of jobs) {
    const run = runs.at(-1);
    const group = job.group === undefined ? [] : [`group ${job.queue} ${job.group}`];
    const marks = job.isNamed ? [`id ${job.queue} ${job.id}`, ...group] : [];
    if (run?.[0]?.isNamed === job.isNamed && !marks.some((mark) => seen.has(mark))) run.push(job);
    else {
      runs.push([job]);
      seen.clear();
    }
    for (const mark of marks) seen.add(mark);
  }
  return runs;
}

/** With `mayFollow`, an earlier job with the id may still have a lease. The row is then pending, so that a claim checks that. */
function rowOf(sql: Sql, job: Marked, zero: Term, mayFollow: boolean): Assignments {
  const { now } = sql;
  const delayed = job.delayMs === undefined ? undefined : q`${now} + ${sql.value(job.delayMs)}`;
  const dueAt = job.at === undefined ? delayed : sql.value(job.at);
  return {
    ...sharedColumns(sql, job),
    state: q`'waiting'`,
    attempt: zero,
    crashes: job.replace ? 0 : null,
    sent_at: now,
    due_at: dueAt ?? now,
    ...placeOf(job.priority, now, dueAt ?? (job.group !== undefined || job.replace || mayFollow ? now : undefined)),
    reserved: OWNER,
    ...(job.marker !== undefined && { lease: sql.value(job.marker) }),
    turn: job.group === undefined ? null : TURN.sent,
    deduplicates_until: job.isNamed ? q`${now} + ${sql.value(job.deduplicateMs ?? DEDUPLICATION_MS)}` : null,
  };
}

export function sharedColumns(sql: Sql, job: NewJob | JobRecord): Assignments {
  const { queue, id, priority, group, data, maxAttempts, traceparent } = job;
  const [text, bytes] = cellsOf(data);
  return assignValues(sql, {
    queue,
    id,
    priority,
    group_name: group,
    data: text,
    data_bytes: bytes,
    max_attempts: maxAttempts,
    traceparent,
  });
}

/** The place of a waiting job in the index. It is ready unless a claim must settle it at `pendingAt`. */
export function placeOf(priority: number, sentAt: Term, pendingAt: Term | undefined): Assignments {
  if (pendingAt === undefined) return { stage: STAGE.ready, sort_rank: -priority, sort_at: sentAt };
  return { stage: STAGE.pending, sort_rank: 0, sort_at: pendingAt };
}

type Table = { names: Fragment; rows: Fragment[]; insert: Fragment };

export function tableOf(sql: Sql, given: readonly Assignments[]): Table {
  const all = Object.keys(given[0] ?? {}) as JobColumn[];
  const names = listOf(all.map(trusted));
  const rows = given.map((row) => listOf(all.map((column) => row[column] ?? null)));
  return {
    names,
    rows,
    insert: q`insert into ${sql.jobs} (${names}) values ${listOf(rows.map((row) => q`(${row})`))}`,
  };
}

function stored(column: JobColumn): Fragment {
  return trusted(`${JOBS_TABLE}.${column}`);
}

/** The new `reserved` of a row that gives up its id. */
const RETIRED = q`case when ${stored("lease")} is not null then ${REPLACED} end`;

/** Whether a stored job no longer needs its id. */
function isFree(sql: Sql): Fragment {
  return q`${trusted(JOBS_TABLE)}.${IS_FINISHED} and coalesce(${stored("deduplicates_until")}, 0) <= ${sql.now}`;
}

/** Frees an id whose `deduplicateMs` has passed, because the clean-up may not have run. */
function retiring(sql: Sql): Assignments {
  return { reserved: q`case when ${isFree(sql)} then ${RETIRED} else ${OWNER} end` };
}

/** Updates a waiting or failed job in place, and retires any other. */
function replacing(sql: Sql): Assignments {
  const isInPlace = q`${stored("state")} in ('waiting', 'failed')`;
  const copied: JobColumn[] = [
    "data",
    "data_bytes",
    "priority",
    "attempt",
    "crashes",
    "sent_at",
    "due_at",
    "stage",
    "sort_rank",
    "sort_at",
    "deduplicates_until",
    "traceparent",
    "max_attempts",
  ];
  const cleared: JobColumn[] = ["suspect", "error", "errors", "started_at", "finished_at", "worker"];
  const inPlace = (column: JobColumn, value: Term) => [
    column,
    q`case when ${isInPlace} then ${value} else ${stored(column)} end`,
  ];
  return Object.fromEntries([
    ...copied.map((column) => inPlace(column, sql.proposed(column))),
    ...cleared.map((column) => inPlace(column, null)),
    ["reserved", q`case when ${isInPlace} then ${OWNER} else ${RETIRED} end`],
    inPlace("state", q`'waiting'`),
  ]);
}

/** Reads jobs and counts them. A done or cancelled job disappears from all answers when its retention ends, before the clean-up runs. */

import type { JobCounts, JobState } from "../../../../api/jobs.js";
import { type Fragment, listOf, q, trusted } from "../../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../../participants/sql-branch/key-branch.js";
import { compact } from "../../../../support/defined-properties.js";
import { JOBS_TABLE, OWNER, STAGE } from "../../../databases/jobs/layout.js";
import type { Script } from "../../../databases/jobs/script.js";
import {
  columns,
  encodedIn,
  inOrderOf,
  inStage,
  numberIn,
  numbersWithin,
  type Sql,
  selectEncoded,
  sizeOf,
  textIn,
  withIds,
  withNumbers,
} from "../../../databases/jobs/sql.js";
import type { JobPage, JobRecord, QueueStatus } from "../../job-store.js";
import { PREVIEW_CHARACTERS, previewOf, requireRoom } from "../../selection/page-size.js";
import type { JobMatcher } from "../../selection/summary.js";
import { errorsIn } from "../endings.js";
import { forExport, forListing } from "./invalid-data.js";
import { isKept, kindOf, STAGES, SummaryCursor } from "./summaries.js";

/** The data and results in one answer of the database, and in one page. */
const FETCH_BYTES = 8 * 2 ** 20;
const PAGE_BYTES = 256 * 2 ** 20;
const SNAPSHOT_ROWS = 1000;

export const NO_JOBS: JobCounts = {
  waiting: 0,
  running: 0,
  done: 0,
  failed: 0,
  cancelled: 0,
  ready: 0,
  delayed: 0,
  retrying: 0,
};

export function* getting(sql: Sql, queue: string, ids: readonly string[]): Script<(JobRecord | undefined)[]> {
  if (ids.length === 0) return [];
  const rows = yield sql.onPrimary(
    q`select ${recordColumns(sql)} ${withIds(sql, queue, ids)} and reserved = ${OWNER} and ${isKept(sql)}`,
  );
  const found = new Map(rows.map((row) => forListing(recordIn(sql, row))).map((record) => [record.id, record]));
  return ids.map((id) => found.get(id));
}

export function* findingQueues(sql: Sql, id: string): Script<string[]> {
  const rows = yield sql.onPrimary(
    q`select ${columns("queue")} from ${sql.jobs} ${sql.using("id")} where id = ${sql.value(id)} and reserved = ${OWNER} and ${isKept(sql)}`,
  );
  return rows.map(([queue]) => String(queue));
}

export function* listing(sql: Sql, queue: string, state: JobState, page: JobPage): Script<JobRecord[]> {
  const { isSummary, withPreview, matcher } = page;
  const sized = yield* matcher ? sizingMatches(sql, queue, state, page, matcher) : sizing(sql, queue, state, page);
  requireRoom(
    sized.length,
    sized.reduce((sum, [, size]) => sum + Number(size), 0),
    PAGE_BYTES,
  );
  const { records, numbers } = yield* fetching(
    sql,
    sized,
    q`state = ${sql.value(state)} and ${isKept(sql)}`,
    isSummary,
  );
  if (!withPreview || records.length === 0) return records.map(forListing);
  const starts = columns("number", sql.startOf("data", PREVIEW_CHARACTERS), sql.size("data_bytes"));
  const rows = yield sql.onPrimary(q`select ${starts} ${withNumbers(sql, numbers)}`);
  const previews = new Map(
    rows.map(([number, text, bytes]) => [Number(number), previewOf(textIn(text) ?? Number(bytes))]),
  );
  return records.map((record, index) => ({ ...record, preview: previews.get(numbers[index] ?? 0) }));
}

function isDescending(state: JobState, { newestFailedFirst = false }: JobPage): boolean {
  return state === "done" || state === "cancelled" || (state === "failed" && newestFailedFirst);
}

function* sizingMatches(
  sql: Sql,
  queue: string,
  state: JobState,
  page: JobPage,
  matcher: JobMatcher,
): Script<readonly Row[]> {
  const { limit, offset, isSummary, only } = page;
  const cursor = new SummaryCursor(queue, state, matcher.scan, isDescending(state, page));
  const numbers: number[] = [];
  for (let seen = 0; numbers.length < limit;) {
    const found = yield* cursor.next(sql);
    if (!found) break;
    const matches = found.jobs.filter((job) => (only === undefined || job.kind === only) && matcher.matches(job));
    numbers.push(
      ...matches.slice(Math.max(0, offset - seen), offset + limit - seen).map(({ locator }) => Number(locator)),
    );
    seen += matches.length;
  }
  if (numbers.length === 0) return [];
  return inOrderOf(numbers, yield sql.onPrimary(q`select ${sizeColumns(sql, isSummary)} ${withNumbers(sql, numbers)}`));
}

/** Selects the number and the size of each job of a page. */
function* sizing(sql: Sql, queue: string, state: JobState, page: JobPage): Script<readonly Row[]> {
  const { limit, offset, isSummary, only } = page;
  const direction = isDescending(state, page) ? q`desc` : q``;
  const order = listOf(
    [q`stage`, q`queue`, q`sort_rank`, q`sort_at`, q`number`].map((column) => q`${column} ${direction}`),
  );
  // Jobs that are not due are never in the stage `ready`, so a backlog does not slow their listing down.
  const stages = STAGES[state].filter((stage) => stage !== STAGE.ready || (only ?? "ready") === "ready");
  const selected = only === undefined ? q`` : q` and (stage = ${STAGE.ready} or ${kindOf(sql)} = ${sql.value(only)})`;
  const where = q`${inStage(sql, stages, queue)} and state = ${sql.value(state)} and ${isKept(sql)}${selected}`;
  return yield sql.onPrimary(
    q`select ${sizeColumns(sql, isSummary)} ${where} order by ${order} limit ${sql.value(limit)} offset ${sql.value(offset)}`,
  );
}

/**
 * Reads the next jobs of all queues after a number, from a snapshot. It includes the rows that only deduplicate an id: their
 * `keptUntil` has passed. `last` is undefined after the last job.
 */
export function* scanning(sql: Sql, after: number, condition: Fragment): Script<ScannedPage> {
  const sized = yield [
    q`select ${sizeColumns(sql)}, reserved from ${sql.jobs} where number > ${sql.value(after)} and ${condition} order by number limit ${SNAPSHOT_ROWS}`,
  ];
  const page = sized.slice(0, numbersWithin(sized, FETCH_BYTES).length);
  const { records, last } = yield* fetching(sql, page, q`1 = 1`);
  return { jobs: records.map((job, index) => ({ job: forExport(job), reserved: numberIn(page[index]?.[2]) })), last };
}

export type ScannedPage = { jobs: { job: JobRecord; reserved: number | undefined }[]; last: number | undefined };

function sizeColumns(sql: Sql, isSummary = false): Fragment {
  return columns("number", q`${isSummary ? 0 : sizeOf(sql, "data", "result")} + coalesce(${sql.size("errors")}, 0)`);
}

function* fetching(
  sql: Sql,
  sized: readonly Row[],
  condition: Fragment,
  isSummary = false,
): Script<{ records: JobRecord[]; numbers: number[]; last: number | undefined }> {
  const found: number[] = [];
  const records: JobRecord[] = [];
  for (let rest = sized; rest.length > 0;) {
    const numbers = numbersWithin(rest, FETCH_BYTES);
    const rows = yield sql.onPrimary(
      q`select ${recordColumns(sql, isSummary)} ${withNumbers(sql, numbers)} and ${condition}`,
    );
    for (const row of inOrderOf(numbers, rows)) {
      records.push(recordIn(sql, row));
      found.push(Number(row[0]));
    }
    rest = rest.slice(numbers.length);
  }
  return { records, numbers: found, last: numberIn(sized.at(-1)?.[0]) };
}

function recordColumns(sql: Sql, isSummary = false): Fragment {
  const texts = [
    ...(["id", "group_name", "errors"] as const).map(sql.storedText),
    sql.storedText("worker"),
    sql.storedText("traceparent"),
    q`max_attempts`,
  ];
  const values = [...selectEncoded(sql, "data"), ...selectEncoded(sql, "result")].map((value) =>
    isSummary ? null : value,
  );
  const times = [
    "sent_at",
    "due_at",
    "started_at",
    "finished_at",
    "kept_until",
    q`case when reserved = ${OWNER} then deduplicates_until end`,
    ...leaseColumns(sql),
  ] as const;
  return columns("number", "queue", "state", "attempt", "priority", "crashes", ...texts, ...values, ...times);
}

/** Until when the claim and the last heartbeat have leased a running job. */
function leaseColumns({ leases, mayReadLeases }: Sql): Fragment[] {
  const renewed = q`(select expires_at from ${leases} l where l.number = ${trusted(JOBS_TABLE)}.number and l.lease = ${trusted(JOBS_TABLE)}.lease)`;
  return mayReadLeases ? [q`sort_at`, renewed].map((time) => q`case when state = 'running' then ${time} end`) : [];
}

function recordIn(sql: Sql, row: Row): JobRecord {
  const [, queue, state, attempt, priority, crashes, id, group, errors, worker, traceparent, maxAttempts, ...values] =
    row;
  const [data, dataHex, result, resultHex, ...times] = values;
  const [sentAt = 0, dueAt = 0, startedAt, finishedAt, keptUntil, deduplicatesUntil, leasedUntil, renewedUntil = 0] =
    times.map(numberIn);
  const leaseExpiresAt = leasedUntil && Math.max(leasedUntil, renewedUntil);
  return {
    queue: String(queue),
    id: sql.idIn(id),
    state: state as JobState,
    attempt: Number(attempt),
    priority: Number(priority),
    group: group === null ? undefined : sql.idIn(group),
    data: encodedIn(data, dataHex) ?? "null",
    result: encodedIn(result, resultHex),
    errors: errorsIn(errors),
    sentAt,
    dueAt: dueAt > sentAt ? dueAt : undefined,
    startedAt,
    finishedAt,
    keptUntil,
    deduplicatesUntil,
    ...(crashes !== null && { mayBeReplacement: true }),
    ...compact({
      worker: textIn(worker),
      traceparent: textIn(traceparent),
      maxAttempts: numberIn(maxAttempts),
      leaseExpiresAt,
    }),
  };
}

/** The stages that can be large are counted in the index alone. */
export function* counting(sql: Sql, queue: string): Script<JobCounts> {
  const whole = (name: keyof JobCounts & keyof typeof STAGE, condition = q``) =>
    q`select ${columns(sql.value(name), q`count(*)`)} ${inStage(sql, STAGE[name], queue)}${condition}`;
  const kept = q` and sort_rank = 0 and sort_at > ${sql.now}`;
  const mixed = q`select ${columns(kindOf(sql))} ${inStage(sql, [STAGE.pending, STAGE.blocked, STAGE.leased], queue)} and ${isKept(sql)}`;
  const parts = [
    q`select c0, count(*) as c1 from (${mixed}) m group by c0`,
    whole("ready"),
    whole("failed"),
    whole("done", kept),
    whole("cancelled", kept),
  ];
  const counts = { ...NO_JOBS };
  for (const [name, count] of yield sql.onPrimary(listOf(parts, " union all ")))
    counts[String(name) as keyof JobCounts] += Number(count);
  return { ...counts, waiting: counts.ready + counts.delayed + counts.retrying };
}

export function* listingQueues(sql: Sql): Script<QueueStatus[]> {
  const counts = ["waiting", "running", "failed"].map(
    (state) => q`sum(case when state = ${sql.value(state)} then 1 else 0 end)`,
  );
  const isReady = q`stage = ${STAGE.ready} or (stage = ${STAGE.pending} and state = 'waiting' and due_at <= ${sql.now})`;
  const oldest = q`${sql.now} - min(case when ${isReady} then case when due_at > sent_at then due_at else sent_at end end)`;
  const unfinished = q`from ${sql.jobs} ${sql.using("stage")} where stage <= ${STAGE.failed} and kept_until is null`;
  const rows = yield sql.onPrimary(q`select ${columns("queue", ...counts, oldest)} ${unfinished} group by queue`);
  const queues = rows.map(([queue, waiting, running, failed, oldestMs]) => {
    return {
      queue: String(queue),
      waiting: Number(waiting),
      running: Number(running),
      failed: Number(failed),
      oldestMs: Math.max(0, Number(oldestMs)),
    };
  });
  return queues.sort((one, other) => (one.queue < other.queue ? -1 : 1));
}

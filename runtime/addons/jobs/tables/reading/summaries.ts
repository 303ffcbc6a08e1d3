/** Walks through the jobs of one state along the index. Each page starts at the last row of the previous one, so no row is read twice. */

import type { JobState } from "../../../../api/jobs.js";
import { type Fragment, listOf, q, trusted } from "../../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../../participants/sql-branch/key-branch.js";
import { STAGE } from "../../../databases/jobs/layout.js";
import type { Script } from "../../../databases/jobs/script.js";
import { columns, flag, inStage, numberIn, type Sql, textIn, withNumbers } from "../../../databases/jobs/sql.js";
import { WAITING_KINDS } from "../../job-store.js";
import { chunksOf } from "../../key-requests.js";
import { ERROR_START, type JobScan, type JobSummary, type SummaryPage } from "../../selection/summary.js";
import { errorsIn } from "../endings.js";

/** The stages that a job in each state can have. */
export const STAGES: Readonly<Record<JobState, readonly number[]>> = {
  waiting: [STAGE.ready, STAGE.pending, STAGE.blocked],
  running: [STAGE.leased],
  failed: [STAGE.pending, STAGE.failed],
  done: [STAGE.pending, STAGE.done],
  cancelled: [STAGE.pending, STAGE.leased, STAGE.cancelled],
};

const SORTED_BY = ["sort_rank", "sort_at", "number"] as const;
/** Many callers need only the first jobs. */
const FIRST_ROWS = 100;
const ROWS = 2000;
/** The errors of one job can have 50,000 characters. */
const ERRORS_ROWS = 100;

/**
 * The rows of a stage whose first sort columns equal those of `after`, and whose next column lies beyond the last value of `after`. MySQL
 * uses no index for a comparison of rows, so the rest of a stage consists of three such ranges.
 */
type Range = { stage: number; after: readonly number[] };

export function isKept(sql: Sql): Fragment {
  return q`(kept_until is null or kept_until > ${sql.now})`;
}

/** The field of `JobCounts` that a row counts for. */
export function kindOf(sql: Sql): Fragment {
  return q`case when state <> 'waiting' then state when due_at <= ${sql.now} then 'ready' when error is null then 'delayed' else 'retrying' end`;
}

export class SummaryCursor {
  readonly #queue: string;
  readonly #state: JobState;
  readonly #scan: JobScan;
  readonly #isDescending: boolean;
  #ranges: readonly Range[];

  constructor(queue: string, state: JobState, scan: JobScan, isDescending: boolean) {
    this.#queue = queue;
    this.#state = state;
    this.#scan = scan;
    this.#isDescending = isDescending;
    const ranges = STAGES[state].map((stage) => ({ stage, after: [] }));
    // A claim moves finished rows out of the stage `pending`, and they must not slip behind the cursor.
    this.#ranges = isDescending && state === "waiting" ? ranges.reverse() : ranges;
  }

  /** Returns undefined after the last page. The cursor moves only when a page has been read, so a failed call can be repeated. */
  *next(sql: Sql): Script<SummaryPage | undefined> {
    for (const [index, range] of this.#ranges.entries()) {
      const { stage } = range;
      const limit = range.after.length === 0 ? FIRST_ROWS : ROWS;
      const rows = yield sql.onPrimary(q`${this.#query(sql, range)} limit ${limit}`);
      const last = rows.at(-1)?.map(Number);
      if (!last) continue;
      const jobs = rows.map((row) => summaryIn(sql, row));
      yield* restoringErrors(
        sql,
        jobs.filter(({ error }, row) => error?.includes("\\u") || Number(rows[row]?.at(-1)) === 1),
      );
      const later = this.#ranges.slice(index + 1);
      const rest = [3, 2, 1].map((length) => ({ stage, after: last.slice(0, length) }));
      this.#ranges = rows.length < limit ? later : [...rest, ...later.filter((one) => one.stage !== stage)];
      return { jobs, now: last[SORTED_BY.length] ?? 0 };
    }
    return undefined;
  }

  #query(sql: Sql, { stage, after }: Range): Fragment {
    const { group, onlyWithError } = this.#scan;
    const [beyond, direction] = this.#isDescending ? [q`<`, q`desc`] : [q`>`, q``];
    const sorted = SORTED_BY.map(trusted);
    const conditions = after.map(
      (value, index) =>
        q`and ${sorted[index] ?? null} ${index === after.length - 1 ? beyond : q`=`} ${sql.value(value)}`,
    );
    if (group !== undefined) conditions.push(q`and group_name = ${sql.value(group)}`);
    if (onlyWithError) conditions.push(q`and errors is not null`);
    return q`select ${summaryColumns(sql, this.#scan)} ${inStage(sql, stage, this.#queue)} and state = ${sql.value(this.#state)}
      and ${isKept(sql)} ${listOf(conditions, " ")} order by ${listOf(sorted.map((column) => q`${column} ${direction}`))}`;
  }
}

export function summaryColumns(sql: Sql, { error, withFailureTimes }: JobScan = {}): Fragment {
  return columns(
    ...SORTED_BY,
    sql.now,
    "queue",
    sql.storedText("id"),
    sql.storedText("group_name"),
    kindOf(sql),
    error === undefined ? null : error === "whole" ? sql.storedText("error") : sql.startOf("error", ERROR_START),
    withFailureTimes ? sql.failureTimes : null,
    "attempt",
    "sent_at",
    "started_at",
    "finished_at",
    flag(q`started_at is null and crashes is not null`),
    error === "whole" ? flag(q`error is null and errors is not null`) : 0,
  );
}

export function summaryIn(sql: Sql, row: Row): JobSummary {
  const [, , number, , queue, id, group, counted, error, times, attempt, sentAt, startedAt, finishedAt, follows] = row;
  const kind = WAITING_KINDS.find((one) => one === String(counted));
  return {
    locator: Number(number),
    queue: String(queue),
    id: sql.idIn(id),
    group: group === null ? undefined : sql.idIn(group),
    state: kind ? "waiting" : (String(counted) as JobState),
    kind,
    error: textIn(error),
    failureTimes: textIn(times)?.match(/\d+/g)?.map(Number) ?? [],
    attempt: Number(attempt),
    sentAt: Number(sentAt),
    startedAt: numberIn(startedAt),
    finishedAt: numberIn(finishedAt),
    mayFollowAnother: Number(follows) === 1,
  };
}

/** The column `error` has escapes for what the database cannot store, and a suspension clears it. Only `errors` has the exact text then. */
function* restoringErrors(sql: Sql, jobs: readonly JobSummary[]): Script<void> {
  for (const some of chunksOf(jobs, ERRORS_ROWS)) {
    const numbers = some.map(({ locator }) => Number(locator));
    const rows = yield sql.onPrimary(
      q`select ${columns("number", sql.storedText("errors"))} ${withNumbers(sql, numbers)}`,
    );
    const exact = new Map(rows.map(([number, errors]) => [Number(number), errorsIn(errors).at(-1)?.error]));
    for (const job of some) job.error = exact.get(Number(job.locator));
  }
}

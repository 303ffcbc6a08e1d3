/** Lists and scans the jobs of a state. Only the rows of the requested page stay in memory. */

import type { JobState } from "../../../api/jobs.js";
import type { JobPage, JobRecord, KeyAccess, WaitingKind } from "../job-store.js";
import { chunksOf } from "../key-requests.js";
import { previewOf, requireRoom } from "../selection/page-size.js";
import type { JobSummary, SummaryPage } from "../selection/summary.js";
import { type FinishedRow, finishedRecord } from "./history.js";
import { blockedJobs, type ListedJob, recordsOf, rowsUnder, take } from "./inspection.js";
import { allOf, idIn, type KeyRange, rangeOf, WAITING_RANGES } from "./layout.js";
import { newestFirst } from "./newest-first.js";
import { byUrgency } from "./polling.js";
import { kindOf, PAGE_ROWS, type SummarizedRow, summaryOf } from "./summaries.js";

/** The data and the result of each job can have 1 MiB. */
const JOBS_PER_READ = 8;

type Found = ListedJob & SummarizedRow & { finished?: FinishedRow };

export async function* scanJobs(keys: KeyAccess, queue: string, state: JobState): AsyncGenerator<SummaryPage> {
  const jobs: JobSummary[] = [];
  for await (const job of rowsOf(keys, queue, state, PAGE_ROWS, true)) {
    if (jobs.push(summaryOf(queue, state, job)) === PAGE_ROWS) yield { jobs: jobs.splice(0), now: Date.now() };
  }
  if (jobs.length > 0) yield { jobs, now: Date.now() };
}

async function* rowsOf(
  keys: KeyAccess,
  queue: string,
  state: JobState,
  expected: number,
  reverse: boolean,
): AsyncGenerator<Found> {
  if (state === "done" || state === "cancelled") {
    for await (const { key, value } of newestFirst(keys, queue, state, Math.min(PAGE_ROWS, expected)))
      yield { ...value, key: String(key), finished: value };
    return;
  }
  if (state === "waiting") yield* blockedJobs(keys, queue);
  for (const parts of state === "waiting" ? [...WAITING_RANGES].reverse() : [[]]) {
    yield* rowsUnder(keys, { ...rangeOf(allOf(state, queue, ...parts)), reverse }, expected);
  }
}

export async function listJobs(keys: KeyAccess, queue: string, state: JobState, page: JobPage): Promise<JobRecord[]> {
  const jobs = await pageOf(keys, queue, state, page);
  const records: JobRecord[] = [];
  const needsData = !page.isSummary || page.withPreview === true;
  const isInRows = !needsData || jobs.every(({ row }) => row.data !== undefined);
  let bytes = 0;
  for (const some of chunksOf(jobs, isInRows ? PAGE_ROWS : JOBS_PER_READ)) {
    for (const record of await readRecords(keys, queue, state, some, page)) {
      records.push(page.withPreview ? { ...record, data: "null", preview: copyOf(previewOf(record.data)) } : record);
      bytes += record.data.length + (record.result?.length ?? 0);
    }
    if (!page.isSummary) requireRoom(jobs.length, bytes);
  }
  return records;
}

async function readRecords(
  keys: KeyAccess,
  queue: string,
  state: JobState,
  jobs: readonly Found[],
  page: JobPage,
): Promise<JobRecord[]> {
  if (state !== "done" && state !== "cancelled")
    return recordsOf(keys, queue, state, jobs, page.isSummary && !page.withPreview);
  const reads = jobs.map((job) =>
    finishedRecord(keys, queue, { state, serial: idIn(job.key ?? ""), finished: partsOf(job, page) }),
  );
  return (await Promise.all(reads)).filter((record) => record !== undefined);
}

/** A slice of a string keeps the whole string in memory. */
function copyOf(text: string): string {
  return Buffer.from(text).toString();
}

/** Leaves out the parts that the page does not need, so that they are not read. */
function partsOf(job: Found, { isSummary, withPreview }: JobPage): FinishedRow {
  const finished = job.finished as FinishedRow;
  return isSummary ? { ...finished, result: undefined, data: withPreview ? finished.data : "null" } : finished;
}

function pageOf(keys: KeyAccess, queue: string, state: JobState, page: JobPage): Promise<Found[]> {
  const { limit, offset, only, matcher, newestFailedFirst = false } = page;
  const now = Date.now();
  const expected = matcher || only === "retrying" || only === "delayed" ? PAGE_ROWS : offset + limit;
  const rows =
    state === "waiting"
      ? inOrderOfClaims(keys, queue, rangesOf(queue, only, now), expected)
      : rowsOf(keys, queue, state, expected, state === "failed" && newestFailedFirst);
  const matches = (job: Found): boolean =>
    (only === undefined || only === kindOf(job.row, now)) && (matcher?.matches(summaryOf(queue, state, job)) ?? true);
  let seen = 0;
  return take(rows, limit, (job) => matches(job) && ++seen > offset);
}

/** Merges the ranges. Due jobs come first, then delayed jobs, and then the jobs that wait for other jobs. */
async function* inOrderOfClaims(
  keys: KeyAccess,
  queue: string,
  ranges: readonly KeyRange[],
  expected: number,
): AsyncGenerator<ListedJob> {
  const now = Date.now();
  const dueIn = ({ row: { dueAt = now } }: ListedJob): number => Math.max(0, dueAt - now);
  const advance = async (rows: AsyncGenerator<ListedJob>) => {
    const next = await rows.next();
    return next.done ? [] : [{ rows, job: next.value }];
  };
  const heads = (await Promise.all(ranges.map((range) => advance(rowsUnder(keys, range, expected))))).flat();
  for (;;) {
    const first = heads
      .sort((one, other) => dueIn(one.job) - dueIn(other.job) || byUrgency(one.job, other.job))
      .shift();
    if (!first) break;
    yield first.job;
    heads.push(...(await advance(first.rows)));
  }
  yield* blockedJobs(keys, queue);
}

/** The ranges that can hold the selected jobs. Those of delayed jobs sort by due time, so they are cut at the present. */
function rangesOf(queue: string, only: WaitingKind | undefined, now: number): KeyRange[] {
  return WAITING_RANGES.flatMap((parts) => {
    const whole = rangeOf(allOf("waiting", queue, ...parts));
    if (only === undefined) return whole;
    if (parts.at(-1) === "now") return only === "ready" ? whole : [];
    const future = allOf("waiting", queue, ...parts, now + 1);
    return only === "ready" ? { ...whole, end: future } : { ...whole, start: future };
  });
}

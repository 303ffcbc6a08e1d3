/** Counts the jobs of a queue, and finds the queues that have jobs. */

import type { JobCounts } from "../../../api/jobs.js";
import { LIMITS } from "../../../api/limits.js";
import type { ScanPage, Snapshot, SnapshotScan } from "../../../api/reads.js";
import { eachOf } from "../../../async/each-of.js";
import { hiddenKey, hiddenParts } from "../../../encoding/hidden-keys.js";
import type { KeyAccess, QueueStatus, WaitingKind } from "../job-store.js";
import { countOf, entriesOf } from "../key-requests.js";
import { JOB_STATES } from "../validation.js";
import { blockedJobs, getJobs } from "./inspection.js";
import { allOf, idIn, type JobRow, type ReplacementRow, rangeOf, SCHEDULE, WAITING_RANGES } from "./layout.js";
import type { Scanning } from "./newest-first.js";
import { kindOf, PAGE_ROWS } from "./summaries.js";

export type Counting = Scanning & Pick<KeyAccess, "count">;

/** How many queues are counted concurrently. */
export const CONCURRENCY = 4;
/** One request reads this many keys of each range, so a small queue needs no other request. */
const FIRST_PAGE = 100;

export async function queueStatuses(keys: Counting): Promise<QueueStatus[]> {
  const names = await Promise.all(["waiting", "running", "failed"].map((kind) => queuesUnder(keys, kind)));
  const statuses: QueueStatus[] = [];
  await eachOf([...[...new Set(names.flat())].sort().entries()], CONCURRENCY, async ([index, queue]) => {
    statuses[index] = (await statusOf(keys, queue)).status;
  });
  return statuses.filter(({ waiting, running, failed }) => waiting + running + failed > 0);
}

export async function queuesWith(keys: KeyAccess, id: string): Promise<string[]> {
  const names = await Promise.all(JOB_STATES.map((state) => queuesUnder(keys, state)));
  const found: string[] = [];
  await eachOf(
    [...new Set(names.flat())],
    CONCURRENCY,
    async (queue) => (await getJobs(keys, queue, [id]))[0] && found.push(queue),
  );
  return found;
}

/** Skips to the next queue after each page, so the cost does not grow with a backlog. */
export async function queuesUnder(keys: Counting, kind: string): Promise<string[]> {
  const names: string[] = [];
  const all = rangeOf(hiddenKey([kind]));
  for (let { start } = all; ;) {
    const { pages }: Snapshot = await keys.snapshot({ scans: [{ ...all, start, limit: FIRST_PAGE, values: false }] });
    const found = (pages[0]?.entries ?? []).map(({ key }) => String(hiddenParts(String(key))[1]));
    const last = found.at(-1);
    names.push(...new Set(found));
    if (last === undefined || !pages[0]?.next) return names;
    start = rangeOf(hiddenKey([kind, last])).end;
  }
}

/** `isAllReady` says that no waiting job has a due time or waits for another, which saves the requests that tell waiting jobs apart. */
export async function statusOf(keys: Counting, queue: string): Promise<{ status: QueueStatus; isAllReady: boolean }> {
  const counted = [
    ...(["waiting", "line", "group", "failed"] as const).map((kind) => allOf(kind, queue)),
    allOf("waiting", queue, "schedule"),
  ];
  const heads = WAITING_RANGES.map((parts) => allOf("waiting", queue, ...parts));
  const { entries, pages } = await keys.snapshot({
    keys: [allOf("schedule", queue)],
    scans: [
      ...counted.map((prefix) => ({ prefix, limit: FIRST_PAGE, values: false })),
      ...(["running", "replacement"] as const).map((kind) => ({ prefix: allOf(kind, queue), limit: FIRST_PAGE })),
      ...heads.map((prefix) => ({ prefix, limit: 2 })),
    ],
  });
  const [leases, replacements, ...firsts] = pages.slice(counted.length);
  const [queued = 0, placed = 0, groups = 0, failed = 0, named = 0] = await Promise.all(
    counted.map((prefix, index) => (pages[index]?.next ? countOf(keys, prefix) : pages[index]?.entries.length)),
  );
  const running = await countRows(keys, leases, (row) => !row.isCancelled);
  // The first job of each group also has a row of its own. Any other replacement with a group is counted with its group.
  const behind = placed - groups + (await countRows(keys, replacements, (row) => row.isFirst === true));
  const placeholders = named + (entries[0]?.value === undefined ? 0 : 1);
  const rows = firsts
    .flatMap((page) => page.entries)
    .flatMap(({ key, value }) => (idIn(key) === SCHEDULE ? [] : [value as JobRow]));
  const now = Date.now();
  const oldestMs = Math.max(0, ...rows.map(({ sentAt, dueAt }) => now - (dueAt ?? sentAt)));
  const delayed = firsts.filter((_, index) => WAITING_RANGES[index]?.at(-1) === "then");
  return {
    status: { queue, waiting: Math.max(0, queued - placeholders + behind), running, failed, oldestMs },
    isAllReady: behind === 0 && delayed.every(({ entries, next }) => entries.length === 0 && !next),
  };
}

async function countRows(
  keys: Counting,
  first: ScanPage | undefined,
  counts: (row: ReplacementRow) => boolean,
): Promise<number> {
  let count = first?.entries.filter(({ value }) => counts(value as JobRow)).length ?? 0;
  if (!first?.next) return count;
  for await (const { value } of entriesOf<JobRow>(keys, { ...first.next, limit: undefined }))
    if (counts(value)) count += 1;
  return count;
}

export async function jobCounts(keys: KeyAccess, queue: string): Promise<JobCounts> {
  const [{ status }, done, cancelled] = await Promise.all([
    statusOf(keys, queue),
    countOf(keys, allOf("done", queue)),
    countOf(keys, allOf("cancelled", queue)),
  ]);
  const { waiting, ...kinds } = splitWaiting(status.waiting, await laterJobs(keys, queue, Number.POSITIVE_INFINITY));
  return { waiting, running: status.running, failed: status.failed, done, cancelled, ...kinds };
}

type Later = Pick<JobCounts, "delayed" | "retrying">;

/** The reads are not one snapshot, so the parts are made to agree with their sum. A job that was running has been counted already. */
export function splitWaiting(waiting: number, later?: Later): Pick<JobCounts, "waiting" | WaitingKind> {
  const delayed = Math.min(later?.delayed ?? 0, waiting);
  const retrying = Math.min(later?.retrying ?? 0, waiting - delayed);
  return { waiting, ready: waiting - delayed - retrying, delayed, retrying };
}

/** Reads the rows of the delayed jobs and of the jobs with a group, because only a row tells a delay from a retry. */
export async function laterJobs(keys: Counting, queue: string, maxRows: number): Promise<Later> {
  const now = Date.now();
  const counts = { ready: 0, delayed: 0, retrying: 0 };
  for (const parts of [["then"], ["priority", "then"]]) {
    const [prefix, start] = [allOf("waiting", queue, ...parts), allOf("waiting", queue, ...parts, now)];
    let rows = 0;
    for await (const { key, value } of entriesOf<JobRow>(keys, { ...rangeOf(prefix), start, limit: PAGE_ROWS })) {
      if (idIn(key) !== SCHEDULE) counts[kindOf(value, now)] += 1;
      if (++rows === maxRows) break;
    }
    if (rows === maxRows) counts.delayed += Math.max(0, (await countFrom(keys, prefix, start)) - maxRows);
  }
  let blocked = 0;
  for await (const { row } of blockedJobs(keys, queue)) {
    counts[kindOf(row, now)] += 1;
    if (++blocked === maxRows) break;
  }
  return counts;
}

/** Counts the keys of a prefix from `start` on. An engine can count only a whole prefix, so this reads the shorter of the two sides. */
async function countFrom(keys: Counting, prefix: string, start: string): Promise<number> {
  const all = rangeOf(prefix);
  let scans: SnapshotScan[] = [
    { ...all, end: start },
    { ...all, start },
  ];
  for (let [before, after] = [0, 0]; ;) {
    const asked = scans.map((scan) => ({ ...scan, limit: LIMITS.pageEntries, values: false }));
    const [earlier, later] = (await keys.snapshot({ scans: asked })).pages;
    before += earlier?.entries.length ?? 0;
    after += later?.entries.length ?? 0;
    if (!later?.next) return after;
    if (!earlier?.next) return (await countOf(keys, prefix)) - before;
    scans = [earlier.next, later.next];
  }
}

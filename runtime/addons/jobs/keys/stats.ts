/** The statistics of the queues that are stored as keys. Unlike `jobCounts`, it reads a limited number of rows of each queue. */

import { LIMITS } from "../../../api/limits.js";
import type { Snapshot, SnapshotScan } from "../../../api/reads.js";
import { eachOf } from "../../../async/each-of.js";
import type { KeyAccess, QueueStats } from "../job-store.js";
import { entriesOf } from "../key-requests.js";
import {
  type DoneSample,
  isPartial,
  NO_STATUS,
  periodOf,
  RECENT_MS,
  type RecentJobs,
  recentOf,
  sampleSizeFor,
  sortedByQueue,
} from "../queue-status.js";
import { CONCURRENCY, type Counting, laterJobs, queuesUnder, splitWaiting, statusOf } from "./counts.js";
import type { FinishedRow } from "./history.js";
import { blockedJobs, take } from "./inspection.js";
import { allOf } from "./layout.js";
import { listJobs } from "./listing.js";
import { newestFirst } from "./newest-first.js";
import { blockersOf, kindOf, PAGE_ROWS } from "./summaries.js";

/** Only a row tells a delay from a retry. Jobs beyond this many count as delayed, or as ready if they wait for their group. */
const MAX_ROWS = 5000;
/** A queue counts as idle if none of its newest so many done jobs is recent. */
const PROBED_ROWS = 20;
const LEASES_EXAMINED = 100;

export async function queueStats(keys: Counting): Promise<QueueStats[]> {
  const kinds = ["waiting", "running", "failed", "done", "cancelled"];
  const names = await Promise.all(kinds.map((kind) => queuesUnder(keys, kind)));
  const stats: QueueStats[] = [];
  const [unfinished, withDone] = [new Set(names.slice(0, 3).flat()), new Set(names[3])];
  const size = sampleSizeFor(withDone.size);
  await eachOf([...new Set(names.flat())], CONCURRENCY, async (queue) => {
    const { status, isAllReady } = unfinished.has(queue)
      ? await statusOf(keys, queue)
      : { status: { queue, ...NO_STATUS }, isAllReady: true };
    const later = isAllReady || status.waiting === 0 ? undefined : await laterJobs(keys, queue, MAX_ROWS);
    const recent = withDone.has(queue) ? await recentIn(keys, queue, size) : recentOf([]);
    const blocked = status.failed > 0 && !isAllReady && (await blockedOf(keys, queue));
    stats.push({ ...status, ...splitWaiting(status.waiting, later), recent, ...(blocked && { blocked }) });
  });
  return sortedByQueue(stats);
}

export async function expiredLeases(keys: KeyAccess): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  await eachOf(await queuesUnder(keys, "running"), CONCURRENCY, async (queue) => {
    const now = Date.now();
    const running = await listJobs(keys, queue, "running", { limit: LEASES_EXAMINED, offset: 0, isSummary: true });
    counts.set(
      queue,
      running.filter(({ leaseExpiresAt }) => leaseExpiresAt !== undefined && leaseExpiresAt <= now).length,
    );
  });
  return counts;
}

async function blockedOf(keys: Counting, queue: string): Promise<QueueStats["blocked"]> {
  const now = Date.now();
  const due = (await take(blockedJobs(keys, queue), MAX_ROWS))
    .map(({ row }) => row)
    .filter((row) => kindOf(row, now) === "ready");
  const blockers = await blockersOf(keys, queue, [...new Set(due.flatMap(({ group }) => group ?? []))]);
  const waits = due
    .filter(({ group = "" }) => blockers.has(group))
    .map(({ sentAt, dueAt = 0 }) => now - Math.max(sentAt, dueAt));
  const [by] = [...blockers.values()].sort();
  return by === undefined
    ? undefined
    : { count: waits.length, groups: blockers.size, oldestMs: Math.max(0, ...waits), by };
}

async function recentIn(keys: Counting, queue: string, size: number): Promise<RecentJobs> {
  if (keys.sortsReverseScans) return recentInOnePass(keys, queue, size);
  const sample = await samplesOf(keys, queue, size);
  return recentOf(sample, isPartial(sample, size) ? await countRecent(keys, queue, periodOf(sample)) : 0);
}

/** etcd returns values with all keys, so the pass that takes the sample goes on to count. */
async function recentInOnePass(keys: Counting, queue: string, size: number): Promise<RecentJobs> {
  const sample: DoneSample[] = [];
  let [count, periodMs] = [0, RECENT_MS];
  for await (const { value } of newestFirst(keys, queue, "done", size)) {
    if (count < size) sample.push(sampleOf(value));
    else if (sampleOf(value).ageMs >= periodMs) break;
    count += 1;
    if (count === PROBED_ROWS && sample.every(({ ageMs }) => ageMs >= RECENT_MS)) break;
    if (count !== size) continue;
    if (!isPartial(sample, size)) break;
    periodMs = periodOf(sample);
  }
  return recentOf(sample, count > size ? count : 0);
}

async function samplesOf(keys: Counting, queue: string, size: number): Promise<DoneSample[]> {
  const [first] = (
    await keys.snapshot({ scans: [{ prefix: allOf("done", queue), reverse: true, limit: PROBED_ROWS }] })
  ).pages;
  const samples = (first?.entries ?? []).map(({ value }) => sampleOf(value as FinishedRow));
  if (!first?.next || samples.length >= size || samples.every(({ ageMs }) => ageMs >= RECENT_MS)) return samples;
  for await (const { value } of entriesOf<FinishedRow>(keys, { ...first.next, limit: Math.min(PAGE_ROWS, size) })) {
    if (samples.push(sampleOf(value)) === size) break;
  }
  return samples;
}

/** The records are nearly in the order in which their jobs finished, so only a few of them are read to find where the period begins. */
async function countRecent(keys: Counting, queue: string, periodMs: number): Promise<number> {
  let count = 0;
  for (let scan: SnapshotScan | undefined = { prefix: allOf("done", queue), reverse: true }; scan;) {
    const { pages }: Snapshot = await keys.snapshot({ scans: [{ ...scan, limit: LIMITS.pageEntries, values: false }] });
    const names = (pages[0]?.entries ?? []).map(({ key }) => key);
    let [recent, old] = [0, names.length];
    // The last record is tried first, because most pages of a busy queue are recent as a whole.
    for (let index = old - 1; recent < old; index = (recent + old) >> 1) {
      const [entry] = (await keys.snapshot({ keys: names.slice(index, index + 1) })).entries;
      if (entry?.value !== undefined && sampleOf(entry.value as FinishedRow).ageMs < periodMs) recent = index + 1;
      else old = index;
    }
    count += recent;
    scan = recent === names.length ? pages[0]?.next : undefined;
  }
  return count;
}

function sampleOf({ row: { sentAt, dueAt = 0, startedAt = sentAt }, finishedAt, keptUntil }: FinishedRow): DoneSample {
  const waitMs = startedAt - Math.max(sentAt, dueAt);
  return { ageMs: Date.now() - finishedAt, keepMs: keptUntil - finishedAt, waitMs, runMs: finishedAt - startedAt };
}

/** The statistics of the queues that are stored as keys. Unlike `jobCounts`, it reads a limited number of rows of each queue. */

import { LIMITS } from "../../api/limits.js";
import type { SnapshotScan } from "../../api/reads.js";
import { eachOf } from "../../async/each-of.js";
import type { KeyAccess, QueueStats } from "../job-store.js";
import { countOf, entriesOf } from "../key-requests.js";
import { type DoneSample, NO_STATUS, RECENT_MS, recentOf, sampleSizeFor, sortedByQueue } from "../queue-status.js";
import { CONCURRENCY, type Counting, queuesUnder, statusOf } from "./counts.js";
import type { FinishedRow } from "./history.js";
import { blockedJobs, take } from "./inspection.js";
import { allOf, idIn, type JobRow, rangeOf, SCHEDULE } from "./layout.js";
import { listJobs } from "./listing.js";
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
    const later = isAllReady || status.waiting === 0 ? { delayed: 0, retrying: 0 } : await laterJobs(keys, queue);
    // The reads are not one snapshot, so the sum is made to agree with its parts.
    const ready = Math.max(0, status.waiting - later.delayed - later.retrying);
    const recent = recentOf(withDone.has(queue) ? await samplesOf(keys, queue, size) : [], size);
    const blocked = status.failed > 0 && !isAllReady && (await blockedOf(keys, queue));
    stats.push({
      ...status,
      waiting: ready + later.delayed + later.retrying,
      ready,
      ...later,
      recent,
      ...(blocked && { blocked }),
    });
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

function sampleOf({ row: { sentAt, dueAt = 0, startedAt = sentAt }, finishedAt, keptUntil }: FinishedRow): DoneSample {
  const waitMs = startedAt - Math.max(sentAt, dueAt);
  return { ageMs: Date.now() - finishedAt, keepMs: keptUntil - finishedAt, waitMs, runMs: finishedAt - startedAt };
}

async function laterJobs(keys: Counting, queue: string): Promise<{ delayed: number; retrying: number }> {
  const now = Date.now();
  const later = { delayed: 0, retrying: 0 };
  const count = (row: JobRow): void => {
    const kind = kindOf(row, now);
    if (kind !== "ready") later[kind] += 1;
  };
  for (const parts of [["then"], ["priority", "then"]]) {
    const [prefix, start] = [allOf("waiting", queue, ...parts), allOf("waiting", queue, ...parts, now)];
    let rows = 0;
    for await (const { key, value } of entriesOf<JobRow>(keys, { ...rangeOf(prefix), start, limit: PAGE_ROWS })) {
      if (idIn(key) !== SCHEDULE) count(value);
      if (++rows === MAX_ROWS) break;
    }
    if (rows === MAX_ROWS) later.delayed += Math.max(0, (await countFrom(keys, prefix, start)) - MAX_ROWS);
  }
  for (const { row } of await take(blockedJobs(keys, queue), MAX_ROWS)) count(row);
  return later;
}

/** Counts the keys of a prefix from `start` on. An engine can count only a whole prefix, so this reads the shorter of the two sides. */
async function countFrom(keys: Counting, prefix: string, start: string): Promise<number> {
  const all = rangeOf(prefix);
  let scans: SnapshotScan[] = [
    { ...all, end: start },
    { ...all, start },
  ];
  for (let [before, after] = [0, 0]; ; ) {
    const asked = scans.map((scan) => ({ ...scan, limit: LIMITS.pageEntries, values: false }));
    const [earlier, later] = (await keys.snapshot({ scans: asked })).pages;
    before += earlier?.entries.length ?? 0;
    after += later?.entries.length ?? 0;
    if (!later?.next) return after;
    if (!earlier?.next) return (await countOf(keys, prefix)) - before;
    scans = [earlier.next, later.next];
  }
}

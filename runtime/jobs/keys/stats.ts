/** The statistics of the queues that are stored as keys. Unlike `jobCounts`, it reads a limited number of rows of each queue. */

import { LIMITS } from "../../api/limits.js";
import type { SnapshotScan } from "../../api/reads.js";
import { eachOf } from "../../async/each-of.js";
import type { QueueStats } from "../job-store.js";
import { delayKindOf } from "../job-store.js";
import { countOf, entriesOf } from "../key-requests.js";
import { type DoneSample, recentOf, SAMPLE_SIZE, sortedByQueue } from "../queue-status.js";
import { CONCURRENCY, type Counting, queuesUnder, statusOf } from "./counts.js";
import type { FinishedRow } from "./history.js";
import { blockedJobs, take } from "./inspection.js";
import { allOf, idIn, type JobRow, rangeOf, SCHEDULE } from "./layout.js";

/** Only a row tells a delay from a retry. Jobs beyond this many count as delayed, or as ready if they wait for their group. */
const MAX_ROWS = 5000;

export async function queueStats(keys: Counting): Promise<QueueStats[]> {
  const kinds = ["waiting", "running", "failed", "done", "cancelled"];
  const names = await Promise.all(kinds.map((kind) => queuesUnder(keys, kind)));
  const stats: QueueStats[] = [];
  await eachOf([...new Set(names.flat())], CONCURRENCY, async (queue) => stats.push(await statsOf(keys, queue)));
  return sortedByQueue(stats);
}

async function statsOf(keys: Counting, queue: string): Promise<QueueStats> {
  const status = await statusOf(keys, queue);
  const later = status.waiting === 0 ? { delayed: 0, retrying: 0 } : await laterJobs(keys, queue);
  const newest = { prefix: allOf("done", queue), reverse: true, limit: SAMPLE_SIZE };
  const done = await take(entriesOf<FinishedRow>(keys, newest), SAMPLE_SIZE);
  // The reads are not one snapshot, so the sum is made to agree with its parts.
  const ready = Math.max(0, status.waiting - later.delayed - later.retrying);
  const recent = recentOf(done.map(({ value }) => sampleOf(value)));
  return { ...status, waiting: ready + later.delayed + later.retrying, ready, ...later, recent };
}

function sampleOf({ row: { sentAt, dueAt = 0, startedAt = sentAt }, finishedAt, keptUntil }: FinishedRow): DoneSample {
  const waitMs = startedAt - Math.max(sentAt, dueAt);
  return { ageMs: Date.now() - finishedAt, keepMs: keptUntil - finishedAt, waitMs, runMs: finishedAt - startedAt };
}

async function laterJobs(keys: Counting, queue: string): Promise<{ delayed: number; retrying: number }> {
  const now = Date.now();
  const later = { delayed: 0, retrying: 0 };
  const count = (row: JobRow): void => {
    if ((row.dueAt ?? now) > now) later[delayKindOf(row)] += 1;
  };
  for (const parts of [["then"], ["priority", "then"]]) {
    const [prefix, start] = [allOf("waiting", queue, ...parts), allOf("waiting", queue, ...parts, now)];
    const rows = await take(entriesOf<JobRow>(keys, { ...rangeOf(prefix), start }), MAX_ROWS);
    for (const { key, value } of rows) if (idIn(key) !== SCHEDULE) count(value);
    if (rows.length === MAX_ROWS) later.delayed += Math.max(0, (await countFrom(keys, prefix, start)) - MAX_ROWS);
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

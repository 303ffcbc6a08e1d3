/** Finds the states of many jobs in a few requests, without reading their data. */

import type { JobState } from "../../../api/jobs.js";
import type { KeyAccess, Located } from "../job-store.js";
import { chunksOf, readAll } from "../key-requests.js";
import { EXPIRY_GRACE_MS } from "../policy.js";
import type { JobSummary } from "../selection/summary.js";
import type { FinishedRow } from "./history.js";
import { getJobs } from "./inspection.js";
import {
  failedKey,
  finishedKey,
  type IndexEntry,
  indexKey,
  type JobRow,
  lineKey,
  type Placed,
  type RunningRow,
  rankedKey,
  renewalKey,
  replacementKey,
  runningKey,
  signKey,
  waitingKey,
} from "./layout.js";
import { leasedJob } from "./rows.js";
import { summaryOf } from "./summaries.js";

/** The four keys of each of these ids fit into one request, which reads them at one moment. */
const IDS_PER_READ = 250;

type Name = { queue: string; id: string };
type Rows = {
  running: RunningRow | undefined;
  row: JobRow | undefined;
  state: JobState;
  entry: IndexEntry | undefined;
};

export async function locateJobs(keys: KeyAccess, queue: string, ids: readonly string[]): Promise<Located[]> {
  const located: Located[] = [];
  for (const some of chunksOf(ids, IDS_PER_READ)) {
    const names = some.map((id) => ({ queue, id }));
    const rows = await rowsOf(keys, names);
    const newest = await followIndex(keys, names, rows);
    const missing = some.filter((_, index) => !newest[index]);
    // Only a search finds a job that has moved between the reads, or that has no index entry.
    for (const job of missing.length > 0 ? await getJobs(keys, queue, missing) : []) {
      if (!job) continue;
      const row = { ...job, isReplacing: job.mayBeReplacement, data: undefined };
      newest[some.indexOf(job.id)] = summaryOf(queue, job.state, { id: job.id, row });
    }
    const leases = await leasesOf(keys, names, missing.length > 0 ? await rowsOf(keys, names) : rows);
    located.push(...some.map((_, index) => ({ newest: newest[index], lease: leases[index] })));
  }
  return located;
}

/** For each id, when the job that is running and the newest unfinished job were sent. It costs one request for 250 ids. */
export async function sendTimesOf(
  keys: Pick<KeyAccess, "snapshot">,
  names: readonly Name[],
): Promise<{ running: number | undefined; newest: number | undefined }[]> {
  const rows: Rows[] = [];
  for (const some of chunksOf(names, IDS_PER_READ)) rows.push(...(await rowsOf(keys, some)));
  return rows.map(({ running, row, entry }) => ({
    running: running?.isCancelled ? undefined : running?.sentAt,
    newest: row?.sentAt ?? (entry && "sentAt" in entry ? entry.sentAt : undefined),
  }));
}

async function rowsOf(keys: Pick<KeyAccess, "snapshot">, names: readonly Name[]): Promise<Rows[]> {
  const kinds = [runningKey, replacementKey, failedKey, indexKey];
  const { entries } = await keys.snapshot({
    keys: names.flatMap(({ queue, id }) => kinds.map((keyOf) => keyOf(queue, id))),
  });
  return chunksOf(entries, kinds.length).map((found) => {
    const [running, replacement, failed] = found.map(({ value }) => value as RunningRow | undefined);
    const row = replacement ?? failed ?? (running?.isCancelled ? undefined : running);
    const state = replacement ? "waiting" : failed ? "failed" : "running";
    return { running, row, state, entry: found.at(-1)?.value as IndexEntry | undefined };
  });
}

async function followIndex(
  keys: KeyAccess,
  names: readonly Name[],
  rows: readonly Rows[],
): Promise<(JobSummary | undefined)[]> {
  const places = names.map((name, index) => (rows[index]?.row ? [] : placesOf(name, rows[index]?.entry)));
  const read = await readAll(keys, places.flat());
  return names.map(({ queue, id }, index) => {
    const { row, state, entry } = rows[index] as Rows;
    if (row) return summaryOf(queue, state, { id, row });
    const found = read.splice(0, places[index]?.length).find(({ value }) => value !== undefined);
    const stored = found?.value as JobRow | Placed | FinishedRow | undefined;
    if (!stored || ("id" in stored && stored.id !== id)) return undefined;
    const job = "row" in stored ? stored : { id, row: stored };
    return summaryOf(queue, entry && "state" in entry ? entry.state : "waiting", job);
  });
}

function placesOf({ queue, id }: Name, entry: IndexEntry | undefined): string[] {
  if (!entry) return [];
  if ("serial" in entry) return [finishedKey(queue, entry.state, entry.serial)];
  const { priority, group, place } = entry;
  return [
    waitingKey(queue, id, entry),
    ...(priority && entry.dueAt !== undefined ? [rankedKey(queue, id, entry)] : []),
    ...(group === undefined || place === undefined ? [] : [lineKey(queue, group, place)]),
  ];
}

async function leasesOf(keys: KeyAccess, names: readonly Name[], rows: readonly Rows[]): Promise<Located["lease"][]> {
  const heartbeatOf = (row: RunningRow | undefined): string | undefined => row?.program ?? row?.timer;
  const heartbeats = new Set(rows.flatMap(({ running }) => heartbeatOf(running) ?? []));
  const read = await readAll(
    keys,
    [...heartbeats].flatMap((name) => [signKey(name), renewalKey(name)]),
  );
  const values = new Map(read.map(({ key, value }) => [String(key), value]));
  return names.map(({ queue, id }, index) => {
    const row = rows[index]?.running;
    if (!row) return undefined;
    const heartbeat = heartbeatOf(row) ?? "";
    const until = Math.max(
      row.since + leasedJob(queue, id, row, "").leaseMs,
      Number(values.get(renewalKey(heartbeat)) ?? 0),
    );
    const isExpired = values.get(signKey(heartbeat)) === undefined && until + EXPIRY_GRACE_MS < Date.now();
    return { sentAt: row.sentAt, isCancelled: row.isCancelled === true, isExpired };
  });
}

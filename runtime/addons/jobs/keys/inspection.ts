/** Reads jobs by id, and the rows of a range. */

import { setTimeout as sleep } from "node:timers/promises";
import { asAyesError } from "../../../api/errors.js";
import type { JobState } from "../../../api/jobs.js";
import type { Check } from "../../../api/operations.js";
import type { ReadResult } from "../../../api/reads.js";
import { eachOf } from "../../../async/each-of.js";
import type { JobRecord, KeyAccess } from "../job-store.js";
import { chunksOf, entriesOf, type KeyReader, readAll, readEncoded } from "../key-requests.js";
import { finishedRecord } from "./history.js";
import {
  allOf,
  dataKey,
  idIn,
  type JobRow,
  type KeyRange,
  type Placed,
  type RunningRow,
  renewalKey,
  replacementDataKey,
  SCHEDULE,
  withSender,
} from "./layout.js";
import { JobLookup, keysOfId } from "./lookup.js";
import { inlineData, recordOf } from "./rows.js";
import { PAGE_ROWS } from "./summaries.js";

/** The ids whose keys share the first read. A read returns up to 32 MiB, and the data of a job has up to 1 MiB. */
const IDS_PER_READ = 24;
const CONCURRENCY = 4;
/** How often `get` starts again because the job changed between two of its reads. */
const MAX_TRIES = 20;
/** In a cluster, a key that has just expired fails its check until it has been removed. */
const BACKOFF_MS = 25;

/** `dataAt` is the key of the data, if that is not the usual one. */
export type ListedJob = { id: string; row: JobRow; dataAt?: string };

export async function getJobs(
  keys: KeyAccess,
  queue: string,
  ids: readonly string[],
): Promise<(JobRecord | undefined)[]> {
  const records = new Map<string, JobRecord | undefined>();
  for (const some of chunksOf([...new Set(ids)], IDS_PER_READ)) {
    const wanted = some.map((id) => keysOfId(queue, id));
    const read = await keys.read(wanted.flat());
    const starts = some.map((id, index) => ({ id, first: read.splice(0, wanted[index]?.length) }));
    await eachOf(starts, CONCURRENCY, async ({ id, first }) => records.set(id, await getJob(keys, queue, id, first)));
  }
  return ids.map((id) => records.get(id));
}

async function getJob(
  keys: KeyAccess,
  queue: string,
  id: string,
  first: readonly ReadResult[],
): Promise<JobRecord | undefined> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await readJob(new ConsistentReader(keys, tries === 1 ? first : []), keys, queue, id);
    } catch (error) {
      if (tries === MAX_TRIES || asAyesError(error).code !== "check-failed") throw error;
    }
    await sleep((tries - 1) * BACKOFF_MS);
  }
}

async function readJob(
  reader: ConsistentReader,
  keys: KeyAccess,
  queue: string,
  id: string,
): Promise<JobRecord | undefined> {
  const { queued, running, replacement, finished } = await new JobLookup(reader, keys, queue, id).find(true);
  const record = async (state: JobState, job: Omit<ListedJob, "id">): Promise<JobRecord | undefined> =>
    (await recordsOf(reader, queue, state, [{ id, ...job }]))[0];
  if (replacement) return record("waiting", { row: replacement, dataAt: replacementDataKey(queue, id) });
  if (queued) return record(queued.state, { row: queued.row });
  if (running && !running.row.isCancelled) return record("running", { row: running.row });
  if (finished) return finishedRecord(reader, queue, finished);
  // The job may have been claimed while it was searched for.
  await reader.confirm();
  return undefined;
}

/** Each read rejects with `check-failed` if a key of an earlier read has changed. */
class ConsistentReader implements KeyReader {
  readonly #keys: KeyAccess;
  readonly #seen = new Map<string, ReadResult>();

  constructor(keys: KeyAccess, seen: readonly ReadResult[]) {
    this.#keys = keys;
    for (const entry of seen) this.#seen.set(String(entry.key), entry);
  }

  async read(keys: readonly string[]): Promise<ReadResult[]> {
    const unseen = keys.filter((key) => !this.#seen.has(key));
    if (unseen.length > 0) await this.#fetch(unseen);
    return keys.map((key) => this.#seen.get(key) as ReadResult);
  }

  confirm(): Promise<void> {
    return this.#fetch([...this.#seen.keys()].slice(0, 1));
  }

  async #fetch(keys: readonly string[]): Promise<void> {
    const held = [...this.#seen].map(([key, { version }]): Check => {
      return version === undefined ? { key, is: "absent" } : { key, is: "version", version };
    });
    for (const entry of (await this.#keys.snapshot({ keys, held })).entries) this.#seen.set(String(entry.key), entry);
  }
}

/** Adds the data, and leaves out the jobs that have ended meanwhile. */
export async function recordsOf(
  reader: KeyReader,
  queue: string,
  state: JobState,
  jobs: readonly ListedJob[],
  isSummary = false,
): Promise<JobRecord[]> {
  const apart = jobs.filter(({ row }) => !isSummary && row.data === undefined);
  const read = await readEncoded(
    reader,
    apart.map(({ id, dataAt }) => dataAt ?? dataKey(queue, id)),
  );
  const stored = new Map(apart.map((job, index) => [job, read[index]]));
  const renewals = state === "running" ? await renewalsOf(reader, jobs) : undefined;
  return jobs.flatMap((job) => {
    const data = isSummary ? "null" : (inlineData(job.row) ?? stored.get(job));
    if (data === undefined) return [];
    const record = recordOf({ queue, ...job }, state, data);
    if (!renewals) return record;
    const { since, limitMs = 0, program } = job.row as RunningRow;
    return { ...record, leaseExpiresAt: Math.max(since + limitMs, renewals.get(program) ?? 0) };
  });
}

/** Until when the heartbeats of these running jobs have renewed their leases. */
async function renewalsOf(reader: KeyReader, jobs: readonly ListedJob[]): Promise<Map<string | undefined, number>> {
  const names = [...new Set(jobs.flatMap(({ row }) => (row as RunningRow).program ?? []))];
  const read = await readAll(reader, names.map(renewalKey));
  return new Map(read.map(({ value = 0 }, index) => [names[index], Number(value)]));
}

/** The jobs that wait for earlier jobs of their group, or for the lease of the job that they replace. */
export async function* blockedJobs(keys: Pick<KeyAccess, "snapshot">, queue: string): AsyncGenerator<ListedJob> {
  let group: string | undefined;
  for await (const { value, version } of entriesOf<Placed>(keys, { prefix: allOf("line", queue) })) {
    if (value.row.group === group && !value.isReplacement) yield { ...value, row: withSender(value.row, version) };
    group = value.row.group;
  }
  for await (const job of rowsUnder(keys, allOf("replacement", queue))) {
    yield { ...job, dataAt: replacementDataKey(queue, job.id) };
  }
}

/** Leaves out the placeholder of the schedule, and cancelled jobs whose lease has not ended yet. */
export async function* rowsUnder(
  keys: Pick<KeyAccess, "snapshot">,
  where: string | (KeyRange & { reverse?: boolean }),
  expected: number = Number.POSITIVE_INFINITY,
): AsyncGenerator<ListedJob> {
  const range = typeof where === "string" ? { prefix: where } : where;
  for await (const { key, value: row, version } of entriesOf<JobRow>(keys, { ...range, limit: pageSize(expected) })) {
    const id = idIn(key);
    if (id !== SCHEDULE && !row.isCancelled) yield { id, row: withSender(row, version) };
  }
}

function pageSize(expected: number): number {
  return Math.min(PAGE_ROWS, expected + 1);
}

export async function take<T>(
  items: AsyncIterable<T>,
  count: number,
  isSelected = (_: T): boolean => true,
): Promise<T[]> {
  const taken: T[] = [];
  for await (const item of items) if (isSelected(item) && taken.push(item) >= count) break;
  return taken;
}

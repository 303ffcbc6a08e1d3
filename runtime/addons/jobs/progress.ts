/**
 * The progress of jobs, which is a hidden key in every engine. An update of the job's row would keep a `job.transaction()` under repeatable
 * read from committing. Each claim has its own key, so a worker that has lost its lease cannot overwrite the progress of its successor.
 */

import { AyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import type { Value } from "../../api/operations.js";
import { hiddenKey, hiddenParts } from "../../encoding/hidden-keys.js";
import { encodePayload } from "../../encoding/payloads.js";
import { decodeValue } from "../../encoding/values.js";
import { compact } from "../../support/defined-properties.js";
import { mustBe } from "../../validation/expectations.js";
import type { ClaimedJob, JobRecord, KeyAccess } from "./job-store.js";
import { BATCH_SIZE, chunksOf, commit, entriesOf, inBatches, type KeyReader, readAll } from "./key-requests.js";
import type { Policy } from "./policy.js";

/** Most jobs have fewer attempts, and a job with more costs another request. */
const ATTEMPTS_PER_SCAN = 10;

type RemovedJob = Pick<JobRecord, "queue" | "id" | "sentAt" | "startedAt">;

function progressKey({ queue, id, startedAt = 0 }: Pick<JobRecord, "queue" | "id" | "startedAt">): string {
  return hiddenKey(["progress", queue, id, startedAt]);
}

/** Returns a copy in the stored form. */
export function checkProgress(value: unknown): Value {
  const text = encodePayload(value, "the progress of a job");
  if (typeof text !== "string") throw mustBe("the progress of a job", "JSON", value);
  if (text.length <= LIMITS.progressCharacters) return decodeValue(text);
  const detail = `the progress of a job has ${text.length} characters as JSON, and the limit is ${LIMITS.progressCharacters}. It was not stored`;
  throw new AyesError("too-large", detail, { next: "report a count or a short summary" });
}

/** The key outlasts the attempt by `keepMs` and then expires, so the end of a job need not write it. */
export async function writeProgress(
  keys: KeyAccess,
  job: ClaimedJob,
  value: Value,
  { deadlineMs, keepMs }: Policy,
): Promise<void> {
  const ttlMs = Math.min(LIMITS.ttlMs, deadlineMs + keepMs);
  const result = await keys.transact([{ op: "put", key: progressKey(job), value, ttlMs }]);
  if (result.outcome !== "committed") throw AyesError.ofResult(result);
}

/** Deletes the progress of all attempts of removed jobs, which belong to one queue. A later job with the same id keeps its progress. */
export async function deleteProgress(keys: KeyAccess, jobs: readonly RemovedJob[]): Promise<void> {
  if (!jobs[0] || (jobs.length > 1 && !(await hasProgress(keys, jobs[0].queue)))) return;
  const found: string[] = [];
  for (const some of chunksOf(jobs, LIMITS.readScans)) found.push(...(await storedKeysOf(keys, some)));
  await inBatches(found, BATCH_SIZE, (some) => commit(keys, (t) => some.map((key) => t.del(key))));
}

async function storedKeysOf(keys: KeyAccess, jobs: readonly RemovedJob[]): Promise<string[]> {
  const prefixes = jobs.map(({ queue, id }) => hiddenKey(["progress", queue, id]));
  const { pages } = await keys.snapshot({
    scans: prefixes.map((prefix) => ({ prefix, limit: ATTEMPTS_PER_SCAN, values: false })),
  });
  const found = await Array.fromAsync(jobs, async ({ sentAt, startedAt = sentAt }, index) => {
    const { entries = [], next } = pages[index] ?? {};
    const rest = next ? await Array.fromAsync(entriesOf(keys, { ...next, limit: LIMITS.readKeys })) : [];
    return [...entries, ...rest]
      .map(({ key }) => String(key))
      .filter((key) => Number(hiddenParts(key)[3]) <= startedAt);
  });
  return found.flat();
}

async function hasProgress(keys: KeyAccess, queue: string): Promise<boolean> {
  const scans = [{ prefix: hiddenKey(["progress", queue]), limit: 1, values: false }];
  return (await keys.snapshot({ scans })).pages.some(({ entries, next }) => entries.length > 0 || next);
}

/** The progress of the latest attempt of each job. */
export async function progressOf(keys: KeyReader, jobs: readonly JobRecord[]): Promise<{ progress?: Value }[]> {
  const started = jobs.filter(({ startedAt }) => startedAt !== undefined);
  const read = await readAll(keys, started.map(progressKey));
  const values = new Map(started.map((job, index) => [job, read[index]?.value]));
  return jobs.map((job) => compact({ progress: values.get(job) }));
}

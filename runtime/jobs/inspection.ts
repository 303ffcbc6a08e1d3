/** Jobs as applications, commands and the HTTP API show them, and what operators do with them. */

import { AyesError } from "../api/errors.js";
import type { JobInfo, JobState } from "../api/jobs.js";
import { LIMITS } from "../api/limits.js";
import type { Value } from "../api/operations.js";
import type { Store } from "../api/store.js";
import { decodeValue } from "../encoding/values.js";
import { compact } from "../support/defined-properties.js";
import { checkInteger } from "../validation/numbers.js";
import type { JobRecord, JobStore, QueueStatus } from "./job-store.js";
import { jobsIn } from "./jobs.js";
import { readSchedules, type StoredSchedule } from "./schedule-keys.js";
import { checkJobId, checkJobQuery, checkQueue } from "./validation.js";

export type { QueueStatus } from "./job-store.js";

/** A line of a listing. */
export type JobStatus = Pick<JobInfo, "id" | "attempt" | "sentAt" | "dueAt" | "group" | "error"> & {
  state: JobState | "scheduled";
};

type Inspected = Pick<Store, "queue">;

const UNFINISHED: readonly JobState[] = ["failed", "running", "waiting"];
/** The id by which people see the unnamed schedule. A named one has its name after it. */
const SCHEDULE_ID = "-";

export function infoOf(job: JobRecord): JobInfo {
  const { id, queue, state, attempt, priority, sentAt, group, dueAt, startedAt, finishedAt } = job;
  const errors = job.errors.map((error) => ({ ...error }));
  const result = job.result === undefined ? undefined : decodeValue(job.result);
  const optional = compact({ result, error: errors.at(-1)?.error, group, dueAt, startedAt, finishedAt });
  return { id, queue, state, attempt, data: decodeValue(job.data), errors, priority, sentAt, ...optional };
}

export async function listJobs(store: JobStore, queue: string, query: unknown): Promise<JobRecord[]> {
  const { states, limit, offset } = checkJobQuery(query);
  const found = new Map<string, JobRecord>();
  for (const state of states) {
    if (found.size === limit) break;
    // A job that changes its state between two requests is listed once.
    for (const job of await store.list(queue, state, { limit: limit - found.size, offset })) {
      found.set(`${job.sentAt} ${job.id}`, job);
    }
  }
  return [...found.values()];
}

/** The queues that have unfinished jobs or a schedule. */
export async function queuesOf(inspected: Inspected): Promise<QueueStatus[]> {
  const { store, keys } = jobsIn(inspected);
  return withSchedules(store.queues(), keys);
}

/** Adds the queues that have only a schedule. */
export async function withSchedules(
  counting: Promise<QueueStatus[]>,
  keys: Pick<Store, "snapshot">,
): Promise<QueueStatus[]> {
  const [queues, schedules] = await Promise.all([counting, readSchedules(keys)]);
  const idle = schedules.map(({ queue }) => ({ queue, waiting: 0, running: 0, failed: 0, oldestMs: 0 }));
  const byName = new Map([...idle, ...queues].map((status) => [status.queue, status]));
  return [...byName.values()].sort((one, other) => (one.queue < other.queue ? -1 : 1));
}

/** The failed, running and waiting jobs of a queue, at most `most` of each, and then its schedules. */
export async function jobsOf(inspected: Inspected, queue: unknown, most: unknown): Promise<JobStatus[]> {
  const { store, keys } = jobsIn(inspected);
  const name = checkQueue(queue);
  const page = { limit: checkInteger(most, "limit", 1, LIMITS.pageEntries), offset: 0 };
  const [schedules, ...lists] = await Promise.all([
    readSchedules(keys, name),
    ...UNFINISHED.map((state) => store.list(name, state, page)),
  ]);
  return [...lists.flat().map(statusOf), ...schedules.map(scheduleStatusOf)];
}

/** One unfinished job, with its data. */
export async function jobOf(inspected: Inspected, queue: unknown, id: unknown): Promise<JobStatus & { data: Value }> {
  const [name, wanted] = [checkQueue(queue), checkJobId(id)];
  const [job] = await jobsIn(inspected).store.get(name, [wanted]);
  if (!job || !UNFINISHED.includes(job.state)) throw missing(name, wanted);
  return { ...statusOf(job), data: decodeValue(job.data) };
}

function statusOf({ id, state, attempt, sentAt, dueAt, group, errors }: JobRecord): JobStatus {
  return { id, state, attempt, sentAt, ...compact({ dueAt, group, error: errors.at(-1)?.error }) };
}

function scheduleStatusOf({ name = "", plan: { dueAt } }: StoredSchedule): JobStatus {
  return { id: SCHEDULE_ID + name, state: "scheduled", attempt: 0, sentAt: dueAt, dueAt };
}

/** Retries one failed job, or all failed jobs of a queue, from the first attempt. Resolves with their number. */
export async function retry(inspected: Inspected, queue: unknown, id?: unknown): Promise<number> {
  const [name, wanted] = [checkQueue(queue), id === undefined ? undefined : checkJobId(id)];
  const count = await jobsIn(inspected).store.retry(name, wanted);
  if (count === 0 && wanted !== undefined)
    throw new AyesError("not-found", `queue ${name} has no failed job ${wanted}`);
  return count;
}

/** Removes an unfinished job, or else a schedule. The `job.transaction()` of a running job is refused from then on. */
export async function remove(inspected: Inspected, queue: unknown, id: unknown): Promise<void> {
  const { store, keys } = jobsIn(inspected);
  const [name, wanted] = [checkQueue(queue), checkJobId(id)];
  const [job] = await store.get(name, [wanted]);
  if (job && UNFINISHED.includes(job.state) && (await store.remove(name, wanted))) return;
  const schedule = (await readSchedules(keys, name)).find((one) => scheduleStatusOf(one).id === wanted);
  if (!schedule) throw missing(name, wanted);
  // The cron library is loaded when it is needed.
  const { unschedule } = await import("./schedule.js");
  const ended = await keys.transaction((t) => unschedule(t, schedule));
  if (ended.outcome !== "committed") throw new AyesError(ended.why.code, ended.why.detail);
}

function missing(queue: string, id: string): AyesError {
  return new AyesError("not-found", `queue ${queue} has no waiting, running or failed job ${id}`);
}

/** Jobs as applications, commands and the HTTP API show them, and what operators do with them. */

import { AyesError } from "../../api/errors.js";
import type { JobInfo, JobState } from "../../api/jobs.js";
import { DEFAULT_ENTRIES, LIMITS } from "../../api/limits.js";
import type { Value } from "../../api/operations.js";
import type { FollowedFailure, SagaInfo, Undoing } from "../../api/sagas.js";
import type { ReturningStore } from "../../api/store.js";
import { decodeValue, escapeValue } from "../../encoding/values.js";
import { compact } from "../../support/defined-properties.js";
import { checkChoice } from "../../validation/expectations.js";
import { checkInteger } from "../../validation/numbers.js";
import { type JobPage, type JobRecord, type JobStore, type QueueStatus, WAITING_KINDS } from "./job-store.js";
import { type Jobs, jobsIn } from "./jobs.js";
import { traceIdIn } from "./observability/spans.js";
import { resultIn } from "./outcomes.js";
import { progressOf } from "./progress.js";
import { NO_STATUS, withSchedules } from "./queue-status.js";
import { sagasOf } from "./sagas/inspection.js";
import { readSchedules, type StoredSchedule } from "./schedule-keys.js";
import { checkFilter, type GivenFilter } from "./selection/filter.js";
import { identityOf, listJobs } from "./selection/listing.js";
import { checkJobId, checkQueue, checkReopen, isUploadQueue, JOB_STATES } from "./validation.js";

export type { QueueStatus } from "./job-store.js";

/** A line of a listing. */
export type JobStatus = Pick<
  JobInfo,
  "id" | "attempt" | "sentAt" | "dueAt" | "group" | "error" | "leaseExpiresAt" | "blockedBy"
> &
  Pick<SagaInfo, "waitingFor" | "compensation" | "notUndone"> &
  Partial<Pick<ScheduleStatus, "pattern" | "timeZone">> & { state: JobState | "scheduled"; data?: Value };

export type ScheduleStatus = { queue: string; name?: string; pattern: string; timeZone: string; dueAt: number };

/** The parameters of a listing, not yet validated. `state` is the state of a job, a kind of waiting, or `all`. */
export type Selection = GivenFilter & {
  limit?: unknown;
  offset?: unknown;
  withData?: boolean | undefined;
  /** For pages that poll: each job has `preview` instead of its data and result, and only its latest error. New dead letters come first. */
  isBrief?: boolean;
};

type JobValues = { id: string; data?: Value; result?: Value | undefined; undoing?: Undoing };
type Inspected = Pick<ReturningStore, "queue">;
/** Writes a parameter as the caller would type it, so that advice fits both the command line and the HTTP API. */
type Spelling = (parameter: string, value: string) => string;

const UNFINISHED: readonly JobState[] = ["failed", "running", "waiting"];
/** The id by which people see the unnamed schedule. A named one has its name after it. */
const SCHEDULE_ID = "-";

/** `withSteps` costs a read for each saga, so listings leave the steps out. */
export async function infosOf(jobs: Jobs, records: readonly JobRecord[], withSteps: boolean): Promise<JobInfo[]> {
  const sagas = await contextsOf(jobs, records, withSteps);
  return records.map((record, index) => ({ ...infoOf(record), ...sagas[index] }));
}

function infoOf(job: JobRecord): JobInfo {
  const { id, queue, state, attempt, priority, sentAt, group, dueAt, startedAt, finishedAt } = job;
  const errors = job.errors.map((error) => ({ ...error }));
  const result = resultIn(job.result);
  const optional = compact({ ...result, error: errors.at(-1)?.error, group, dueAt, startedAt, finishedAt });
  const { worker, leaseExpiresAt, txn, maxAttempts } = job;
  const origin = compact({ worker, leaseExpiresAt, txn, maxAttempts, traceId: traceIdIn(job.traceparent) });
  return { id, queue, state, attempt, data: decodeValue(job.data), errors, priority, sentAt, ...optional, ...origin };
}

/** What the records of one queue do not say themselves: their sagas, their progress, and the dead letters that block them. */
async function contextsOf(
  jobs: Jobs,
  records: readonly JobRecord[],
  withSteps: boolean,
): Promise<(SagaInfo & Pick<JobInfo, "blockedBy" | "progress">)[]> {
  const groups = new Set(
    records.flatMap(({ state, group }) => (state === "waiting" && group !== undefined ? group : [])),
  );
  const blockers =
    records[0] && groups.size > 0 ? await jobs.store.reader.blockers(records[0].queue, [...groups]) : undefined;
  const [sagas, progress] = await Promise.all([sagasOf(jobs, records, withSteps), progressOf(jobs.keys, records)]);
  return records.map(({ id, state, group = "" }, index) => {
    const blockedBy = state === "waiting" ? blockers?.get(group) : undefined;
    return { ...sagas[index], ...progress[index], ...(blockedBy !== id && compact({ blockedBy })) };
  });
}

/** The queues that have unfinished jobs or a schedule. */
export async function queuesOf(inspected: Inspected): Promise<QueueStatus[]> {
  const { store, keys } = jobsIn(inspected);
  return withSchedules(store.reader.queues(), keys, NO_STATUS);
}

/** Without a state, summaries of the unfinished jobs and the schedules. With a state, everything that is stored about each job. */
export async function listing(
  inspected: Inspected,
  queue: unknown,
  { state, limit = DEFAULT_ENTRIES, offset = 0, withData, isBrief = false, ...filter }: Selection,
): Promise<JobStatus[] | JobInfo[]> {
  const only = WAITING_KINDS.find((kind) => kind === state);
  const states = statesOf(only ? "waiting" : state);
  if (offset !== 0 && states.length > 1) {
    throw new AyesError("invalid", "an offset requires a single state, because jobs are listed state by state");
  }
  if (state === undefined && !isBrief && !checkFilter(filter).matcher) return jobsOf(inspected, queue, limit, withData);
  const query = { ...filter, state: states.length > 1 ? undefined : state, limit, offset };
  const jobs = jobsIn(inspected);
  // The dashboard describes a deletion by its data, which are small.
  const isCut = isBrief && !isUploadQueue(checkQueue(queue));
  const form = { isSummary: isCut || withData === false, withPreview: isCut, newestFailedFirst: isBrief };
  const records = await listJobs(jobs.store.reader, checkQueue(queue), query, form);
  const infos = await infosOf(jobs, records, false);
  if (!isCut) return infos;
  return infos.map(({ data: _, errors, ...info }, index) => ({
    ...info,
    errors: errors.slice(-1),
    preview: records[index]?.preview,
  }));
}

/** Finished jobs are included only on request. */
function statesOf(state: unknown): readonly JobState[] {
  if (state === undefined) return UNFINISHED;
  const chosen = checkChoice(state, [...JOB_STATES, "all" as const], "state");
  return chosen === "all" ? JOB_STATES : [chosen];
}

/** The reads share no snapshot. They follow the path of a job, so a job that changes its state meanwhile is still listed, and only once. */
async function unfinishedJobs(store: JobStore, queue: string, page: JobPage): Promise<JobRecord[]> {
  let found: JobRecord[] = [];
  for (const state of ["waiting", "running", "failed", "waiting"] as const) {
    const jobs = await store.reader.list(queue, state, page);
    const seen = new Set(jobs.map(identityOf));
    found = [...found.filter((job) => !seen.has(identityOf(job))), ...jobs];
  }
  return found;
}

/** The failed, running and waiting jobs of a queue, at most `most` of each, and its schedules. Waiting jobs are in the order of their turn. */
export async function jobsOf(
  inspected: Inspected,
  queue: unknown,
  most: unknown,
  withData = false,
): Promise<JobStatus[]> {
  const { store, keys } = jobsIn(inspected);
  const name = checkQueue(queue);
  const page = { limit: checkInteger(most, "limit", 1, LIMITS.pageEntries), offset: 0, isSummary: !withData };
  const [schedules, jobs] = await Promise.all([readSchedules(keys, name), unfinishedJobs(store, name, page)]);
  const [failed = [], running = [], waiting = []] = UNFINISHED.map((state) =>
    jobs.filter((job) => job.state === state).slice(0, page.limit),
  );
  const started = [failed, running].flatMap((jobs) => jobs.sort((one, other) => compare(one.id, other.id)));
  const groups = new Set(started.map(({ group }) => group));
  const [unblocked, blocked]: [JobRecord[], JobRecord[]] = [[], []];
  for (const job of waiting) {
    (job.group !== undefined && groups.has(job.group) ? blocked : unblocked).push(job);
    groups.add(job.group);
  }
  unblocked.sort((one, other) => other.priority - one.priority || one.sentAt - other.sentAt);
  const sagas = await contextsOf(jobsIn(inspected), jobs, false);
  const sagaOf = new Map(jobs.map((job, index) => [job, sagas[index]]));
  const lineOf = (job: JobRecord): JobStatus => ({ ...statusOf(job, withData), ...sagaOf.get(job) });
  const upcoming = [...unblocked.map(lineOf), ...schedules.map(scheduleStatusOf)];
  return [
    ...started.map(lineOf),
    ...upcoming.sort((one, other) => (one.dueAt ?? 0) - (other.dueAt ?? 0)),
    ...blocked.sort((one, other) => compare(one.group ?? "", other.group ?? "")).map(lineOf),
  ];
}

function compare(one: string, other: string): number {
  return Number(one > other) - Number(one < other);
}

/** Without a state, the summary and the data of an unfinished job. With a state, everything that is stored about the job. */
export async function jobOf(
  inspected: Inspected,
  queue: unknown,
  id: unknown,
  state?: unknown,
): Promise<JobStatus & Pick<JobInfo, "data" | "result"> & SagaInfo> {
  const [name, wanted, states] = [checkQueue(queue), checkJobId(id), statesOf(state)];
  const [job] = await jobsIn(inspected).store.reader.get(name, [wanted]);
  if (!job || !states.includes(job.state)) throw missing(name, wanted, states, job, inQuery);
  const [saga] = await contextsOf(jobsIn(inspected), [job], true);
  return { ...(state === undefined ? { ...statusOf(job, false), data: decodeValue(job.data) } : infoOf(job)), ...saga };
}

function statusOf(job: JobRecord, withData: boolean): JobStatus {
  const { id, state, attempt, sentAt, dueAt, group, errors, leaseExpiresAt } = job;
  const data = withData ? decodeValue(job.data) : undefined;
  return {
    id,
    state,
    attempt,
    sentAt,
    ...compact({ dueAt, group, error: errors.at(-1)?.error, leaseExpiresAt, data }),
  };
}

function scheduleStatusOf({ name = "", plan: { dueAt, pattern, timeZone } }: StoredSchedule): JobStatus {
  const plan = { dueAt, pattern, timeZone: timeZone || "UTC" };
  return { id: SCHEDULE_ID + name, state: "scheduled", attempt: 0, sentAt: dueAt, ...plan };
}

/** The JSON form that commands and the HTTP API share. Binary data is base64 in `bytes`, and a binary result in `resultBytes`. */
export function jobBody({ data, result, undoing, ...fields }: JobValues): object {
  return {
    ...escapeValue(fields),
    ...(undoing && { undoing: jobBody(undoing) }),
    ...(data instanceof Uint8Array ? { bytes: Buffer.from(data).toString("base64") } : { data: escapeValue(data) }),
    ...(result instanceof Uint8Array
      ? { resultBytes: Buffer.from(result).toString("base64") }
      : { result: escapeValue(result) }),
  };
}

/** The schedules of one queue or of all queues, sorted by queue and name. */
export async function schedulesOf(inspected: Inspected, queue?: unknown): Promise<ScheduleStatus[]> {
  const stored = await readSchedules(jobsIn(inspected).keys, queue === undefined ? undefined : checkQueue(queue));
  return stored
    .map(({ queue, name, plan: { pattern, timeZone, dueAt } }) => {
      return { queue, ...compact({ name }), pattern, timeZone: timeZone || "UTC", dueAt };
    })
    .sort((one, other) => compare(one.queue, other.queue));
}

/** Waits for the result of a job. `advice` says how the caller can inspect and retry a job that has failed. */
export async function awaitResult(
  inspected: Inspected,
  queue: unknown,
  id: unknown,
  { deadlineMs, advice, signal }: { deadlineMs: number; advice: string; signal?: AbortSignal },
): Promise<Value | undefined> {
  try {
    return await jobsIn(inspected).results.wait(checkQueue(queue), checkJobId(id), deadlineMs, signal);
  } catch (error) {
    if (!(error instanceof AyesError) || error.code !== "job-failed") throw error;
    throw new AyesError(error.code, error.why.detail, { next: advice });
  }
}

/** Retries one failed job, or all failed jobs of a queue, from the first attempt. Resolves with their number. */
export async function retry(inspected: Inspected, queue: unknown, id?: unknown, reopen?: unknown): Promise<number> {
  if (id === undefined && reopen !== undefined)
    throw new AyesError("invalid", "reopen requires the id of a job. Nothing was changed");
  if (id === undefined) return inspected.queue(checkQueue(queue)).retryAll();
  const [name, wanted] = [checkQueue(queue), checkJobId(id)];
  const { store } = jobsIn(inspected);
  const count = await jobsIn(inspected).sagas.operations.retry(name, wanted, checkReopen(reopen));
  if (count > 0) return count;
  const [job] = await store.reader.get(name, [wanted]);
  if (job?.state !== "failed") throw missing(name, wanted, ["failed"], job);
  const [saga] = await sagasOf(jobsIn(inspected), [job], false);
  const reason = saga?.compensation
    ? "its compensation has begun"
    : "its parent has ended and cannot be retried, or has gone on without it or still may";
  throw new AyesError("invalid", `job ${wanted} of queue ${name} cannot be retried, because ${reason}`, {
    next: "send a new job instead. If a compensation has failed, retry that job",
  });
}

/** Counts the job if `retry` would accept it, and lists its failed steps that other steps have followed. It changes nothing. */
export async function previewRetry(
  inspected: Inspected,
  queue: unknown,
  id: unknown,
  reopen?: unknown,
): Promise<{ retried: number; failures: FollowedFailure[] }> {
  const { store, sagas } = jobsIn(inspected);
  const [job] = await store.reader.get(checkQueue(queue), [checkJobId(id)]);
  const { jobs, failures } = await sagas.operations.previewRetry(
    job?.state === "failed" ? [job] : [],
    checkReopen(reopen),
  );
  return { retried: jobs.length, failures };
}

/** Makes a waiting job due, and resolves with whether it was delayed. A saga skips the backoffs of its steps, but no sleep or wait. */
export async function runNow(inspected: Inspected, queue: unknown, id: unknown): Promise<boolean> {
  const [name, wanted] = [checkQueue(queue), checkJobId(id)];
  const { store } = jobsIn(inspected);
  if (await jobsIn(inspected).sagas.operations.run(name, wanted)) return true;
  const [job] = await store.reader.get(name, [wanted]);
  if (job?.state !== "waiting") throw missing(name, wanted, ["waiting"], job);
  return false;
}

/** Unlike `queue.notify()`, it refuses an event for a job that does not exist, because an id from a person may be mistyped. */
export async function notify(
  inspected: Inspected,
  queue: unknown,
  id: unknown,
  event: unknown,
  value: Value | undefined,
): Promise<void> {
  const [name, wanted] = [checkQueue(queue), checkJobId(id)];
  const { store } = jobsIn(inspected);
  const [before] = await store.reader.get(name, [wanted]);
  if (!before) throw missing(name, wanted, UNFINISHED, before);
  if (await inspected.queue(name).notify(wanted, event as string, value)) return;
  const [job] = await store.reader.get(name, [wanted]);
  if (!job || !UNFINISHED.includes(job.state)) throw missing(name, wanted, UNFINISHED, job);
  const [saga] = await sagasOf(jobsIn(inspected), [job], true);
  const isClosed = saga?.steps?.some(
    (step) => step.name === event && (step.kind !== "wait" || step.state !== "waiting"),
  );
  const refusal = isClosed ? `can no longer wait for the event ${event}` : `has an event ${event} waiting already`;
  const reason = saga?.compensation ? "has begun its compensation" : refusal;
  throw new AyesError("invalid", `job ${wanted} of queue ${name} ${reason}. Nothing was written`, {
    next: "check the job's steps before you repeat the request",
  });
}

export async function cancel(inspected: Inspected, queue: unknown, id: unknown): Promise<void> {
  const [name, wanted] = [checkQueue(queue), checkJobId(id)];
  if (await inspected.queue(name).cancel(wanted)) return;
  throw missing(name, wanted, UNFINISHED, (await jobsIn(inspected).store.reader.get(name, [wanted]))[0]);
}

/** Removes a job, or else a schedule. The `job.transaction()` of a running job is refused from then on. */
export async function remove(
  inspected: Inspected,
  queue: unknown,
  id: unknown,
  state?: unknown,
  spell: Spelling = inQuery,
): Promise<"job" | "schedule"> {
  const { store, keys } = jobsIn(inspected);
  const [name, wanted, states] = [checkQueue(queue), checkJobId(id), statesOf(state)];
  const [job] = await store.reader.get(name, [wanted]);
  const isSelected = job !== undefined && states.includes(job.state);
  if (isSelected && (await jobsIn(inspected).sagas.operations.remove(name, wanted))) return "job";
  const schedules = state === undefined ? await readSchedules(keys, name) : [];
  const schedule = schedules.find((one) => scheduleStatusOf(one).id === wanted);
  if (!schedule) throw missing(name, wanted, states, isSelected ? undefined : job, spell);
  await removeSchedule(inspected, name, schedule.name);
  return "schedule";
}

export async function setSchedule(
  inspected: Inspected,
  queue: unknown,
  pattern: unknown,
  options: object,
): Promise<{ dueAt: number }> {
  const ended = await inspected.queue(checkQueue(queue)).schedule(pattern as string, options);
  if (ended.outcome !== "committed") throw AyesError.ofResult(ended);
  return { dueAt: ended.value.getTime() };
}

/** Resolves with the id that the schedule had in listings. */
export async function removeSchedule(
  inspected: Inspected,
  queue: unknown,
  name: string | undefined,
  spell: Spelling = inQuery,
): Promise<string> {
  const ended = await inspected.queue(checkQueue(queue)).unschedule({ name });
  if (ended.outcome !== "committed") throw AyesError.ofResult(ended);
  if (ended.value) return SCHEDULE_ID + (name ?? "");
  const which = name === undefined ? "without a name" : `with the name ${name}`;
  const choices = (await schedulesOf(inspected, queue)).map((other) =>
    other.name === undefined ? "no name" : spell("name", other.name),
  );
  const next =
    choices.length === 0
      ? "check the queue's name, because this queue has no schedules"
      : `select an existing schedule with ${anyOf(choices)}`;
  throw new AyesError("not-found", `queue ${queue} has no schedule ${which}. Nothing was removed`, { next });
}

function inQuery(parameter: string, value: string): string {
  return `${parameter}=${value}`;
}

function anyOf(choices: readonly string[]): string {
  return new Intl.ListFormat("en-GB", { type: "disjunction" }).format(choices);
}

/** `spell` is given for requests that accept a state, because they can select a finished job. */
function missing(
  queue: string,
  id: string,
  states: readonly JobState[],
  found: JobRecord | undefined,
  spell?: Spelling,
): AyesError {
  if (!found) {
    const next = "check the queue and the id. A done or cancelled job is deleted when its keepMs has passed";
    return new AyesError("not-found", `queue ${queue} has no job ${id}`, { next });
  }
  const detail = `queue ${queue} has no ${anyOf(states)} job ${id}, because its state is ${found.state}`;
  const next =
    spell && !UNFINISHED.includes(found.state)
      ? `nothing was changed. Repeat the request with ${spell("state", found.state)}`
      : "check the job's state before you repeat the request";
  return new AyesError("not-found", detail, { next });
}

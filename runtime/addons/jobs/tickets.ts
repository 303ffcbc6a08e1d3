/**
 * Jobs for workers in other languages, over HTTP. Such a worker sends no heartbeats: each job comes with a ticket and a lease of a fixed
 * length, and the ticket later reports how the job has ended. A job whose lease has expired goes to the next worker that asks.
 */

import { AyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import type { Value } from "../../api/operations.js";
import type { Undoing } from "../../api/sagas.js";
import type { ReturningStore } from "../../api/store.js";
import { SharedRuns } from "../../async/shared-runs.js";
import { Bell } from "../../async/wake-up.js";
import { encodePayload } from "../../encoding/payloads.js";
import { decodeValue } from "../../encoding/values.js";
import { compact } from "../../support/defined-properties.js";
import { checkInteger, checkMs } from "../../validation/numbers.js";
import { requireObject } from "../../validation/transactions.js";
import { claimJobs } from "./claim.js";
import type { Claim, ClaimedJob, ClaimRequest, Ending, JobStore } from "./job-store.js";
import { type Jobs, jobsIn } from "./jobs.js";
import { outcomeOf } from "./observability/attempt-meter.js";
import { attemptsFor, crashOf, DAY_MS, DEFAULT_POLICY, deadLetterOf, failureOf } from "./policy.js";
import { checkProgress, writeProgress } from "./progress.js";
import { QueueMap } from "./queue-map.js";
import { undoingOf } from "./sagas/inspection.js";
import { mayBeRefused } from "./sagas/sagas.js";
import { ScheduleTimer } from "./schedule-timer.js";
import { checkOnFailure, checkPolicy, checkQueue, refuseForUploads } from "./validation.js";

export type TicketedJob = {
  ticket: string;
  id: string;
  attempt: number;
  maxAttempts: number;
  data: Value;
  undoing?: Undoing;
};
type Completion = { result?: unknown; keepMs?: unknown };
type Request = ClaimRequest & { onFailure: string | undefined };
type Served = Pick<ReturningStore, "queue">;

const MAX_JOBS = 100;
export const MAX_WAIT_MS = 60_000;
/** No queue name and no lease has this character. */
const SEPARATOR = "~";

/** Claims jobs that are due, and waits for one if there is none. `gone` is aborted when the caller has left. */
export async function takeTickets(served: Served, asked: unknown, gone: AbortSignal): Promise<TicketedJob[]> {
  const record = requireObject(asked, "the body");
  const { globalConcurrency, rateLimit } = checkPolicy({
    globalConcurrency: record.globalConcurrency ?? undefined,
    rateLimit: record.rateLimit ?? undefined,
  });
  refuseForUploads(checkQueue(record.queue), "claimed by a worker");
  const request: Request = {
    queue: checkQueue(record.queue),
    limit: checkInteger(record.limit ?? 1, "limit", 1, MAX_JOBS),
    leaseMs: checkMs(record.deadlineMs ?? DEFAULT_POLICY.deadlineMs, "deadlineMs", 1, DAY_MS),
    isRenewed: false,
    allowsSuspects: true,
    onFailure: checkOnFailure(record.onFailure ?? undefined, record.queue),
    globalConcurrency,
    rateLimit,
  };
  const until = performance.now() + checkMs(record.waitMs ?? 0, "waitMs", 0, MAX_WAIT_MS);
  const jobs = jobsIn(served);
  const bell = new Bell();
  const ring = (): void => bell.ring();
  const listener = { ready: ring, leases: ring, schedules: ring, cancelled: ring };
  let unsubscribe: (() => void) | undefined;
  gone.addEventListener("abort", ring);
  try {
    for (;;) {
      const claim = await poll(jobs, { ...request, listener }, gone);
      const leftMs = until - performance.now();
      if (claim.jobs.length > 0 || gone.aborted || leftMs <= 0)
        return await Promise.all(claim.jobs.map((job) => ticketed(jobs, job, request)));
      unsubscribe ??= jobs.store.subscribe(request.queue, listener);
      await bell.wait(Math.ceil(Math.min(leftMs, claim.nextMs)));
    }
  } finally {
    unsubscribe?.();
  }
}

/** By queue and `onFailure`. The requests of a burst share these runs. */
const maintenance = new WeakMap<Jobs, QueueMap<SharedRuns<number>>>();

/** Does the work of a worker's other loops, because the queue may have no other worker. Resolves with when that is due again. */
function maintain(jobs: Jobs, { queue, onFailure }: Request): Promise<number> {
  const name = `${queue}${SEPARATOR}${onFailure ?? ""}`;
  const all = maintenance.getOrInsertComputed(jobs, () => new QueueMap<SharedRuns<number>>());
  return all.of(name, () => new SharedRuns(() => rescueAndFire(jobs, queue, onFailure))).run();
}

async function rescueAndFire({ store, sagas, keys, meter }: Jobs, queue: string, onFailure?: string): Promise<number> {
  const [expired, scheduleMs] = await Promise.all([
    store.leases.expired(queue, () => false),
    new ScheduleTimer(keys, queue).fire(),
  ]);
  const crashes = expired.jobs.map((job) => crashOf(job, { ...DEFAULT_POLICY, backoffMs: () => 0, onFailure }));
  if (crashes.length > 0) {
    const recorded = await sagas.finish(crashes);
    meter.of(queue).expiredLeases += recorded.filter(Boolean).length;
  }
  return Math.min(expired.nextMs, scheduleMs);
}

async function poll(served: Jobs, request: Request, gone: AbortSignal): Promise<Omit<Claim, "isWithheld">> {
  const { store, sagas, internal, meter } = served;
  const { queue } = request;
  const maintenanceMs = await maintain(served, request);
  if (gone.aborted) return { jobs: [], nextMs: 0 };
  let claim = await claimJobs({ store, internal }, request);
  // A backlog is being sorted by priority. A caller that does not wait would take an empty answer for an empty queue.
  while (claim.jobs.length === 0 && claim.isWithheld && claim.nextMs === 0 && !gone.aborted)
    claim = await claimJobs({ store, internal }, request);
  const [jobs, { nextMs }] = [await admitted(sagas, claim.jobs), claim];
  if (jobs.length < claim.jobs.length && jobs.length === 0) return poll(served, request, gone);
  if (jobs.length === 0) await sagas.teardowns.scan();
  for (const job of jobs) meter.of(queue).noteClaim(job);
  if (!gone.aborted) return { jobs, nextMs: Math.min(nextMs, maintenanceMs) };
  // Nobody would receive these tickets, and the jobs would wait for their leases to expire.
  if (jobs.length > 0) await sagas.finish(jobs.map((job) => releaseOf(job, 0)));
  return { jobs: [], nextMs: 0 };
}

/** Cancels the children whose parents have ended, delays the jobs whose transactions are still committing, and returns the other jobs. */
async function admitted(sagas: Jobs["sagas"], jobs: ClaimedJob[]): Promise<ClaimedJob[]> {
  const checked = jobs.filter(mayBeRefused).map((job) => sagas.refusalOf(job, DEFAULT_POLICY.keepMs));
  const refusals = (await Promise.all(checked)).filter((refusal) => refusal !== undefined);
  if (refusals.length > 0) await sagas.finish(refusals);
  return jobs.filter((job) => !refusals.some((refusal) => refusal.job === job));
}

export async function finishTicket(served: Served, ticket: string, completion: Completion = {}): Promise<void> {
  const { store } = jobsIn(served);
  const { keepMs } = checkPolicy({ keepMs: completion.keepMs ?? undefined });
  const result = completion.result === undefined ? undefined : encodePayload(completion.result, "the result");
  await end(jobsIn(served), { kind: "done", job: await leasedBy(store, ticket), keepMs, result });
}

/** Resolves with when the job is retried, or with undefined if it was dead-lettered. */
export async function failTicket(
  served: Served,
  ticket: string,
  error: string,
  mayRetry: boolean,
): Promise<number | undefined> {
  const { store } = jobsIn(served);
  const [queue, , , onFailure] = ticket.split(SEPARATOR);
  const policy = { ...DEFAULT_POLICY, onFailure: checkOnFailure(onFailure, queue) };
  const failure = (mayRetry ? failureOf : deadLetterOf)(await leasedBy(store, ticket), error, policy);
  await end(jobsIn(served), failure);
  return failure.retryMs === undefined ? undefined : Date.now() + failure.retryMs;
}

/** Hands a job back without using an attempt. Resolves with when it is due again. */
export async function postponeTicket(served: Served, ticket: string, retryAfterMs: unknown): Promise<number> {
  const { store } = jobsIn(served);
  const delayMs = checkMs(retryAfterMs, "retryAfterMs", 0, LIMITS.ttlMs);
  await end(jobsIn(served), releaseOf(await leasedBy(store, ticket), delayMs));
  return Date.now() + delayMs;
}

export async function reportProgress(served: Served, ticket: string, progress: unknown): Promise<void> {
  const { store, keys } = jobsIn(served);
  const value = checkProgress(progress);
  const job = await leasedBy(store, ticket);
  await writeProgress(keys, job, value, { ...DEFAULT_POLICY, deadlineMs: job.leaseMs });
}

function releaseOf(job: ClaimedJob, delayMs: number): Ending {
  return { kind: "released", job, keepMs: DEFAULT_POLICY.keepMs, delayMs };
}

async function end({ sagas, meter }: Jobs, ending: Ending): Promise<void> {
  const [wasHeld] = await sagas.finish([ending]);
  const { queue, startedAt } = ending.job;
  meter.of(queue).noteEnd(wasHeld ? outcomeOf(ending) : "discarded", Math.max(0, Date.now() - startedAt));
  if (!wasHeld) throw lost();
}

async function ticketed({ keys }: Jobs, job: ClaimedJob, { onFailure }: Request): Promise<TicketedJob> {
  const { queue, id, lease, attempt, data = "null" } = job;
  // A ticket stands in a path as it is, whatever the id is made of.
  const ticket = [queue, lease, Buffer.from(id).toString("base64url"), ...(onFailure ? [onFailure] : [])].join(
    SEPARATOR,
  );
  return {
    ticket,
    id,
    attempt,
    maxAttempts: attemptsFor(job, DEFAULT_POLICY),
    data: decodeValue(data),
    ...compact({ undoing: await undoingOf(keys, id) }),
  };
}

async function leasedBy(store: JobStore, ticket: string): Promise<ClaimedJob> {
  const [queue, lease = "", encoded = ""] = ticket.split(SEPARATOR);
  const id = Buffer.from(encoded, "base64url").toString();
  if (id === "") throw new AyesError("invalid", "the job ticket is not valid");
  const job = await store.leases.leased(checkQueue(queue), id, lease);
  if (!job) throw lost();
  return job;
}

function lost(): AyesError {
  return new AyesError(
    "not-found",
    "the job ticket is no longer valid, because the job has ended, was cancelled or removed, or its lease has expired",
    { next: "stop working on this job. Nothing was recorded" },
  );
}

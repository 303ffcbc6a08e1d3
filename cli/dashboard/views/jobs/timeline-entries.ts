/** Turns what is stored about a job into the entries of its timeline, in the order in which they happened. */

import { hasExpiredLease, STEP_KINDS, type Status, type Tone } from "../../../../runtime/addons/jobs/job-status.js";
import type { JobError } from "../../../../runtime/api/jobs.js";
import type { StepInfo } from "../../../../runtime/api/sagas.js";
import { CANCELLED_BY_HANDLER } from "../../../../runtime/support/job-reasons.js";
import { clockText, jobStatusOf } from "./labels.js";
import type { ShownJob } from "./requests.js";

export type Entry = {
  kind: "job" | "attempt" | "step" | "compensation";
  title: string;
  /** The name of a step, which the application has chosen. */
  name?: string;
  status?: Status;
  /** Undefined for what has not happened yet. */
  from?: number | undefined;
  /** Undefined for an instant. */
  to?: number | undefined;
  /** Whether it is still going on at `to`. */
  isOpen?: boolean;
  facts?: Readonly<Record<string, string | undefined>>;
  error?: string | undefined;
  /** A child, or the job of a compensation that has been sent. */
  link?: { queue: string; id: string } | undefined;
};

/** A job, the compensations of its steps that have been sent, and the server's time. */
export type History = { job: ShownJob; compensations: readonly ShownJob[]; now: number };

const STEP_TONES: Readonly<Record<StepInfo["state"], Tone>> = {
  started: "accent",
  waiting: "accent",
  done: "good",
  failed: "bad",
  "timed-out": "warn",
};

export function entriesOf(history: History): Entry[] {
  const { job, now } = history;
  const steps = job.steps ?? [];
  const past = [
    ...job.errors.map((error) => failedAttempt(error, job)),
    ...(isReleased(job) ? [releasedRun(job)] : latestAttempt(job, now)),
    ...steps.map((step) => stepEntry(step, history)),
  ];
  return [
    { kind: "job", title: "Sent", from: job.sentAt },
    ...past.sort((one, other) => (one.from ?? 0) - (other.from ?? 0)),
    ...ending(job, now),
    ...steps.toReversed().flatMap((step) => compensationEntry(step, history)),
  ];
}

function plain(label: string, tone: Tone, detail = ""): Status {
  return { label, tone, detail };
}

function failedAttempt({ attempt, startedAt, at, worker, error }: JobError, job: ShownJob): Entry {
  const times = startedAt === undefined ? { from: at } : { from: startedAt, to: at };
  const entry = { kind: "attempt", title: attemptTitle(attempt, startedAt ?? 0, job), ...times } as const;
  // The row of a child shows its error, and the notices say whether a retry is possible.
  const child = job.steps?.find((step) => step.child && step.error && error.startsWith(`AyesError: ${step.error}`));
  if (child)
    return { ...entry, status: plain("failed", "bad", `because of the child "${child.name}"`), facts: { worker } };
  if (!error.startsWith(CANCELLED_BY_HANDLER))
    return { ...entry, status: plain("failed", "bad"), facts: { worker }, error };
  const reason = error.slice(CANCELLED_BY_HANDLER.length);
  return { ...entry, status: plain("cancelled", "faint", "by its handler"), facts: { worker, reason } };
}

/** Includes an attempt that is suspended or postponed, which the job's own count leaves out. */
export function attemptsOf(job: ShownJob): number {
  return job.attempt + (isReleased(job) ? 1 : 0);
}

/** Whether the latest run ended without using an attempt, as it does for a sleep, a wait or `retryAfter`. */
function isReleased({ state, attempt, dueAt = 0, startedAt, errors }: ShownJob): boolean {
  const failure = errors.at(-1);
  if (startedAt === undefined || (failure && (failure.startedAt ?? failure.at) >= startedAt)) return false;
  // A job that was cancelled while it ran has counted that attempt. A released run has left a later due time, and a manual retry has not.
  const isUncounted = attempt === 0 || (attempt === failure?.attempt && dueAt >= startedAt);
  return state === "waiting" || (state === "cancelled" && isUncounted);
}

/** The end of such a run is not stored, so it is shown as an instant. */
function releasedRun(job: ShownJob): Entry {
  const { startedAt = 0, worker, steps = [] } = job;
  const isSuspended = steps.some(({ state, child, retryAt }) => state === "waiting" || child || retryAt);
  return {
    kind: "attempt",
    title: attemptTitle(attemptsOf(job), startedAt, job),
    status: plain(isSuspended ? "suspended" : "postponed", "faint"),
    from: startedAt,
    facts: { worker },
  };
}

/** A failed attempt is among the errors. So this is the attempt that is running, has succeeded, or was cut short by a cancellation. */
function latestAttempt(job: ShownJob, now: number): Entry[] {
  const { state, attempt, startedAt, finishedAt, worker, leaseExpiresAt } = job;
  if (startedAt === undefined || state === "waiting" || state === "failed") return [];
  const failure = job.errors.at(-1);
  if (state === "cancelled" && failure && (failure.startedAt ?? failure.at) >= startedAt) return [];
  const isExpired = hasExpiredLease(job, now);
  return [
    {
      kind: "attempt",
      title: attemptTitle(attempt, startedAt, job),
      status: state === "cancelled" ? plain(state, "faint") : jobStatusOf(job, now),
      from: startedAt,
      to: isExpired ? leaseExpiresAt : (finishedAt ?? now),
      isOpen: state === "running" && !isExpired,
      facts: { worker },
    },
  ];
}

/** A sleep or a wait does not end an attempt. Only the part of the attempt after the last suspension is stored. */
function attemptTitle(attempt: number, startedAt: number, { errors, steps = [] }: ShownJob): string {
  const failure = errors.findLast((error) => error.at <= startedAt && error.startedAt !== startedAt);
  const since = failure?.at ?? 0;
  const isRetried = failure !== undefined && failure.step === undefined && failure.attempt >= attempt;
  const suspensions = steps.filter(({ kind }) => kind !== "step" && kind !== "call");
  const isResumed = suspensions.some((step) => step.startedAt >= since && step.startedAt < startedAt);
  return `Attempt ${attempt}${isRetried ? " after a manual retry" : ""}${isResumed ? ", resumed" : ""}`;
}

function stepEntry(step: StepInfo, { job, now }: History): Entry {
  const { kind, name, startedAt, finishedAt, key, result, error, failures, child } = step;
  return {
    kind: "step",
    title: STEP_KINDS[kind].replace(/^./, (first) => first.toUpperCase()),
    name,
    status: job.finishedAt === undefined ? stepStatus(step) : lastStepStatus(step, job),
    from: startedAt,
    to: finishedAt ?? job.finishedAt ?? now,
    isOpen: isUnfinished(step) && job.finishedAt === undefined,
    facts: {
      queue: child?.queue,
      result: result === undefined ? undefined : JSON.stringify(result),
      "failed attempts": failures?.toString(),
      "idempotency key": key,
    },
    error,
    link: child,
  };
}

function isUnfinished({ state }: StepInfo): boolean {
  return state === "started" || state === "waiting";
}

function stepStatus(step: StepInfo): Status {
  const { state, until, retryAt, pivot } = step;
  if (retryAt !== undefined) return plain("retrying", "warn", `at ${clockText(retryAt)}`);
  const detail = isUnfinished(step) && until !== undefined ? `until ${clockText(until)}` : "";
  return plain(state.replace("-", " "), STEP_TONES[state], pivot ? "as the point of no return" : detail);
}

/** For a job that has ended. */
function lastStepStatus({ retryAt: _, ...step }: StepInfo, job: ShownJob): Status {
  if (!isUnfinished(step)) return stepStatus(step);
  if (job.state === "done" && step.kind !== "call") return plain("no longer awaited", "faint");
  return plain("interrupted", "faint", step.kind === "call" ? "and may have acted" : "");
}

function ending(job: ShownJob, now: number): Entry[] {
  const { state, attempt, finishedAt, waitingFor } = job;
  if (state === "running" || (state === "waiting" && waitingFor !== undefined)) return [];
  if (state === "waiting") return [{ kind: "attempt", title: `Attempt ${attempt + 1}`, status: jobStatusOf(job, now) }];
  const titles = { done: "Done", failed: "Dead-lettered", cancelled: "Cancelled" };
  return [{ kind: "job", title: titles[state], from: finishedAt }];
}

function compensationEntry({ name, undo }: StepInfo, { job, compensations, now }: History): Entry[] {
  if (undo === undefined) return [];
  const { queue, id, state } = undo;
  const entry = { kind: "compensation", title: "Undo", name, facts: { queue } } as const;
  if (state === "dropped") return [{ ...entry, status: plain("not needed", "faint") }];
  if (state === "held") {
    const detail = job.compensation ? "until the compensations above are done" : "unless the job fails or is cancelled";
    return [{ ...entry, status: plain("held", "faint", detail) }];
  }
  const sent = compensations.find((other) => other.queue === queue && other.id === id);
  if (!sent) return [{ ...entry, status: plain(state, state === "done" ? "good" : "faint"), link: undo }];
  return [
    {
      ...entry,
      status: jobStatusOf(sent, now),
      from: sent.sentAt,
      to: sent.finishedAt ?? now,
      isOpen: sent.finishedAt === undefined,
      facts: { queue, worker: sent.worker },
      error: sent.state === "done" ? undefined : sent.error,
      link: undo,
    },
  ];
}

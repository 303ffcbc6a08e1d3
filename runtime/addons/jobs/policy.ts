/** The defaults of workers, and the decision whether a failed job is retried or dead-lettered. */

import type { JobAttempt, RateLimit } from "../../api/jobs.js";
import { LIMITS } from "../../api/limits.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { handled } from "../../async/handled-promises.js";
import { warn } from "../../diagnostics/warnings.js";
import { redactUrls } from "../../support/redaction.js";
import { unicodeEscape } from "../../support/text.js";
import { messageOf, propertyOf, truncate } from "../../support/thrown-values.js";
import { checkInteger, checkMs } from "../../validation/numbers.js";
import type { ClaimedJob, Ending } from "./job-store.js";
import { REFUSED_RESULT } from "./outcomes.js";

/** What an attempt of a worker has failed with, and its job as the application sees it. */
export type Cause = { thrown: unknown; job: JobAttempt<unknown> };

/** `attempt` is the attempt that has failed, and counts from 1. Only a policy without a function of the application can do without `cause`. */
export type RetryPolicy = { maxAttempts: number; backoffMs(attempt: number, cause?: Cause): number };

export const DAY_MS: number = 24 * 60 * 60 * 1000;

export type Policy = RetryPolicy & {
  concurrency: number;
  deadlineMs: number;
  leaseMs: number;
  keepMs: number;
  keepFailedMs?: number | undefined;
  /** Whether `backoffMs` calls a function of the application. */
  hasOwnBackoff?: boolean;
  globalConcurrency?: number | undefined;
  rateLimit?: RateLimit | undefined;
  onFailure?: string | undefined;
};

export const DEFAULT_POLICY: Policy = {
  concurrency: 10,
  deadlineMs: 10 * 60_000,
  leaseMs: 8000,
  keepMs: DAY_MS,
  maxAttempts: 20,
  backoffMs: defaultBackoffMs,
};

/** The deadlines of `job.call()` and `queue.result()`. */
export const DEFAULT_CALL_MS = 30_000;
export const DEFAULT_RESULT_MS = 30_000;

/** A parent waits this much longer than the lease of its child, because a living worker may be renewing it late after an outage. */
export const EXPIRY_GRACE_MS = 5000;

const BACKOFF: Backoff = { firstMs: 1000, maxMs: 60 * 60 * 1000 };

const ERROR_CHARACTERS = 2000;
const UNSTORABLE = "the database refused to store the text of the error; the worker has written it to stderr";
export const LEASE_EXPIRED: string =
  "the lease on the job expired: the worker crashed, stopped responding or did not finish in time";

export type Failure = Ending & { kind: "failed"; cause?: Cause | undefined };
type Keeping = RetryPolicy & Pick<Policy, "keepMs" | "onFailure">;

/** The job's own limit overrides that of the worker. */
export function attemptsFor(job: ClaimedJob, policy: RetryPolicy): number {
  return job.maxAttempts ?? policy.maxAttempts;
}

export function failureOf(job: ClaimedJob, error: string, policy: Keeping, cause?: Cause): Failure {
  const retryMs = job.attempt >= attemptsFor(job, policy) ? undefined : policy.backoffMs(job.attempt, cause);
  return { ...deadLetterOf(job, error, policy, cause), retryMs };
}

/** A failure without a retry, however many attempts are left. */
export function deadLetterOf(job: ClaimedJob, error: string, { keepMs, onFailure }: Keeping, cause?: Cause): Failure {
  const message = cause && onFailure && truncate(ownMessageOf(cause.thrown), ERROR_CHARACTERS);
  const stored = truncate(error, ERROR_CHARACTERS);
  return { kind: "failed", job, keepMs, error: stored, message, retryMs: undefined, onFailure, cause };
}

function ownMessageOf(thrown: unknown): string {
  const message = propertyOf(thrown, "message");
  return typeof message === "string" && message !== "" ? redactUrls(message) : messageOf(thrown);
}

/**
 * The failure of a job whose lease has expired. Any job of a dead process may have killed it, so a process runs only one suspect at a
 * time. That is slow, and most crashes have other causes, so a job is a suspect only after its second crash or for its last attempt.
 */
export function crashOf(job: ClaimedJob, policy: Keeping, cause?: Cause): Failure {
  const isSuspect = job.crashes > 0 || job.attempt + 1 >= attemptsFor(job, policy);
  return { ...failureOf(job, LEASE_EXPIRED, policy, cause), crash: { isSuspect } };
}

/** A jitter of 10% keeps jobs that failed together from being retried together. */
function defaultBackoffMs(attempt: number): number {
  return Math.round(backoffMs(BACKOFF, attempt) * (0.9 + Math.random() / 5));
}

/** Checks a worker's backoff option, which is a number or a function. */
export function checkBackoff(backoff: unknown, name: string): RetryPolicy["backoffMs"] {
  if (typeof backoff !== "function") {
    const ms = checkMs(backoff, name, 0, LIMITS.ttlMs);
    return () => ms;
  }
  return (attempt, cause) => {
    try {
      const ms: unknown = backoff(attempt, cause?.thrown, cause?.job);
      // The rejection of an async function would otherwise end the process.
      if (ms instanceof Promise) {
        handled(ms);
        throw new Error("it returned a promise instead of a number");
      }
      return checkInteger(Math.round(ms as number), name, 0, LIMITS.ttlMs);
    } catch (error) {
      // A function that throws, or returns no valid delay, must not keep a job from its next attempt.
      const subject = cause ? `job ${cause.job.id}` : "a job";
      warn(
        "AYES_JOB",
        `the function ${name} gave no delay for ${subject}, so the default backoff applies: ${messageOf(error)}`,
      );
      return defaultBackoffMs(attempt);
    }
  };
}

/** An engine can refuse a text alone: its character set may lack a character, or a size may be limited. Each variant stores less. */
export function variantsOf(ending: Ending): Ending[] {
  const variants: Ending[] = [ending];
  if (ending.kind === "done" && ending.result !== undefined) variants.push({ ...ending, result: REFUSED_RESULT });
  if (ending.kind === "failed") {
    const escaped = truncate(ending.error.replace(/[^\t\n -~]/g, unicodeEscape), ERROR_CHARACTERS);
    if (escaped !== ending.error) variants.push({ ...ending, error: escaped, message: undefined });
    variants.push({ ...ending, error: UNSTORABLE, message: undefined });
  }
  const last = variants.at(-1) ?? ending;
  return last.keepMs === 0 ? variants : [...variants, { ...last, keepMs: 0 }];
}

/** Decides whether a failed job is retried or dead-lettered, and how long its backoff is. */

import { LIMITS } from "../api/limits.js";
import { type Backoff, backoffMs } from "../async/backoff.js";
import { handled } from "../async/handled-promises.js";
import { checkInteger } from "../validation/numbers.js";

/** `attempt` is the attempt that has failed, and counts from 1. */
export type RetryPolicy = { maxAttempts: number; backoffMs(attempt: number): number };

export const DEFAULT_RETRY_POLICY: RetryPolicy = { maxAttempts: 20, backoffMs: defaultBackoffMs };

const BACKOFF: Backoff = { firstMs: 1000, maxMs: 60 * 60 * 1000 };

/** When a job that failed at `failedAt` is due again. Undefined if it is dead-lettered. */
export function retryAt(policy: RetryPolicy, attempt: number, failedAt: number): number | undefined {
  return attempt >= policy.maxAttempts ? undefined : failedAt + policy.backoffMs(attempt);
}

/** A jitter of 10% keeps jobs that failed together from being retried together. */
function defaultBackoffMs(attempt: number): number {
  return Math.round(backoffMs(BACKOFF, attempt) * (0.9 + Math.random() / 5));
}

/** Checks a worker's backoff option, which is a number or a function. */
export function checkBackoff(backoff: unknown, name: string): RetryPolicy["backoffMs"] {
  if (typeof backoff !== "function") {
    const ms = checkInteger(backoff, name, 0, LIMITS.ttlMs);
    return () => ms;
  }
  return (attempt) => {
    try {
      const ms: unknown = backoff(attempt);
      // The rejection of an async function would otherwise end the process.
      if (ms instanceof Promise) handled(ms);
      return checkInteger(Math.round(ms as number), name, 0, LIMITS.ttlMs);
    } catch {
      // A function that throws, or returns no valid delay, must not keep a job from its next attempt.
      return defaultBackoffMs(attempt);
    }
  };
}

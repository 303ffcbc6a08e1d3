/** Ends the waiting of a caller whose `AbortSignal` is aborted. What was sent goes on, so a commit may still take effect. */

import { AyesError } from "../api/errors.js";
import type { Result } from "../api/operations.js";
import { describe } from "../support/json-shape.js";
import { handled } from "./handled-promises.js";

export const CANCELLED = { code: "cancelled" } as const;

export function checkSignal(signal: unknown): AbortSignal {
  const { aborted, addEventListener } = Object(signal) as Partial<AbortSignal>;
  if (typeof aborted === "boolean" && typeof addEventListener === "function") return signal as AbortSignal;
  throw new AyesError("invalid", `signal must be an AbortSignal, not ${describe(signal)}`);
}

/** What `work` resolves with, or what `instead` gives or throws as soon as the signal is aborted. */
export function unlessAborted<T>(
  signal: AbortSignal | undefined,
  work: Promise<T>,
  instead: () => T | Promise<T>,
): Promise<T> {
  if (!signal) return work;
  return new Promise((resolve, reject) => {
    const stop = () => {
      try {
        resolve(instead());
      } catch (error) {
        reject(error);
      }
    };
    const forget = () => signal.removeEventListener("abort", stop);
    signal.addEventListener("abort", stop, { once: true });
    handled(work).then(resolve, reject).finally(forget);
    if (signal.aborted) stop();
  });
}

/**
 * Runs `work` with a signal that is aborted after `ms`, or together with `outer`. Unlike `AbortSignal.timeout`, it never fires after
 * `work` has ended, when it would close the connection that `work` has opened.
 */
export async function abortedAfter<T>(
  ms: number,
  outer: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const inner = new AbortController();
  const abort = (): void => inner.abort();
  const timer = setTimeout(abort, ms).unref();
  outer.addEventListener("abort", abort);
  if (outer.aborted) abort();
  try {
    return await work(inner.signal);
  } finally {
    clearTimeout(timer);
    outer.removeEventListener("abort", abort);
  }
}

/** The transaction that a program asks for: `id` is one of its own, under which it may have been sent before. */
type Asked = { id?: string | undefined; signal?: AbortSignal | undefined; onCancel?: (unknown: Result) => void };

/**
 * Commits, and answers `unknown` when the signal is aborted meanwhile. `txn` gives the id that it has by then, and `commit` must not take
 * another id afterwards. If there is an `onCancel`, it gets that answer instead, and the wait goes on.
 */
export async function commitUnlessAborted(
  { id, signal, onCancel }: Asked,
  txn: () => string,
  commit: () => Promise<Result>,
) {
  if (!signal) return commit();
  const end = (outcome: "aborted" | "unknown") => (): Result => ({ outcome, txn: txn(), why: CANCELLED });
  if (signal.aborted) return end(id === undefined ? "aborted" : "unknown")();
  const committing = commit();
  if (!onCancel) return unlessAborted(signal, committing, end("unknown"));
  return unlessAborted(signal, committing, () => {
    onCancel(end("unknown")());
    return committing;
  });
}

/** Runs a read with its options except `signal`, which stays in this process. Rejects with `cancelled` when the signal is aborted. */
export function readUnlessAborted<Options extends { signal?: unknown }, T>(
  options: Options | undefined,
  read: (options: Options | undefined) => Promise<T>,
): Promise<T> {
  if (options?.signal === undefined) return read(options);
  const { signal: given, ...rest } = options;
  const signal = checkSignal(given);
  const reading = signal.aborted ? new Promise<T>(() => undefined) : read(rest as Options);
  return unlessAborted(signal, reading, () => {
    throw Object.assign(new AyesError("cancelled"), { cause: signal.reason });
  });
}

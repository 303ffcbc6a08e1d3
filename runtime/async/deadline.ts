/** Limits how long a caller waits. The work itself continues. */

export const TIMED_OUT = Symbol("timed out");

/**
 * Resolves like `work`, or with `TIMED_OUT` after `ms`. A response that arrived while the event loop was blocked still counts.
 * With `ref: false`, the wait does not keep the process alive.
 */
export function within<T>(ms: number, work: Promise<T>, options?: { ref: boolean }): Promise<T | typeof TIMED_OUT> {
  // A race of promises takes four times as long, and each commit waits for several things.
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => setImmediate(resolve, TIMED_OUT), Math.max(0, ms));
    if (options?.ref === false) timer.unref();
    const end = (settle: () => void) => {
      clearTimeout(timer);
      settle();
    };
    work.then(
      (value) => end(() => resolve(value)),
      (error: unknown) => end(() => reject(error)),
    );
  });
}

/** Like `within`, but rejects with the error that `timedOut` returns. */
export async function withinOrThrow<T>(ms: number, work: Promise<T>, timedOut: () => Error): Promise<T> {
  const value = await within(ms, work);
  if (value === TIMED_OUT) throw timedOut();
  return value;
}

/** A point in time on the monotonic clock, which several waits share. */
export class Deadline {
  readonly #at: number;

  constructor(withinMs: number) {
    this.#at = performance.now() + withinMs;
  }

  /** The time that remains. It is negative after the deadline. */
  get leftMs(): number {
    return this.#at - performance.now();
  }

  /** The time that remains, as a valid `deadlineMs` of a request: a whole number, and at least 1. */
  get deadlineMs(): number {
    return Math.max(1, Math.floor(this.leftMs));
  }
}

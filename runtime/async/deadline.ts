/** Limits how long a caller waits. The work itself continues. */

export const TIMED_OUT = Symbol("timed out");

/**
 * The callers that wait for a promise on which an earlier wait has timed out. A reaction cannot be removed from a promise, so a promise
 * that hangs for days would otherwise keep every wait in memory.
 */
const overdue = new WeakMap<Promise<unknown>, Set<() => void>>();

/**
 * Resolves like `work`, or with `TIMED_OUT` after `ms`. A response that arrived while the event loop was blocked still counts.
 * With `ref: false`, the wait does not keep the process alive.
 */
export function within<T>(ms: number, work: Promise<T>, options?: { ref: boolean }): Promise<T | typeof TIMED_OUT> {
  // A race of promises takes four times as long, and each commit waits for several things.
  return new Promise((resolve, reject) => {
    const timer = setTimeout(
      () => {
        if (!overdue.has(work)) overdue.set(work, new Set());
        setImmediate(() => {
          overdue.get(work)?.delete(listen);
          resolve(TIMED_OUT);
        });
      },
      Math.max(0, ms),
    );
    if (options?.ref === false) timer.unref();
    const end = (settle: () => void) => {
      clearTimeout(timer);
      settle();
      const waiting = overdue.get(work);
      if (!waiting) return;
      overdue.delete(work);
      for (const other of waiting) other();
    };
    const listen = (): void =>
      void work.then(
        (value) => end(() => resolve(value)),
        (error: unknown) => end(() => reject(error)),
      );
    if (!overdue.get(work)?.add(listen)) listen();
  });
}

/** Like `within`, but rejects with the error that `timedOut` returns. */
export async function withinOrThrow<T>(ms: number, work: Promise<T>, timedOut: () => Error): Promise<T> {
  const value = await within(ms, work);
  if (value === TIMED_OUT) throw timedOut();
  return value;
}

/** Work that has waited begins only with a tenth of its time left, or with this much if that is less. */
const RESERVE_MS = 500;

/**
 * The end of a deadline that must not be spent waiting. Work that began later would probably time out. Under overload that would
 * be true of all work, because a full queue serves each request at its last moment. `serviceMs` is how long the work takes.
 */
export function reserveMs(withinMs: number, serviceMs = 0): number {
  return Math.min(withinMs / 2, Math.max(2 * serviceMs, Math.min(withinMs / 10, RESERVE_MS)));
}

/** How long the work behind one queue takes at present. A single slow request, such as one that has met a stall, does not count. */
export class ServiceTime {
  #latestMs = 0;
  #previousMs = 0;

  get ms(): number {
    return Math.min(this.#latestMs, this.#previousMs);
  }

  note(tookMs: number): void {
    this.#previousMs = this.#latestMs;
    this.#latestMs = tookMs;
  }
}

/** A point in time on a monotonic clock, which several waits share. */
export class Deadline {
  readonly #clock: { now(): number };
  readonly endsAt: number;
  readonly withinMs: number;

  /** `leftMs` is less than `withinMs` for a deadline that has begun earlier, or on another clock. */
  constructor(withinMs: number, clock: { now(): number } = performance, leftMs: number = withinMs) {
    this.#clock = clock;
    this.endsAt = clock.now() + leftMs;
    this.withinMs = withinMs;
  }

  /** The time that remains. It is negative after the deadline. */
  get leftMs(): number {
    return this.endsAt - this.#clock.now();
  }

  /** The time that remains, as a valid `deadlineMs` of a request: a whole number, and at least 1. */
  get deadlineMs(): number {
    return Math.max(1, Math.round(this.leftMs));
  }

  /** How much longer the work may wait in a queue or for a retry. Once this is no longer positive, waiting work is refused. */
  patienceMs(serviceMs = 0): number {
    return this.leftMs - reserveMs(this.withinMs, serviceMs);
  }
}

/** Limits how long a caller waits. The work itself continues. */

export const TIMED_OUT = Symbol("timed out");

/** Resolves like `work`, or with `TIMED_OUT` after `ms`. A response that arrived while the event loop was blocked still counts. */
export function within<T>(ms: number, work: Promise<T>): Promise<T | typeof TIMED_OUT> {
  // A race of promises takes four times as long, and each commit waits for several things.
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => setImmediate(resolve, TIMED_OUT), ms);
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

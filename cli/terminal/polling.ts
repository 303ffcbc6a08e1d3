/** Waits until a condition is true, within a time limit. */

import { setTimeout as sleep } from "node:timers/promises";

/** Far more than anything takes, also on a machine that does many other things. */
export const PATIENCE_MS = 60_000;

/** Pauses grow, since a slow condition needs the processor itself. */
const PAUSE_MS = { first: 5, longest: 50 };

/** Checks until `isDone` accepts the result or the time is over. Returns the last result in both cases. */
export async function poll<T>(
  check: () => T | Promise<T>,
  isDone: (result: T) => boolean,
  withinMs = PATIENCE_MS,
): Promise<T> {
  const began = performance.now();
  for (;;) {
    const result = await check();
    const waitedMs = performance.now() - began;
    if (isDone(result) || waitedMs > withinMs) return result;
    await sleep(Math.min(PAUSE_MS.first + waitedMs / 10, PAUSE_MS.longest));
  }
}

/** Asks again until the answer is true. Throws with `what` when that takes too long. */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  withinMs = PATIENCE_MS,
): Promise<void> {
  if (!(await poll(condition, Boolean, withinMs)))
    throw new Error(`timed out after ${withinMs} ms waiting until ${what}`);
}

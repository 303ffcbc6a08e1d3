/** Waits until a condition is true, within a time limit. */

import { poll as pollWithin } from "../../runtime/async/polling.js";

/** Far more than anything takes, also on a machine that does many other things. */
export const PATIENCE_MS = 60_000;

/** Checks until `isDone` accepts the result or the time is over. Returns the last result in both cases. */
export function poll<T>(
  check: () => T | Promise<T>,
  isDone: (result: T) => boolean,
  withinMs = PATIENCE_MS,
): Promise<T> {
  return pollWithin(check, isDone, withinMs);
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

/** Waits until a condition is true, within a time limit. */

import { inspect } from "node:util";
import { poll as pollWithin } from "../../runtime/async/polling.js";

/** Far more than anything takes, also on a machine that does many other things. */
export const PATIENCE_MS = 60_000;

/** Checks until `isDone` accepts the result, and returns that result. Throws with the last result when the time is over. */
export async function poll<T>(
  check: () => T | Promise<T>,
  isDone: (result: T) => boolean,
  withinMs = PATIENCE_MS,
): Promise<T> {
  const last = await pollWithin(check, isDone, withinMs);
  if (isDone(last)) return last;
  throw new Error(`timed out after ${withinMs} ms of polling. The last result was ${inspect(last, { depth: 4 })}`);
}

/** Asks again until the answer is true. Throws with `what` when that takes too long. */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  withinMs = PATIENCE_MS,
): Promise<void> {
  if (!(await pollWithin(condition, Boolean, withinMs)))
    throw new Error(`timed out after ${withinMs} ms waiting until ${what}`);
}

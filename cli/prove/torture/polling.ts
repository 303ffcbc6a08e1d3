/** Waits until a condition is true, within a time limit. */

import { setTimeout as sleep } from "node:timers/promises";

/** Far more than anything takes, also on a machine that does many other things. */
export const PATIENCE_MS = 60_000;

/** Pauses grow, since a slow condition needs the processor itself. */
const PAUSE_MS = { first: 5, longest: 50 };

/** Asks again until the answer is true. Throws with `what` when that takes too long. */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  withinMs = PATIENCE_MS,
): Promise<void> {
  const began = performance.now();
  while (!(await condition())) {
    const waitedMs = performance.now() - began;
    if (waitedMs > withinMs) throw new Error(`timed out after ${withinMs} ms waiting until ${what}`);
    await sleep(Math.min(PAUSE_MS.first + waitedMs / 10, PAUSE_MS.longest));
  }
}

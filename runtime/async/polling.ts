/** Repeats a check until its result is the expected one, within a time limit. */

import { setTimeout as sleep } from "node:timers/promises";
import { Deadline } from "./deadline.js";

/** The pauses grow, because whatever the caller waits for needs the processor too. */
const PAUSE_MS = { first: 5, longest: 50 };

/** Checks until `isDone` accepts the result or the time is over. Returns the last result in both cases. */
export async function poll<T>(
  check: () => T | Promise<T>,
  isDone: (result: T) => boolean,
  withinMs: number,
): Promise<T> {
  const began = performance.now();
  const deadline = new Deadline(withinMs);
  for (;;) {
    const result = await check();
    if (isDone(result) || deadline.leftMs < 0) return result;
    await sleep(Math.min(PAUSE_MS.first + (performance.now() - began) / 10, PAUSE_MS.longest));
  }
}

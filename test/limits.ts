/** Limits for the waits that `until` and `poll` do not fit. */

import { monitorEventLoopDelay } from "node:perf_hooks";
import { PATIENCE_MS } from "../cli/terminal/polling.js";
import * as polling from "../runtime/async/polling.js";

/** Like `poll`, but returns the last result at its limit. It is only for an event that a correct product need not produce. */
export const pauseFor = polling.poll;

/** The body of such a loop does real work, so the loop gets as much time as a call of the fixture. */
const LOOP_LIMIT_MS = 2 * PATIENCE_MS;
/** The shortest timer that such a result depends on is 250 ms, and several short stalls can add up to that. */
const STALL_MS = 100;
const MAX_RUNS = 5;

/**
 * Limits a loop that must keep its own pace, as in `while (!isDone() && inTime())`. The returned function returns true, and throws
 * once the time is over.
 */
export function timeLimit(what: string): () => true {
  const endAt = performance.now() + LOOP_LIMIT_MS;
  return () => {
    if (performance.now() > endAt) throw new Error(`timed out after ${LOOP_LIMIT_MS} ms waiting until ${what}`);
    return true;
  };
}

/**
 * For a call that must reach some step before its deadline, and must then time out. `attempt` returns undefined if the deadline came
 * before that step, and is then repeated with twice the time. It must learn that from the step, and not from the result under test.
 */
export async function withGrowingDeadline<T>(
  firstMs: number,
  attempt: (deadlineMs: number) => Promise<T | undefined>,
): Promise<T> {
  for (let deadlineMs = firstMs; deadlineMs <= PATIENCE_MS; deadlineMs *= 2) {
    const result = await attempt(deadlineMs);
    if (result !== undefined) return result;
  }
  throw new Error(`the call did not reach its step with any deadline up to ${PATIENCE_MS} ms`);
}

/**
 * For a result that depends on a timer of the product which a test cannot set. Repeats `run` only if its result is not good and this
 * thread has stalled meanwhile. Returns the last result, which the test must still assert.
 */
export async function repeatedAfterStalls<T>(run: () => Promise<T>, isGood: (result: T) => boolean): Promise<T> {
  for (let runs = 1; ; runs += 1) {
    const delays = monitorEventLoopDelay();
    delays.enable();
    const result = await run().finally(() => delays.disable());
    if (isGood(result) || delays.max / 1e6 < STALL_MS || runs === MAX_RUNS) return result;
  }
}

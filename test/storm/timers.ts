/** Runs the periodic work of this thread on demand, so that a test need not wait for hours. */

import { setTimeout as sleep } from "node:timers/promises";
import { Rounds } from "../../runtime/async/background-loop.js";
import type { Test } from "../tap.js";
import type { Work } from "./heaps.js";

/** The returned work runs each interval and each background loop that has started between this call and its first repetition. */
export function periodicWork(t: Test): Work {
  const due = new Map<unknown, () => void>();
  const { setInterval, clearInterval } = globalThis;
  const { wake } = Rounds.prototype;
  let isRecording = true;
  Object.assign(globalThis, {
    setInterval(callback: () => void, ms: number): NodeJS.Timeout {
      const timer = setInterval(callback, ms);
      if (isRecording) due.set(timer, callback);
      return timer;
    },
    clearInterval(timer: NodeJS.Timeout): void {
      due.delete(timer);
      clearInterval(timer);
    },
  });
  Rounds.prototype.wake = function (afterMs: number): void {
    if (isRecording) due.set(this, () => wake.call(this, 0));
    wake.call(this, afterMs);
  };
  t.teardown(() => {
    Object.assign(globalThis, { setInterval, clearInterval });
    Rounds.prototype.wake = wake;
  });
  let previous: Promise<void> = Promise.resolve();
  return () => {
    isRecording = false;
    // A loop merges the wake-ups that come together.
    previous = previous.then(() => {
      for (const run of due.values()) run();
      return sleep(2);
    });
    return previous;
  };
}

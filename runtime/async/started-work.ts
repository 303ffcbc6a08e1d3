/** Finds out whether the code that awaits a promise goes on to other asynchronous work. */

import v8 from "node:v8";
import { tryOr } from "../support/thrown-values.js";

/**
 * Calls `settle`, and reports after all microtasks whether they have created a promise that is still pending. A promise that only
 * continues another one does not count. Call this at the start of a macrotask, so that no unrelated microtask is queued.
 */
export function observeStartedWork(settle: () => void, report: (hasStartedWork: boolean) => void): void {
  const pending = new Set<Promise<unknown>>();
  // A runtime without these hooks reports no work.
  const stop = tryOr(undefined, () =>
    v8.promiseHooks.createHook({
      init: (promise, parent: unknown) => void (parent ?? pending.add(promise)),
      settled: (promise) => void pending.delete(promise),
    }),
  );
  settle();
  // A tick that a microtask has queued runs when no microtask is left.
  queueMicrotask(() =>
    process.nextTick(() => {
      stop?.();
      report(pending.size > 0);
    }),
  );
}

/**
 * Finds out whether the steps after a failure were a fallback. Their timing cannot tell: a step that follows another step's success may
 * continue that step's branch, or replace the failed step after `Promise.allSettled`. So the handler runs once more on the stored outcomes,
 * without the failure. A step that it still reaches does not depend on the failure. No function of a step runs, and nothing is written.
 */

import { TIMED_OUT, within } from "../../../../async/deadline.js";
import { deferred } from "../../../../async/deferred.js";
import { handled } from "../../../../async/handled-promises.js";
import { takeResponsibilityFor } from "../../../../async/reported-errors.js";
import type { StepRow } from "../layout.js";
import type { Outcome, StepHost } from "./host.js";
import { SettlementOrder } from "./settlement-order.js";

/** The handler gets this much longer than it has needed with its real steps. */
const ALLOWANCE_MS = 1000;

/** `outcome` is missing for a step that must stay pending. */
export type Scripted = { row: StepRow; outcome: Outcome | undefined };

/** Resolves with whether the handler has reached all of these steps. It then gets `thrown`, so that its `finally` blocks run. */
export async function reachesAll(host: StepHost, steps: readonly Scripted[], thrown: unknown): Promise<boolean> {
  const unreached = new Map<unknown, Scripted>(steps.map((step) => [step.row.name, step]));
  const [complete, over] = [deferred(), deferred<never>()];
  const order = new SettlementOrder();
  order.load(steps.flatMap(({ row, outcome }) => (outcome ? row : [])));
  const perform = (name: unknown): Promise<unknown> => {
    const { row, outcome } = unreached.get(name) ?? {};
    const { promise, resolve, reject } = deferred<unknown>();
    handled(promise);
    over.promise.catch(reject);
    if (unreached.delete(name) && unreached.size === 0) complete.resolve();
    if (!row || !outcome) return promise;
    order.reach(row.name);
    order.settle(row, () => ("error" in outcome ? reject(outcome.error) : resolve(outcome.value)));
    return promise;
  };
  const tookMs = host.now() - host.job.startedAt;
  const patienceMs = Math.min(tookMs + ALLOWANCE_MS, (host.deadlineMs - tookMs) / 3);
  const ended = host.dryRun(perform).catch(() => undefined);
  const verdict = Promise.race([complete.promise, ended]);
  // The event loop may have been blocked while outcomes were still to be delivered.
  while ((await within(patienceMs, verdict)) === TIMED_OUT) if (!order.isMoving) break;
  const isComplete = unreached.size === 0;
  unreached.clear();
  takeResponsibilityFor(thrown);
  handled(over.promise);
  over.reject(thrown);
  await within(patienceMs, ended);
  return isComplete;
}

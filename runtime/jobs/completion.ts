/** Ends a job that was taken: it is done, or tried again, or kept as failed. */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError, asAyesError } from "../api/errors.js";
import type { Store, StoreFunction } from "../api/store.js";
import { type Backoff, backoffMs } from "../async/backoff.js";
import { isRefusal, type LoopHealth } from "../diagnostics/outages.js";
import { unicodeEscape } from "../support/text.js";
import { truncate } from "../support/thrown-values.js";
import { type RetryPolicy, retryAt } from "./retry-policy.js";
import { leave, letGo, putBack, type Taken } from "./transitions.js";

const WRITE_BACKOFF: Backoff = { firstMs: 50, maxMs: 5000 };
const PATIENCE_MS = 30_000;
const REASON_CHARACTERS = 2000;
const UNSTORABLE = "the database refused to store the text of the error; the worker has written it to stderr";

/** `health` is told of each failed write. `patienceMs` is how long the write is retried. */
export type Retrying = { health?: LoopHealth; patienceMs?: number };

/** Removes a job that is done. Resolves with `lost` when another worker has it. Rejects when the write keeps failing. */
export function finish(store: Pick<Store, "transaction">, taken: Taken, how?: Retrying): Promise<"done" | "lost"> {
  const work: StoreFunction<"done" | "lost"> = async (t) => {
    if (!(await letGo(t, taken))) return "lost";
    await leave(t, taken.queue, taken.id, taken.row);
    return "done";
  };
  return settle(() => commit(store, work), how);
}

/**
 * Has a job tried again, if it may be. Resolves with when that is; with `lost` when another worker has it. Rejects when the write
 * keeps failing.
 */
export function fail(
  store: Pick<Store, "transaction">,
  taken: Taken,
  reason: string,
  policy: RetryPolicy,
  how?: Retrying,
): Promise<{ dueAt: number | undefined } | "lost"> {
  const { queue, id, row } = taken;
  const delayedAt = Date.now();
  const dueAt = retryAt(policy, row.attempt, delayedAt);
  const record = (error: string): Promise<{ dueAt: number | undefined } | "lost"> =>
    commit(store, async (t) => {
      if (!(await letGo(t, taken))) return "lost";
      putBack(t, queue, id, { ...row, error, delayedAt }, dueAt);
      return { dueAt };
    });
  return settle(async () => {
    // A database can refuse the text alone: its character set may lack a character, or a constraint may limit the size.
    for (const text of new Set([reason, reason.replace(/[^\t\n -~]/g, unicodeEscape)])) {
      try {
        return await record(truncate(text, REASON_CHARACTERS));
      } catch (error) {
        if (!isRefusal(asAyesError(error))) throw error;
      }
    }
    return record(UNSTORABLE);
  }, how);
}

async function commit<T>(store: Pick<Store, "transaction">, work: StoreFunction<T>): Promise<T> {
  const ended = await store.transaction(work);
  if (ended.outcome === "committed") return ended.value;
  throw AyesError.ofResult(ended);
}

/**
 * Tries until the outcome is known: a second try finds that this worker does not hold the job. It gives up when others may
 * have taken it.
 */
async function settle<T>(write: () => Promise<T>, { health, patienceMs = PATIENCE_MS }: Retrying = {}): Promise<T> {
  const startedAt = performance.now();
  for (let failures = 1; ; failures += 1) {
    const delayMs = backoffMs(WRITE_BACKOFF, failures);
    try {
      const value = await write();
      health?.reset();
      return value;
    } catch (thrown) {
      const error = asAyesError(thrown);
      health?.failed(error, startedAt);
      const isFinal = error.kind === "request" || error.code === "closed";
      if (isFinal || performance.now() + delayMs >= startedAt + patienceMs) throw error;
    }
    await sleep(delayMs);
  }
}

/**
 * Answers for a write whose batch has an unknown outcome. Its caller must not get the id of the batch: if the caller repeated its own
 * write under that id, `outcome` would tell the other callers that their writes have committed. So each write gets a separate id, which
 * consists of the id of the batch and a fingerprint of the write. Any process can resolve such an id, and no other call may use it.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { asAyesError, isTransient, type Why } from "../../api/errors.js";
import type { OutcomeAnswer, Result } from "../../api/operations.js";
import { CANCELLED, unlessAborted } from "../../async/abort-signals.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { batchedWriteId, reservedId, transactionOf } from "../../encoding/batch-ids.js";
import type { CheckedTransaction } from "../../validation/transactions.js";
import type { Engine } from "../engine.js";
import { type Request, sqlRecord } from "../idempotency.js";
import { retryBackoffMs } from "../retries.js";

/** The reason of the batch may concern another write. */
export const BATCH_ABORTED: Why = { code: "abandoned", detail: "the write was part of a batch that has aborted" };

export function idInBatch(batch: string, write: Request): string {
  return batchedWriteId(batch, sqlRecord.encode(write));
}

/** The id of the batch, if this is the id of one of its writes. */
export function batchOf(id: unknown): string | undefined {
  const txn = typeof id === "string" ? transactionOf(id) : undefined;
  return txn === id ? undefined : txn;
}

export async function outcomeInBatch(engine: Engine, batch: string, txn: string): Promise<OutcomeAnswer> {
  const { outcome } = await engine.outcome(batch);
  if (outcome === "committed" || outcome === "undecided") return { outcome, txn };
  const own = engine.capabilities.forgetsAborts ? await engine.outcome(txn) : undefined;
  if (own && own.outcome !== "expired") return own;
  return outcome === "aborted" ? { outcome, txn, why: BATCH_ABORTED } : { outcome, txn };
}

/** Answers a write that is sent again under its id. It writes only after an abort, and only in an engine that lets an aborted id run again. */
export async function repeatInBatch(engine: Engine, batch: string, write: CheckedTransaction): Promise<Result> {
  const { id: txn = "", signal } = write;
  if (txn !== idInBatch(batch, write)) throw reservedId(txn);
  const ended = await unlessAborted(signal, resolveBatch(engine, batch, write), () => CANCELLED);
  if (ended === "committed") return { outcome: ended, txn: batch };
  if (ended !== "aborted") return { outcome: "unknown", txn, why: ended };
  if (!engine.capabilities.forgetsAborts) return { outcome: ended, txn, why: BATCH_ABORTED };
  return engine.commit(write);
}

/** Waits for the outcome of the batch of this write, or resolves with the reason why it is still unknown. */
async function resolveBatch(
  engine: Engine,
  batch: string,
  write: CheckedTransaction,
): Promise<"committed" | "aborted" | Why> {
  const { deadline } = write;
  const lookUp = async (): Promise<"committed" | "aborted" | Why> => {
    const { outcome } = await engine.outcome(batch);
    if (outcome === "committed" || outcome === "aborted") return outcome;
    if (outcome === "not-found") await ruleOut(engine, batch, write);
    return { code: outcome === "expired" ? outcome : "blocked" };
  };
  for (let tries = 1; ; tries += 1) {
    const ended = await within(
      deadline.leftMs,
      lookUp().catch((error: unknown) => asAyesError(error).why),
    );
    if (ended === TIMED_OUT) return { code: "timeout" };
    const backoffMs = retryBackoffMs(tries);
    if (typeof ended === "string" || !isTransient(ended, "seconds") || backoffMs >= deadline.patienceMs()) return ended;
    await sleep(backoffMs);
  }
}

/** A batch that the cluster has not seen could still arrive. A transaction that can only abort uses up its id. */
function ruleOut(engine: Engine, id: string, { operations, deadline }: CheckedTransaction): Promise<Result> {
  const key = operations[0]?.key ?? "";
  const checks = (["exists", "absent"] as const).map((is) => ({ key, is }));
  return engine.commit({ operations: [{ op: "del", key }], checks, id, protocol: undefined, deadline });
}

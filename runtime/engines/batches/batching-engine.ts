/**
 * Commits the independent writes of this process that are ready together as one ordinary transaction of the engine behind it. A batch
 * that aborts has written nothing, so its writes are sent again, and only a write that was sent alone can fail for a reason of its own.
 */

import { ERRORS } from "../../api/error-codes.js";
import { AyesError, asAyesError, type Why } from "../../api/errors.js";
import type { Check, Operation, OutcomeAnswer, Result, TransactOptions } from "../../api/operations.js";
import { Admission } from "../../async/admission.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { within } from "../../async/deadline.js";
import { newId } from "../../encoding/ids.js";
import { coreKey } from "../../encoding/user-keys.js";
import { tryOr } from "../../support/thrown-values.js";
import type { Engine } from "../engine.js";
import { HotKeys } from "../hot-keys.js";
import { Batch, batchable, type Ending, optionsOf, type Write } from "./batch.js";
import { BATCH_ABORTED, batchOf, idInBatch, outcomeInBatch, repeatInBatch, resolveBatch } from "./unknown-batches.js";

/** The batches in progress. Further ones wait, and grow meanwhile. A batch that takes longer than `SLOT_MS` keeps no other waiting. */
const SLOTS = 4;
const SLOT_MS = 100;
/** After an abort for which one key is to blame, the other writes get one more batch. */
const MAX_BATCHES = 2;
/** How long all writes are sent alone while batches keep failing, as they do at a server with a validator. */
const SUSPENSION: Backoff = { firstMs: 2, maxMs: 1000 };
/** How long `close` waits for the unfinished batches. */
const CLOSING_MS = 5000;
const QUEUED_TOO_LONG: Why = {
  code: "overloaded",
  detail: "the write waited for earlier writes of this process until too little of its deadline (deadlineMs) was left",
  next: "start fewer writes at a time, or raise deadlineMs",
};

export class BatchingEngine implements Engine {
  readonly name: string;
  readonly capabilities: Engine["capabilities"];
  readonly doubt: Engine["doubt"];
  readonly snapshot: Engine["snapshot"];
  readonly changes: Engine["changes"];
  readonly #engine: Engine;
  readonly #isEnabled: boolean;
  #isClosed = false;
  readonly #admission = new Admission(SLOTS, { slotMs: SLOT_MS });
  /** For each key, the latest unfinished write that could join a batch. */
  readonly #holders = new Map<string, Write>();
  /** For each sender, the batch that takes further writes. */
  readonly #open = new Map<unknown, Batch>();
  readonly #unfinished = new Set<Batch>();
  /** Writes to these keys are sent alone, because they are likely to fail. */
  readonly #hot = new HotKeys();
  #failures = 0;
  #suspendedUntil = 0;

  /** An engine that is not enabled still resolves the ids of writes that other processes have batched. */
  constructor(engine: Engine, isEnabled: boolean) {
    this.#engine = engine;
    this.#isEnabled = isEnabled;
    this.name = engine.name;
    this.capabilities = engine.capabilities;
    this.doubt = engine.doubt;
    this.snapshot = (query, options, branches) => engine.snapshot(query, options, branches);
    this.changes = (query) => engine.changes(query);
  }

  transact(operations: readonly Operation[], options?: TransactOptions): Promise<Result> {
    // The engine behind this one refuses such a write only when `close` has stopped waiting.
    if (this.#isClosed && this.#unfinished.size > 0) return Promise.reject(new AyesError("closed"));
    const write = this.#isEnabled ? batchable(operations, options) : undefined;
    if (write) return this.#commit(write);
    const batch = batchOf(options?.id);
    if (batch && options) return repeatInBatch(this.#engine, batch, operations, options);
    if (this.#unfinished.size > 0)
      tryOr(undefined, () => this.#sendBefore([...operations, ...(options?.checks ?? [])]));
    return this.#engine.transact(operations, options);
  }

  outcome(txn: string): Promise<OutcomeAnswer> {
    const batch = batchOf(txn);
    return batch ? outcomeInBatch(this.#engine, batch, txn) : this.#engine.outcome(txn);
  }

  /** The engine gets all earlier writes before it closes: those that still wait for their batch, and those of a batch that aborts. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const unfinished = [...this.#unfinished];
    for (const batch of unfinished) void this.#end(batch, async () => undefined);
    this.#admission.close();
    if (unfinished.length > 0) await within(CLOSING_MS, Promise.all(unfinished.map(({ ending }) => ending.promise)));
    return this.#engine.close();
  }

  async #commit(write: Write): Promise<Result> {
    const maxBatches = this.#holders.size === 0 ? 0 : MAX_BATCHES;
    this.#hold(write);
    try {
      for (let count = 0; count < maxBatches; count += 1) {
        const batch = this.#join(write);
        if (!batch) break;
        let ended = await batch.ending.promise;
        if (isUnknown(ended) && batch.isOutlastedBy(write)) ended = await this.#resolved(ended, write);
        const result = ended && this.#resultOf(write, batch, ended);
        if (result) return result;
      }
      return this.#noted(write, await this.#engine.transact(write.operations, optionsOf(write)));
    } finally {
      for (const key of write.keys) if (this.#holders.get(key) === write) this.#holders.delete(key);
    }
  }

  /** Writes that only read a key can share a batch. In any other overlap the first arrival wins, as it does without batches. */
  #hold(write: Write): void {
    for (const key of write.keys) {
      const holder = this.#holders.get(key);
      if (holder && holder !== write && (isWritten(key, holder) || isWritten(key, write))) {
        this.#hot.add(key);
        if (holder.batch) void this.#send(holder.batch);
      }
      this.#holders.set(key, write);
    }
  }

  /** Sends the waiting batches that have one of these keys, so that a later write does not overtake them. */
  #sendBefore(entries: readonly (Operation | Check)[]): void {
    for (const entry of entries) {
      const batch = "key" in entry && this.#holders.get(coreKey(entry.key))?.batch;
      if (batch) void this.#send(batch);
    }
  }

  /** Returns undefined if the write has to be sent alone. */
  #join(write: Write): Batch | undefined {
    const isSuspended = this.#isClosed || (this.#failures > 0 && performance.now() < this.#suspendedUntil);
    const isContended = (key: string): boolean => this.#hot.has(key) || this.#isWrittenByOther(key, write);
    if (isSuspended || write.keys.some(isContended)) return undefined;
    const open = this.#open.get(write.sender);
    if (open?.add(write)) return open;
    const batch = new Batch(write, this.capabilities.maxBatchEntries?.() ?? 0);
    if (!batch.add(write)) return undefined;
    this.#open.set(write.sender, batch);
    this.#unfinished.add(batch);
    process.nextTick(() => this.#admit(batch));
    return batch;
  }

  /** A write that joins a batch for the second time may have lost its key meanwhile. */
  #isWrittenByOther(key: string, write: Write): boolean {
    return write.batch !== undefined && this.#holders.get(key) !== write;
  }

  #admit(batch: Batch): void {
    const refuse = (): Promise<boolean> =>
      this.#end(batch, async () => ({ outcome: "aborted", txn: newId(), why: QUEUED_TOO_LONG }));
    void this.#admission.run(batch, { send: () => this.#send(batch), refuse, isServed: Boolean });
  }

  #send(batch: Batch): Promise<boolean> {
    return this.#end(batch, async () => this.#engine.transact(...batch.transaction));
  }

  /** Gives the batch its result, unless it is getting one already. Resolves with whether the batch has committed. */
  #end(batch: Batch, run: () => Promise<Result | undefined>): Promise<boolean> {
    if (this.#open.get(batch.sender) === batch) this.#open.delete(batch.sender);
    batch.hasCommitted ??= run().then(
      (result) => {
        this.#note(batch, result && "why" in result ? result.why : undefined);
        batch.ending.resolve(result);
        return result?.outcome === "committed";
      },
      (error: unknown) => {
        this.#note(batch, asAyesError(error).why);
        batch.ending.resolve({ thrown: error });
        return false;
      },
    );
    return batch.hasCommitted;
  }

  #note(batch: Batch, failure: Why | undefined): void {
    this.#unfinished.delete(batch);
    if (batch.writes.length === 1 || failure?.code === "overloaded") return;
    this.#failures = failure ? this.#failures + 1 : 0;
    if (failure?.key !== undefined) this.#hot.add(coreKey(failure.key));
    if (failure && (failure.key === undefined || this.#failures > 1))
      this.#suspendedUntil = performance.now() + backoffMs(SUSPENSION, this.#failures);
  }

  /** Takes note of the result of a write that was sent alone. */
  #noted(write: Write, result: Result): Result {
    if (result.outcome === "aborted" && ERRORS[result.why.code].kind === "conflict")
      for (const key of write.keys) this.#hot.add(key);
    return result;
  }

  /** Waits for the outcome of a batch for as long as one of its writes has time. */
  async #resolved(unknown: Result & { why: Why }, { operations, deadline }: Write): Promise<Result> {
    const { txn } = unknown;
    const outcome = await resolveBatch(this.#engine, txn, operations, deadline);
    if (outcome === "committed") return { outcome, txn };
    return outcome === "aborted" ? { outcome, txn, why: BATCH_ABORTED } : unknown;
  }

  /** The result of one write of a batch, or undefined if the write is to be sent again. */
  #resultOf(write: Write, batch: Batch, ended: Ending): Result | undefined {
    if ("thrown" in ended) return unlessRefused(ended.thrown, write);
    if (ended.outcome === "committed") return { ...ended };
    if (batch.writes.length === 1) return this.#noted(write, ended);
    const { outcome, why } = ended;
    if (outcome === "aborted" && mayRetry(write, why)) return undefined;
    const isOfAll = outcome === "unknown" || ["unavailable", "unknown", "broken"].includes(ERRORS[why.code].kind);
    return { outcome, txn: idInBatch(ended.txn, write.operations, write.checks), why: isOfAll ? why : BATCH_ABORTED };
  }
}

function isUnknown(ended: Ending | undefined): ended is Result & { outcome: "unknown" } {
  return ended !== undefined && "outcome" in ended && ended.outcome === "unknown";
}

function isWritten(key: string, { keys, operations }: Write): boolean {
  return keys.indexOf(key) < operations.length;
}

/** Sending the writes of a batch again would only add to an overload. */
function mayRetry(write: Write, { code }: Why): boolean {
  return code === "overloaded" ? write.batch?.isOutlastedBy(write) === true : write.deadline.patienceMs() > 0;
}

/** Rethrows the error of a batch, unless it proves that nothing was written and the write can be sent again. */
function unlessRefused(thrown: unknown, write: Write): undefined {
  const { definite, kind, why } = asAyesError(thrown);
  // A server of an earlier release refuses the field that marks a batch.
  const isRefused = definite || why.code === "other-version";
  if (!isRefused || write.batch?.writes.length === 1 || (kind === "unavailable" && !mayRetry(write, why))) throw thrown;
  return undefined;
}

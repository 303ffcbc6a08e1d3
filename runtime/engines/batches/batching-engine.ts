/**
 * Commits the independent writes of this process that are ready together as one ordinary transaction of the engine behind it. A batch
 * that aborts has written nothing, so its writes are sent again, and only a write that was sent alone can fail for a reason of its own.
 */

import { ERRORS } from "../../api/error-codes.js";
import { AyesError, asAyesError, type Why } from "../../api/errors.js";
import type { Operation, OutcomeAnswer, Result, TransactOptions } from "../../api/operations.js";
import { unlessAborted } from "../../async/abort-signals.js";
import { Admission } from "../../async/admission.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { Deadline, within } from "../../async/deadline.js";
import { KeyedQueue, type Place } from "../../async/keyed-queue.js";
import { newId } from "../../encoding/ids.js";
import { coreKey } from "../../encoding/user-keys.js";
import { tryOr } from "../../support/thrown-values.js";
import { checkOptions } from "../../validation/transactions.js";
import type { Engine } from "../engine.js";
import { HotKeys } from "../hot-keys.js";
import { Batch, batchable, type Ending, keysOf, optionsOf, type Write } from "./batch.js";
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
  /**
   * A write keeps its place until it has ended in a batch, or has been sent alone. So the engine gets the writes of a key in the order of their
   * calls even if a batch aborts, and no write in a batch reads or writes a key that another one writes.
   */
  readonly #order = new KeyedQueue();
  /** The unfinished writes that could join a batch. */
  #inProgress = 0;
  /** The callers of one batch tend to write again together, so the first of them waits for the others. */
  #wasLastBatchShared = false;
  /** The unfinished write that was sent at once. Further writes of its keys go straight to the engine, which combines them. */
  #first: Write | undefined;
  /** For each sender, the batch that takes further writes. */
  readonly #open = new Map<unknown, Batch>();
  readonly #unfinished = new Set<Batch>();
  /** Writes to these keys are sent alone, because they are likely to fail. */
  readonly #hot = new HotKeys();
  readonly #isHot = (key: string): boolean => this.#hot.has(key);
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
    const keys = this.#inProgress > 0 ? tryOr(undefined, () => keysOf(operations, options?.checks)) : undefined;
    const place = keys && this.#order.enter(keys.written, keys.read);
    if (place?.turn) return this.#sendInTurn(place, operations, options);
    place?.leave();
    return this.#engine.transact(operations, options);
  }

  outcome(txn: string): Promise<OutcomeAnswer> {
    const batch = batchOf(txn);
    return batch ? outcomeInBatch(this.#engine, batch, txn) : this.#engine.outcome(txn);
  }

  /** The engine gets all earlier writes before it closes: those that still wait for their batch, and those of a batch that aborts. */
  async close(deadlineMs: number = CLOSING_MS): Promise<void> {
    this.#isClosed = true;
    for (const batch of this.#unfinished) void this.#end(batch, async () => undefined);
    this.#admission.close();
    const { turn, leave } = this.#order.enter([...this.#order.keys()], []);
    if (turn) await within(Math.min(deadlineMs, CLOSING_MS), turn);
    leave();
    return this.#engine.close();
  }

  async #commit(write: Write): Promise<Result> {
    const place = this.#order.enter(write.written, write.read);
    const maxBatches = this.#begin(write, place);
    let ended: Ending | undefined;
    try {
      for (let count = 0; count < maxBatches; count += 1) {
        const batch = this.#join(write);
        if (!batch) break;
        ended = await batch.ending.promise;
        if (isUnknown(ended) && batch.isOutlastedBy(write)) ended = await this.#resolved(ended, write);
        const result = ended && this.#resultOf(write, batch, ended);
        if (result) return result;
      }
      // An aborted batch has cost the write its lead over later writes, so the write now keeps its place until it has ended.
      const sending = this.#sendInTurn(ended ? undefined : place, write.operations, optionsOf(write));
      return this.#noted(write, await sending);
    } finally {
      this.#inProgress -= 1;
      if (this.#first === write) this.#first = undefined;
      place.leave();
    }
  }

  /** Counts a write as unfinished, and returns how many batches it may try. */
  #begin(write: Write, { turn }: Place): number {
    const isAlone = this.#inProgress === 0 && !this.#wasLastBatchShared;
    this.#inProgress += 1;
    if (turn || this.#first?.written.some((key) => write.written.includes(key))) this.#noteHot(write);
    if (isAlone) this.#first = write;
    return isAlone || turn ? 0 : MAX_BATCHES;
  }

  /** Sends a write alone. If an earlier write of one of its keys is in a batch, it first waits for that, for up to half of its deadline. */
  async #sendInTurn(
    place: Place | undefined,
    operations: readonly Operation[],
    options: TransactOptions = {},
  ): Promise<Result> {
    try {
      if (!place?.turn) return this.#engine.transact(operations, options);
      const { deadlineMs, signal } = checkOptions(options);
      const deadline = new Deadline(deadlineMs);
      await unlessAborted(signal, within(deadlineMs / 2, place.turn), () => undefined);
      return this.#engine.transact(operations, { ...options, deadlineMs: deadline.deadlineMs });
    } finally {
      place?.leave();
    }
  }

  /** Returns undefined if the write has to be sent alone. */
  #join(write: Write): Batch | undefined {
    const isSuspended = this.#isClosed || (this.#failures > 0 && performance.now() < this.#suspendedUntil);
    if (isSuspended || write.written.some(this.#isHot) || write.read.some(this.#isHot)) return undefined;
    const open = this.#open.get(write.sender);
    if (open?.add(write)) return open;
    const batch = new Batch(write, this.capabilities.maxBatchEntries?.() ?? 0);
    if (!batch.add(write)) return undefined;
    this.#open.set(write.sender, batch);
    this.#unfinished.add(batch);
    process.nextTick(() => this.#admit(batch));
    return batch;
  }

  #admit(batch: Batch): void {
    const send = (): Promise<boolean> => this.#end(batch, async () => this.#engine.transact(...batch.transaction));
    const refuse = (): Promise<boolean> =>
      this.#end(batch, async () => ({ outcome: "aborted", txn: newId(), why: QUEUED_TOO_LONG }));
    void this.#admission.run(batch, { send, refuse, isServed: Boolean });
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
    this.#wasLastBatchShared = batch.writes.length > 1;
    if (!this.#wasLastBatchShared || failure?.code === "overloaded") return;
    this.#failures = failure ? this.#failures + 1 : 0;
    if (failure?.key !== undefined) this.#hot.add(coreKey(failure.key));
    if (failure && (failure.key === undefined || this.#failures > 1))
      this.#suspendedUntil = performance.now() + backoffMs(SUSPENSION, this.#failures);
  }

  /** Takes note of the result of a write that was sent alone. */
  #noted(write: Write, result: Result): Result {
    if (result.outcome === "aborted" && ERRORS[result.why.code].kind === "conflict") this.#noteHot(write);
    return result;
  }

  #noteHot({ written, read }: Write): void {
    for (const key of [...written, ...read]) this.#hot.add(key);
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
    if ("thrown" in ended) return unlessRefused(ended.thrown, write, batch);
    if (ended.outcome === "committed") return { ...ended };
    if (batch.writes.length === 1) return this.#noted(write, ended);
    const { outcome, why } = ended;
    if (outcome === "aborted" && mayRetry(write, batch, why)) return undefined;
    const isOfAll = outcome === "unknown" || ["unavailable", "unknown", "broken"].includes(ERRORS[why.code].kind);
    return { outcome, txn: idInBatch(ended.txn, write.operations, write.checks), why: isOfAll ? why : BATCH_ABORTED };
  }
}

function isUnknown(ended: Ending | undefined): ended is Result & { outcome: "unknown" } {
  return ended !== undefined && "outcome" in ended && ended.outcome === "unknown";
}

/** Sending the writes of a batch again would only add to an overload. */
function mayRetry(write: Write, batch: Batch, { code }: Why): boolean {
  return code === "overloaded" ? batch.isOutlastedBy(write) : write.deadline.patienceMs() > 0;
}

/** Rethrows the error of a batch, unless it proves that nothing was written and the write can be sent again. */
function unlessRefused(thrown: unknown, write: Write, batch: Batch): undefined {
  const { definite, kind, why } = asAyesError(thrown);
  // During a rolling deployment, a server of 0.11.0 refuses the field that marks a batch.
  const isRefused = definite || why.code === "other-version";
  if (!isRefused || batch.writes.length === 1 || (kind === "unavailable" && !mayRetry(write, batch, why))) throw thrown;
  return undefined;
}

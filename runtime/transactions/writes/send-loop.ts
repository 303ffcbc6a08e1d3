/** The only loop that sends a write again. It makes an attempt, asks `nextStep` what follows, and waits for that step. */

import { setTimeout as sleep } from "node:timers/promises";
import { ERRORS } from "../../api/error-codes.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Result } from "../../api/operations.js";
import { CANCELLED, unlessAborted } from "../../async/abort-signals.js";
import { newId } from "../../encoding/ids.js";
import { batchOf, repeatInBatch } from "../../engines/batches/unknown-batches.js";
import type { Engine, Failed, NodeOutlook } from "../../engines/engine.js";
import { whileSending } from "../../engines/first-sends.js";
import { HotKeys } from "../../engines/hot-keys.js";
import { NOT_COMPARABLE } from "../../engines/released-content.js";
import { retryBackoffMs } from "../../engines/retries.js";
import { Bounded } from "../../support/bounded-map.js";
import { TurnTaking } from "../contention/turn-taking.js";
import { type Batch, Batches, failureInBatch } from "./batches.js";
import { type AttemptFacts, type NextStep, nextStep } from "./next-step.js";
import type { Write } from "./write.js";
import type { QueuedWrite } from "./write-queue.js";

/** After an abort for which one key is to blame, the other writes get one more batch. */
const MAX_BATCHES = 2;
const MAX_ENDED = 1000;

/** One write in the loop. `failed` is the result of its last attempt, which it keeps if the next attempt cannot be sent. */
type Sending = {
  write: Write;
  isOrdered: boolean;
  turns: TurnTaking | undefined;
  tries: number;
  beganAt: number;
  /** The batch that its present attempt shares with other writes. */
  batch: Batch | undefined;
  failed?: Failed | undefined;
  step?: NextStep;
};

export class SendLoop {
  readonly batches: Batches;
  readonly #engine: Engine;
  readonly #hot: HotKeys;
  /** When the latest transactions ended, by id. A conflict with one of them is over. */
  readonly #ended = new Bounded<number>(MAX_ENDED);

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#hot = HotKeys.of(engine.capabilities.turns ?? this);
    this.batches = new Batches(engine.capabilities, this.#hot, (write) =>
      write.batchSize ? this.send(write, false) : this.#commit(write, undefined),
    );
  }

  /** With `keys`, the write may join a batch. `onAlone` is called once no batch can send the write back. */
  send(write: Write, isOrdered: boolean, keys?: QueuedWrite, onAlone?: () => void): Promise<Result> {
    const loop = (): Promise<Result> => this.#loop(write, isOrdered, keys, onAlone);
    return write.id === undefined ? loop() : whileSending(write.id, loop);
  }

  async #loop(write: Write, isOrdered: boolean, keys?: QueuedWrite, onAlone?: () => void): Promise<Result> {
    const sending: Sending = {
      write,
      isOrdered,
      turns: write.ofFunction?.turns,
      tries: 0,
      beganAt: 0,
      batch: undefined,
    };
    try {
      const entering = this.#takeFirstTurn(sending);
      if (entering) await entering;
      for (;;) {
        const result = await this.#attempt(sending, keys, onAlone);
        if (result.outcome === "committed") return result;
        // The id has committed. If Ayes has made it for this call, no other request can have used it.
        if (result.why.detail === NOT_COMPARABLE.detail)
          return write.id === undefined ? { outcome: "committed", txn: result.txn } : result;
        if (!sending.batch) onAlone?.();
        if (!(await this.#awaitNextStep(sending, result, keys))) return sending.failed as Failed;
      }
    } finally {
      if (!write.ofFunction) sending.turns?.leave();
    }
  }

  /** Most writes meet no contention, and need no turn. */
  #takeFirstTurn(sending: Sending): Promise<unknown> | undefined {
    const { operations, id, deadline, signal } = sending.write;
    const { turns } = this.#engine.capabilities;
    if (!turns || !sending.isOrdered || id !== undefined || !operations.some(({ key }) => this.#hot.has(key)))
      return undefined;
    sending.turns = new TurnTaking(turns);
    const entering = sending.turns.enter(operations, [], deadline.patienceMs() / 2);
    return entering instanceof Promise ? unlessAborted(signal, entering, () => undefined) : undefined;
  }

  #attempt(sending: Sending, keys: QueuedWrite | undefined, onAlone?: () => void): Promise<Result> {
    const { write, failed, step = "split" } = sending;
    sending.tries += 1;
    sending.beganAt = performance.now();
    sending.batch =
      keys && step === "split" && sending.tries <= MAX_BATCHES ? this.batches.join(write, keys) : undefined;
    if (sending.batch) return this.#resultInBatch(sending, sending.batch);
    const committing = this.#commit(write, step === "same-id" ? failed?.txn : write.id);
    // An aborted batch has cost the write its lead over later writes, so they wait for the end of this attempt.
    if (!failed) onAlone?.();
    if (!failed || step === "split" || step === "turn") return committing;
    // A repetition that cannot be sent changes nothing of what is known.
    return committing.catch((error: unknown) => {
      if (!(error instanceof AyesError)) throw error;
      if (error.code === "closed") sending.step = "return";
      return failed;
    });
  }

  async #resultInBatch(sending: Sending, batch: Batch): Promise<Result> {
    try {
      const { signal } = sending.write;
      const result = await (signal
        ? unlessAborted(signal, batch.result.promise, () => cancel(sending, batch))
        : batch.result.promise);
      if (batch.writes.length === 1) sending.batch = undefined;
      return sending.batch && result.outcome === "committed" ? { ...result } : result;
    } catch (error) {
      const { definite, kind, why } = asAyesError(error);
      const mayPass = definite && (kind !== "unavailable" || sending.write.deadline.patienceMs() > 0);
      if (batch.writes.length === 1 || !mayPass) throw error;
      return { outcome: "aborted", txn: newId(), why };
    }
  }

  /** Sends a write once. It never throws synchronously. */
  async #commit(write: Write, id: string | undefined): Promise<Result> {
    const named = id === write.id ? write : { ...write, id };
    const batch = batchOf(id);
    const result = await (batch
      ? repeatInBatch(this.#engine, batch, named)
      : (write.ofFunction?.commit?.(named) ?? this.#engine.commit(named)));
    if (result.outcome !== "unknown") this.#ended.set(result.txn, performance.now());
    return result;
  }

  /** Resolves with false if `sending.failed` is the result for the caller. */
  async #awaitNextStep(sending: Sending, result: Failed, keys: QueuedWrite | undefined): Promise<boolean> {
    if (sending.step === "return") return false;
    const { write, batch, tries } = sending;
    if (keys && !batch && ERRORS[result.why.code].kind === "conflict")
      for (const key of [...keys.written, ...keys.checked]) this.#hot.keepOutOfBatches(key);
    const backoffMs = batch ? 0 : retryBackoffMs(tries);
    const asking = batch ? undefined : this.#outlookOf(result, write);
    const step = nextStep(result, this.#factsOf(sending, result, backoffMs, asking && (await asking)));
    sending.step = step;
    sending.failed = batch && step !== "split" ? failureInBatch(result, write) : result;
    if (step === "new-id" || step === "same-id") await sleep(backoffMs);
    if (step !== "turn") return step !== "return";
    sending.turns ??= new TurnTaking(this.#engine.capabilities.turns);
    const waiting = sending.turns.awaitTurn(result.why, tries, backoffMs, write.deadline.patienceMs());
    await unlessAborted(write.signal, waiting, () => undefined);
    return write.deadline.patienceMs() > 0;
  }

  #outlookOf(result: Failed, write: Write): Promise<NodeOutlook> | undefined {
    return result.why.node === undefined ? undefined : this.#engine.capabilities.outlookOf?.(result, write);
  }

  #factsOf(sending: Sending, { why }: Failed, backoffMs: number, node: NodeOutlook): AttemptFacts {
    const { write, isOrdered, tries, beganAt, batch } = sending;
    const { id, retry, deadline, signal, ofFunction } = write;
    const patienceMs = deadline.patienceMs();
    return {
      tries,
      hasTime: backoffMs < patienceMs,
      isCancelled: signal?.aborted === true,
      isIdFixed: (id ?? ofFunction?.commit) !== undefined,
      isOfFunction: ofFunction !== undefined,
      outlastsOutages: retry !== false && this.#engine.capabilities.outlookOf !== undefined,
      takesTurns: ofFunction ? !ofFunction.hasRead(why) : isOrdered,
      isWinnerOver: (this.#ended.get(why.winner ?? "") ?? Number.POSITIVE_INFINITY) <= beganAt,
      node,
      batch:
        batch &&
        (patienceMs > (batch.isCancelled ? 0 : Math.max(0, batch.deadline.leftMs)) ? "outlasted" : "not-outlasted"),
    };
  }
}

/** A write leaves a batch that has not been sent. Afterwards its outcome is that of the batch, which goes on for the other writes. */
function cancel(sending: Sending, batch: Batch): Result | Promise<Result> {
  if (batch.cancel) return batch.cancel();
  batch.writes.splice(batch.writes.indexOf(sending.write), 1);
  sending.batch = undefined;
  return { outcome: "aborted", txn: newId(), why: CANCELLED };
}

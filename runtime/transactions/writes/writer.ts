/**
 * Takes every write of a store to its engine. A write waits in the queue for earlier writes of its keys, and then runs in the only loop
 * that sends a write again. Each attempt is part of a batch, or one call of the engine's `commit`.
 */

import type { KeyRange } from "../../../actors/transaction.js";
import { AyesError, type Why } from "../../api/errors.js";
import type { Operation, OutcomeAnswer, Result, TransactOptions } from "../../api/operations.js";
import { CANCELLED, unlessAborted } from "../../async/abort-signals.js";
import { Deadline, within } from "../../async/deadline.js";
import { type Deferred, deferred } from "../../async/deferred.js";
import { poll } from "../../async/polling.js";
import type { Tally } from "../../diagnostics/transaction-counts.js";
import { batchOf, outcomeInBatch } from "../../engines/batches/unknown-batches.js";
import type { Engine } from "../../engines/engine.js";
import { withIdAdvice } from "../../engines/idempotency.js";
import { checkOptions, checkTransaction } from "../../validation/transactions.js";
import { ENTRY_BYTES, withinBudget, writesHiddenKey } from "../write-budget.js";
import { isBatchable } from "./batches.js";
import { KeyedWrites } from "./keyed-writes.js";
import { SendLoop } from "./send-loop.js";
import { refused, refusedForMemory, sizeOf, type Write } from "./write.js";
import { overtaken, type QueuedKeys, type QueuedWrite, WriteQueue } from "./write-queue.js";

export type WriterOptions = {
  /** Whether unconditional writes to one key commit in the order of their calls, and concurrent writes to other keys in batches. */
  ordersWrites?: boolean;
  /** A store that is only a view of another store hands its writes to the writer of that store. */
  forward?: (write: Write) => Promise<Result>;
  /** Counts the calls, for an engine that does not count them itself. */
  tally?: Tally | undefined;
};

type Rules = Pick<Write, "id" | "retry" | "decision" | "sender" | "ownChecks" | "ofFunction"> & {
  checks: readonly unknown[];
};

export class Writer {
  readonly engine: Engine;
  readonly keyed: KeyedWrites;
  /** `ayes bench` turns batches off, because it reports the costs of single transactions. */
  formsBatches: boolean;
  readonly #options: WriterOptions;
  readonly #queue = new WriteQueue((txn) => this.#outcome(txn));
  readonly #loop: SendLoop;
  /** The operations that `writeLater` is waiting for. */
  readonly #preparing = new Set<Deferred<Operation | undefined>>();

  constructor(engine: Engine, options: WriterOptions) {
    this.engine = engine;
    this.#options = options;
    this.formsBatches = options.ordersWrites === true;
    this.#loop = new SendLoop(engine);
    this.keyed = new KeyedWrites(engine, (txn) => this.#outcome(txn));
  }

  /** `queued` is the place that the write has taken before it had its content. */
  write(write: Write, queued?: QueuedWrite): Promise<Result> {
    const { ordersWrites, forward, tally } = this.#options;
    if (forward) return forward(write);
    // A function has its own share of the memory, counts its attempts, and has made its id itself.
    if (write.ofFunction || write.decision) return this.#inTurn(write);
    const { operations, checks } = write;
    const bytes = sizeOf(write) + (operations.length + checks.length) * ENTRY_BYTES;
    const isCounted = ordersWrites && !queued && !writesHiddenKey(operations[0]);
    const running = isCounted
      ? (withinBudget(bytes, () => this.#underId(write)) ?? refusedForMemory(write))
      : this.#underId(write, queued);
    return tally ? counted(running, tally) : running;
  }

  #underId(write: Write, queued?: QueuedWrite): Promise<Result> {
    const { id, header, isIdGenerated } = write;
    if (header) return this.keyed.write(header, write, (attempt) => this.#inTurn(attempt));
    const running = this.#inTurn(write, queued);
    const needsAdvice = id !== undefined && !isIdGenerated && !this.engine.capabilities.forgetsAborts;
    return needsAdvice ? running.then(withIdAdvice) : running;
  }

  /** An unconditional write holds its place until it has ended. Any other write needs a place only while a batch concerns it. */
  async #inTurn(write: Write, early?: QueuedWrite): Promise<Result> {
    const { batches } = this.#loop;
    const isOrdered = this.#orders(write);
    const mayBatch = this.formsBatches && isBatchable(write);
    if (!isOrdered && !mayBatch && batches.isIdle) return await this.#loop.send(write, false);
    const queued = early ?? this.#queue.enter(this.#keysOf(write, isOrdered));
    let result: Result | undefined;
    try {
      const turn = isOrdered ? this.#queue.turnOf(queued, write) : undefined;
      const why = turn instanceof Promise ? await turn : turn;
      if (why) return refused(write, why);
      const isBehind = !isOrdered && queued.place.turn !== undefined && !write.ofFunction?.hasTurn;
      const waiting = this.#afterBatches(write, isBehind ? [...queued.written, ...queued.checked] : queued.written);
      if (waiting) await waiting;
      const keys = mayBatch && !isBehind && !waiting ? queued : undefined;
      result = await this.#loop.send(write, isOrdered, keys, isOrdered ? undefined : queued.place.leave);
      return result;
    } finally {
      this.#queue.leave(queued, result);
    }
  }

  /** Waits for up to half of the deadline while an earlier write of these keys is in a batch. Returns undefined if there is none. */
  #afterBatches({ deadline, signal }: Write, keys: readonly string[]): Promise<unknown> | undefined {
    const released = this.#loop.batches.releaseOf(keys);
    return released && unlessAborted(signal, within(deadline.leftMs / 2, released), () => undefined);
  }

  /**
   * Whether a write says nothing of what must hold, and may wait for the earlier writes of its keys. The requests to a server have no
   * order of calls, so one with an `id` does not wait, and gets a definite answer at a locked key.
   */
  #orders({ id, retry, checks, ownChecks = 0, decision, sender, ofFunction }: Rules): boolean {
    if (!this.#options.ordersWrites || retry === false || (id !== undefined && sender !== undefined)) return false;
    return checks.length === ownChecks && !(decision ?? ofFunction);
  }

  #keysOf({ operations, checks }: Write, isOrdered: boolean): QueuedKeys {
    const written = operations.map(({ key }) => key);
    if (!isOrdered) return { written, checked: checks.flatMap((check) => ("key" in check ? check.key : [])) };
    const sources = operations.filter((operation) => operation.op === "copy").map(({ source }) => source);
    // Only an engine with queues for keys commits concurrent additions together. In the others they conflict.
    const onlyAdds = this.engine.capabilities.turns !== undefined && operations.every(({ op }) => op === "add");
    return { written, sources, onlyAdds };
  }

  /**
   * Takes a place for one key at once, and writes the key when `prepare` has made the operation. The deadline starts only then, but the
   * signal applies from the beginning.
   */
  async writeLater(key: string, prepare: () => Promise<Operation>, options: TransactOptions): Promise<Result> {
    const how = checkOptions(options);
    if (how.signal?.aborted) return refused(how, CANCELLED);
    const prepared = deferred<Operation | undefined>();
    const queued = this.#orders(how) ? this.#queue.enter({ written: [key] }) : undefined;
    if (queued) this.#queue.prepare(queued, () => prepared.resolve(undefined));
    this.#preparing.add(prepared);
    let write: Write | undefined;
    try {
      prepare().then(prepared.resolve, prepared.reject);
      const operation = await unlessAborted(how.signal, prepared.promise, () => undefined);
      write = operation && checkTransaction([operation], options);
    } finally {
      this.#preparing.delete(prepared);
      if (queued && !write) this.#queue.leave(queued);
    }
    if (write) return this.write(write, queued);
    return refused(how, queued?.winner === undefined ? CANCELLED : overtaken(queued));
  }

  /** Orders a write of one key that commits in another way. `run` gets the rest of the deadline. */
  async inOrder(
    key: string,
    how: TransactOptions,
    run: (deadlineMs: number, hasTurn: boolean) => Promise<Result>,
  ): Promise<Result> {
    const { deadlineMs, ...rules } = checkOptions(how);
    if (!this.#orders(rules)) return run(deadlineMs, false);
    const [queued, deadline] = [this.#queue.enter({ written: [key] }), new Deadline(deadlineMs)];
    let result: Result | undefined;
    try {
      const why = await this.#queue.turnOf(queued, { ...rules, deadline });
      if (why) return refused(rules, why);
      result = await run(deadline.deadlineMs, true);
      return result;
    } finally {
      this.#queue.leave(queued, result);
    }
  }

  /** Waits for the earlier writes to a range. Resolves with the reason if they do not end in time. Returns undefined if there are none. */
  awaitEarlier(range: KeyRange, options: TransactOptions): Promise<Why | undefined> | undefined {
    const { deadlineMs, ...how } = checkOptions(options);
    const queued = this.#options.ordersWrites ? this.#queue.enterRange(range) : undefined;
    const turn = queued && this.#queue.turnOf(queued, { ...how, deadline: new Deadline(deadlineMs) });
    return queued && Promise.resolve(turn).finally(queued.place.leave);
  }

  /** Rejects the writes that still wait for their content. Returns a promise if batches have yet to reach the engine. */
  close(withinMs: number): Promise<unknown> | undefined {
    const { batches } = this.#loop;
    for (const { reject } of this.#preparing) reject(new AyesError("closed"));
    return batches.isIdle ? undefined : poll(() => batches.isIdle, Boolean, withinMs);
  }

  #outcome(txn: string): Promise<OutcomeAnswer> {
    const batch = batchOf(txn);
    return batch ? outcomeInBatch(this.engine, batch, txn) : this.engine.outcome(txn);
  }
}

async function counted(running: Promise<Result>, tally: Tally): Promise<Result> {
  const startedAt = performance.now();
  const result = await running;
  tally.add(result, performance.now() - startedAt);
  return result;
}

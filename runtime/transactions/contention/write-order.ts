/**
 * Orders the unconditional writes of one process. Writes to one key or file commit in the order of their calls, so the last one wins.
 * A write whose turn does not come within its deadline is aborted. A write whose key another client has locked waits in that key's queue.
 *
 * A write takes its place at the call, even if it still has to upload a file or validate a value. If that stalls, later writes go
 * ahead after half of their deadline, and the stalled write is aborted when one of them has replaced what it would write.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { fileKey } from "../../../actors/data/file.js";
import type { Why } from "../../api/errors.js";
import { DEFAULT_DEADLINE_MS, LIMITS } from "../../api/limits.js";
import type { Check, Operation, Result, TransactOptions } from "../../api/operations.js";
import { CANCELLED, checkSignal, unlessAborted } from "../../async/abort-signals.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { deferred } from "../../async/deferred.js";
import { newId } from "../../encoding/ids.js";
import { shownSubject } from "../../encoding/user-keys.js";
import type { Engine } from "../../engines/engine.js";
import { retryBackoffMs } from "../../engines/retries.js";
import { tryOr } from "../../support/thrown-values.js";
import { checkOptions } from "../../validation/transactions.js";
import { copiedWrite } from "./copied-write.js";
import { subjectOf, TurnTaking } from "./turn-taking.js";
import { UnknownWrites } from "./unknown-writes.js";
import { type Place, WriteQueue } from "./write-queue.js";

type Send = (leftMs: () => number) => Promise<Result>;

type Write = {
  /** The keys that it changes. */
  written: readonly string[];
  /** The same, and the files that it copies. */
  keys: readonly string[];
  options: TransactOptions;
  /** The number of its first place, which tells the order of the calls. */
  number: number;
  place: Place;
  /** The later write that has gone ahead and replaced its key. */
  winner?: string;
};

/** A write that had no operations yet when it was called. */
type Slow = { write: Write; since: number; state: "preparing" | "overtaken" | "ready"; onWinner(): void };

/** A write with a short deadline must not cost a healthy write its place. */
const MIN_STALL_MS = 400;

export class WriteOrder {
  readonly #engine: Engine;
  readonly #isEnabled: boolean;
  readonly #queue = new WriteQueue();
  readonly #unknown: UnknownWrites;
  readonly #slow = new Map<string, Set<Slow>>();

  /** A server orders nothing, because its writes come from different clients. */
  constructor(engine: Engine, isEnabled = true) {
    this.#engine = engine;
    this.#isEnabled = isEnabled;
    this.#unknown = new UnknownWrites(engine);
  }

  /** `ownChecks` are added by a call such as `files.delete`. They do not make the write conditional. */
  transact(given: readonly Operation[], how?: TransactOptions, ownChecks: readonly Check[] = []): Promise<Result> {
    const copy = this.#isEnabled ? copiedWrite(given, how) : undefined;
    if (!copy) return this.#engine.transact(given, withChecks(how, ownChecks));
    const { operations } = copy;
    const options = withChecks(copy.options, ownChecks) as TransactOptions;
    const subjects = this.#orders(copy.options) ? tryOr(undefined, () => subjectsOf(operations)) : undefined;
    if (!subjects) return this.#engine.transact(operations, options);
    // Only an engine with queues for keys commits concurrent additions together. In the others they conflict.
    const onlyAdds = this.#engine.capabilities.turns !== undefined && operations.every(({ op }) => op === "add");
    const write = this.#enter(subjects.written, subjects.keys, options, onlyAdds);
    return this.#inTurn(write, (leftMs) => this.#commit(operations, options, leftMs));
  }

  /** Orders a write of one key that commits in another way. `run` gets the options with the rest of the deadline. */
  run(key: string, options: TransactOptions, run: (options: TransactOptions) => Promise<Result>): Promise<Result> {
    if (!this.#orders(options)) return run(options);
    return this.#inTurn(this.#enter([key], [key], options), (leftMs) => run(withDeadline(options, leftMs)));
  }

  /** Writes one key as soon as `prepare` has made the operation. The deadline starts then, but the signal applies at once. */
  async transactLater(key: string, prepare: () => Promise<Operation>, given?: TransactOptions): Promise<Result> {
    const { id, signal } = checkOptions(given);
    const { options = {} } = copiedWrite([], given) ?? {};
    const prepared = () => unlessAborted<Operation | undefined>(signal as AbortSignal, prepare(), () => undefined);
    // An earlier call with the same idempotency key may have committed.
    const cancelled = (): Result =>
      id === undefined ? aborted(CANCELLED) : { outcome: "unknown", txn: id, why: CANCELLED };
    if (signal?.aborted) return cancelled();
    if (!this.#orders(options)) {
      const operation = await prepared();
      return operation ? this.#engine.transact([operation], options) : cancelled();
    }
    const write = this.#enter([key], [key], options);
    const replaced = deferred<undefined>();
    const slow: Slow = {
      write,
      since: performance.now(),
      state: "preparing",
      onWinner: () => replaced.resolve(undefined),
    };
    this.#slow.set(key, (this.#slow.get(key) ?? new Set<Slow>()).add(slow));
    try {
      const operation = await Promise.race([prepared(), replaced.promise]);
      if (!operation) return write.winner === undefined ? cancelled() : overtaken(write);
      if (slow.state === "overtaken") write.place = this.#queue.enter([key], false);
      slow.state = "ready";
      return await this.#inTurn(write, (leftMs) => this.#commit([operation], options, leftMs));
    } finally {
      write.place.leave();
      const others = this.#slow.get(key);
      if (others?.delete(slow) && others.size === 0) this.#slow.delete(key);
    }
  }

  /** Whether a write says nothing of what must hold, and may be sent again under another id. */
  #orders({ id, retry, checks, decision, deadlineMs = 1, signal }: TransactOptions): boolean {
    const hasDeadline = Number.isInteger(deadlineMs) && deadlineMs >= 1 && deadlineMs <= LIMITS.deadlineMs;
    const isValid = hasDeadline && (signal === undefined || tryOr(undefined, () => checkSignal(signal)) !== undefined);
    const mayWait = this.#isEnabled && isValid && id === undefined && retry !== false && decision === undefined;
    return mayWait && (checks === undefined || (Array.isArray(checks) && checks.length === 0));
  }

  #enter(written: readonly string[], keys: readonly string[], options: TransactOptions, onlyAdds = false): Write {
    const place = this.#queue.enter(keys, onlyAdds);
    return { written, keys, options, number: place.number, place };
  }

  async #inTurn(write: Write, send: Send): Promise<Result> {
    const { deadlineMs = DEFAULT_DEADLINE_MS, signal } = write.options;
    const until = performance.now() + deadlineMs;
    const leftMs = () => until - performance.now();
    try {
      // Without a wait, the write is sent before the call returns, so that it commits even if the store is closed at once.
      if (write.place.turn || this.#unknown.find(write.keys) !== undefined) {
        const why = await unlessAborted(signal, this.#wait(write, leftMs), () => CANCELLED);
        if (why) return aborted(why);
      }
      if (write.winner !== undefined) return overtaken(write);
      const result = await send(leftMs);
      if (result.outcome === "unknown") this.#unknown.add(result.txn, write.written);
      if (result.outcome !== "aborted" && this.#slow.size > 0) this.#replaceEarlier(write, result.txn);
      return result;
    } finally {
      write.place.leave();
    }
  }

  /** Resolves with the reason if the turn of the write does not come in time. */
  async #wait(write: Write, leftMs: () => number): Promise<Why | undefined> {
    const { keys, place, options } = write;
    const isLate = async (ms: number, work: Promise<unknown>) => (await within(ms, work, { ref: false })) === TIMED_OUT;
    if (place.turn && (await isLate(leftMs() / 2, place.turn))) {
      if (options.signal?.aborted) return CANCELLED;
      this.#overtake(write);
      if ((await isLate(leftMs(), place.turn)) || leftMs() < 1) return late(write);
    }
    for (let txn = this.#unknown.find(keys), tries = 1; txn !== undefined; txn = this.#unknown.find(keys)) {
      const isOver = await within(leftMs(), this.#unknown.lookUp(txn, keys));
      if (isOver === true) continue;
      const backoffMs = retryBackoffMs(tries++);
      if (backoffMs >= leftMs() || options.signal?.aborted) return { ...late(write), winner: txn };
      await sleep(backoffMs);
    }
    return undefined;
  }

  #overtake({ keys, place }: Write): void {
    for (const slow of keys.flatMap((key) => [...(this.#slow.get(key) ?? [])])) {
      const isStalled = slow.state === "preparing" && performance.now() - slow.since >= MIN_STALL_MS;
      if (!isStalled || slow.write.place.number > place.number) continue;
      slow.state = "overtaken";
      slow.write.place.leave();
    }
  }

  #replaceEarlier({ written, number }: Write, txn: string): void {
    for (const key of written) {
      // The set is in the order of the calls.
      for (const { write, onWinner } of this.#slow.get(key) ?? []) {
        if (write.number >= number) break;
        write.winner ??= txn;
        onWinner();
      }
    }
  }

  async #commit(operations: Operation[], options: TransactOptions, leftMs: () => number): Promise<Result> {
    const taking = new TurnTaking(this.#engine.capabilities.turns);
    try {
      const entering = taking.enter(operations, [], leftMs() / 2);
      if (entering instanceof Promise) await unlessAborted(options.signal, entering, () => undefined);
      return await taking.send(() => this.#engine.transact(operations, withDeadline(options, leftMs)), [], leftMs);
    } finally {
      taking.leave();
    }
  }
}

function subjectsOf(operations: readonly Operation[]): Pick<Write, "written" | "keys"> {
  const keyOf = (path: string) => fileKey(path.normalize());
  const written = operations.flatMap((one) => ("path" in one ? keyOf(one.path) : (subjectOf(one) ?? [])));
  const sources = operations.flatMap((one) => (one.op === "copyFile" ? keyOf(one.source) : []));
  const keys = sources.length + written.length > 1 ? [...new Set([...written, ...sources])] : written;
  return { written, keys };
}

function withChecks(options: TransactOptions | undefined, checks: readonly Check[]): TransactOptions | undefined {
  return checks.length === 0 ? options : { ...options, checks: [...(options?.checks ?? []), ...checks] };
}

function withDeadline(options: TransactOptions, leftMs: () => number): TransactOptions {
  return { ...options, deadlineMs: Math.max(1, Math.ceil(leftMs())) };
}

function aborted(why: Why): Result {
  return { outcome: "aborted", txn: newId(), why };
}

function late({ keys: [key], options: { deadlineMs = DEFAULT_DEADLINE_MS } }: Write): Why {
  return {
    code: "conflict",
    ...shownSubject(key),
    detail: `the write waited for earlier writes of this process, which did not finish within ${deadlineMs} ms (deadlineMs)`,
    next: "await the earlier writes, or raise deadlineMs",
  };
}

function overtaken({ keys: [key], winner = "" }: Write): Result {
  const detail = "a later write of this process went ahead, because this write was still waiting for its content";
  return aborted({
    code: "conflict",
    ...shownSubject(key),
    winner,
    detail,
    next: "write again only if this content is still wanted",
  });
}

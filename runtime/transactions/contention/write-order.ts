/**
 * Orders the unconditional writes of one process. Writes to one key or file commit in the order of their calls, so the last one wins.
 * A write whose turn does not come while it has enough time left is aborted. A write whose key another client has locked waits in that key's queue.
 */

import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { isHiddenKey, isWithin } from "../../../actors/data/key-order.js";
import type { KeyRange } from "../../../actors/transaction.js";
import { AyesError, type Why } from "../../api/errors.js";
import { DEFAULT_DEADLINE_MS, LIMITS } from "../../api/limits.js";
import type { Check, Operation, Result, TransactOptions } from "../../api/operations.js";
import { CANCELLED, checkSignal, unlessAborted } from "../../async/abort-signals.js";
import { Deadline, ServiceTime, TIMED_OUT, within } from "../../async/deadline.js";
import { type Deferred, deferred } from "../../async/deferred.js";
import { KeyedQueue, type Place } from "../../async/keyed-queue.js";
import { newId } from "../../encoding/ids.js";
import { shownSubject } from "../../encoding/user-keys.js";
import type { Engine } from "../../engines/engine.js";
import { HotKeys } from "../../engines/hot-keys.js";
import { GENERATED_ID, headerKeyIn, withIdAdvice } from "../../engines/idempotency.js";
import { retryBackoffMs } from "../../engines/retries.js";
import { tryOr } from "../../support/thrown-values.js";
import { checkOptions } from "../../validation/transactions.js";
import { NO_ROOM, withinBudget, writesHiddenKey } from "../write-budget.js";
import { type Write as CopiedWrite, copiedWrite } from "./copied-write.js";
import type { KeyedWrites } from "./keyed-writes.js";
import { type SlowWrite, SlowWrites } from "./slow-writes.js";
import { TurnTaking } from "./turn-taking.js";
import { UnknownWrites } from "./unknown-writes.js";
import { type Subjects, subjectsOf, subjectsOfKey } from "./write-subjects.js";

type Send = (deadline: Deadline) => Promise<Result>;

type Write = {
  subjects: Subjects;
  options: TransactOptions;
  /** The number of its first place, which tells the order of the calls. */
  number: number;
  place: Place;
  onlyAdds: boolean;
  /** The later write that has gone ahead and replaced its key. */
  winner?: string;
};

export class WriteOrder {
  readonly #engine: Engine;
  readonly #isEnabled: boolean;
  readonly #keyed: KeyedWrites | undefined;
  readonly #queue = new KeyedQueue();
  readonly #slow = new SlowWrites();
  readonly #unknown: UnknownWrites;
  /** A write reads this when its turn comes, which is right after the write in front of it has added its time. */
  readonly #service = new ServiceTime();
  /** The operations that `transactLater` is waiting for. */
  readonly #preparing = new Set<Deferred<Operation | undefined>>();

  /** A server orders nothing, because its writes come from different clients. */
  constructor(engine: Engine, isEnabled = true, keyed?: KeyedWrites) {
    this.#keyed = keyed;
    this.#engine = engine;
    this.#isEnabled = isEnabled;
    this.#unknown = new UnknownWrites(engine);
  }

  /** `ownChecks` are added by a call such as `files.delete`. They do not make the write conditional. */
  transact(given: readonly Operation[], how?: TransactOptions, ownChecks: readonly Check[] = []): Promise<Result> {
    const header = headerKeyIn(how);
    if (!this.#keyed || !how || !header) return this.#advised(this.#transact(given, how, ownChecks), how);
    return this.#keyed.write(header, given, how, (operations, options, checks) =>
      this.#transact(operations, options, [...ownChecks, ...checks]),
    );
  }

  #advised(running: Promise<Result>, how: TransactOptions | undefined): Promise<Result> {
    const isChosen = how?.id !== undefined && !headerKeyIn(how) && !(GENERATED_ID in how);
    return isChosen && !this.#engine.capabilities.forgetsAborts ? running.then(withIdAdvice) : running;
  }

  #transact(
    given: readonly Operation[],
    how: TransactOptions | undefined,
    ownChecks: readonly Check[],
  ): Promise<Result> {
    const copy = this.#isEnabled ? copiedWrite(given, how) : undefined;
    if (!copy) return this.#engine.transact(given, withChecks(how, ownChecks));
    const send = (): Promise<Result> => this.#sendCopy(copy, ownChecks);
    if (writesHiddenKey(copy.operations[0])) return send();
    return withinBudget(copy.size, send) ?? refusedForMemory(copy.options);
  }

  #sendCopy(copy: CopiedWrite, ownChecks: readonly Check[]): Promise<Result> {
    const { operations } = copy;
    const options = withChecks(copy.options, ownChecks) as TransactOptions;
    const { id, retry } = copy.options;
    const mayWait = this.#orders(copy.options, id !== undefined && retry !== true);
    const subjects = mayWait ? tryOr(undefined, () => subjectsOf(operations)) : undefined;
    if (!subjects) return this.#engine.transact(operations, options);
    if (id !== undefined) return this.#sendOnce(operations, this.#enter(subjects, options));
    // Only an engine with queues for keys commits concurrent additions together. In the others they conflict.
    const onlyAdds = this.#engine.capabilities.turns !== undefined && operations.every(({ op }) => op === "add");
    const write = this.#enter(subjects, options, onlyAdds);
    return this.#inTurn(write, operations);
  }

  /** Orders a write of one key that commits in another way. `run` gets the options with the rest of the deadline. */
  run(key: string, options: TransactOptions, run: (options: TransactOptions) => Promise<Result>): Promise<Result> {
    if (!this.#orders(options)) return run(options);
    return this.#inTurn(this.#enter(subjectsOfKey(key), options), (deadline) => run(withDeadline(options, deadline)));
  }

  /**
   * Takes a place for one key at once, and writes it when `prepare` has made the operation. The deadline starts only then, but the
   * signal applies from the beginning.
   */
  async transactLater(key: string, prepare: () => Promise<Operation>, given?: TransactOptions): Promise<Result> {
    const signal = checkOptions(given).signal as AbortSignal | undefined;
    const { options = {} } = copiedWrite([], given) ?? {};
    if (signal?.aborted) return refused(options);
    const prepared = deferred<Operation | undefined>();
    const start = (): Promise<Operation | undefined> => {
      this.#preparing.add(prepared);
      prepare().then(prepared.resolve, prepared.reject);
      return unlessAborted(signal, prepared.promise, () => undefined).finally(() => this.#preparing.delete(prepared));
    };
    if (this.#orders(options)) return this.#inOrderLater(key, options, start, () => prepared.resolve(undefined));
    const operation = await start();
    return operation ? this.#advised(this.#engine.transact([operation], options), given) : refused(options);
  }

  /** Waits for the earlier writes to a range. Resolves with the reason if they do not end in time. Returns undefined if there are none. */
  awaitEarlier(
    range: KeyRange,
    options: TransactOptions & { deadlineMs: number },
  ): Promise<Why | undefined> | undefined {
    const busy = new Set([...this.#queue.keys(), ...this.#unknown.keys()]);
    const sources = [...busy].filter((key) => !isHiddenKey(key) && isWithin(key, range));
    if (sources.length === 0 || !this.#orders(options)) return undefined;
    // As for the source of a copy, a stalled write to one of these keys is not overtaken.
    const write = this.#enter({ written: [], sources, folders: [] }, options);
    const waiting = this.#wait(write, new Deadline(options.deadlineMs));
    return unlessAborted(options.signal, waiting, () => CANCELLED).finally(write.place.leave);
  }

  /** Rejects the writes that still wait for their content. */
  close(): void {
    for (const { reject } of this.#preparing) reject(new AyesError("closed"));
  }

  async #inOrderLater(
    key: string,
    options: TransactOptions,
    start: () => Promise<Operation | undefined>,
    giveUp: () => void,
  ): Promise<Result> {
    const write = this.#enter(subjectsOfKey(key), options);
    const { subjects, number, place } = write;
    const onReplaced = (winner: string): void => {
      write.winner ??= winner;
      giveUp();
    };
    const slow: SlowWrite = { number, place, since: performance.now(), state: "preparing", onReplaced };
    const remove = this.#slow.add(slow, subjects);
    try {
      const operation = await start();
      if (!operation) return write.winner === undefined ? refused(options) : overtaken(write);
      if (slow.state === "overtaken") write.place = this.#enter(subjects, options).place;
      slow.state = "ready";
      return await this.#inTurn(write, [operation], remove);
    } finally {
      remove();
      write.place.leave();
    }
  }

  /** Whether a write says nothing of what must hold, and may be sent again under another id. */
  #orders(options: TransactOptions, isNamed = options.id !== undefined): boolean {
    const { retry, checks, decision, deadlineMs = 1, signal } = options;
    const hasDeadline = typeof deadlineMs === "number" && deadlineMs > 0 && deadlineMs <= LIMITS.deadlineMs;
    const isValid = hasDeadline && (signal === undefined || tryOr(undefined, () => checkSignal(signal)) !== undefined);
    const mayWait = this.#isEnabled && isValid && !isNamed && retry !== false && decision === undefined;
    return mayWait && (checks === undefined || (Array.isArray(checks) && checks.length === 0));
  }

  #enter(subjects: Subjects, options: TransactOptions, onlyAdds = false): Write {
    const { written, sources, folders } = subjects;
    const own = written.length === 1 && sources.length === 0 ? written : [...new Set([...written, ...sources])];
    const shared = folders.length === 0 ? folders : [...new Set(folders).difference(new Set(own))];
    const place = onlyAdds ? this.#queue.enter([], own) : this.#queue.enter(own, shared);
    return { subjects, options, number: place.number, place, onlyAdds };
  }

  /** Only the engine knows whether an earlier call with this id has committed, so the write is sent even if its turn is late. */
  async #sendOnce(operations: Operation[], { options, place }: Write): Promise<Result> {
    const deadline = new Deadline(options.deadlineMs ?? DEFAULT_DEADLINE_MS);
    try {
      if (place.turn) await unlessAborted(options.signal, within(deadline.leftMs / 2, place.turn), () => undefined);
      return await this.#engine.transact(operations, withDeadline(options, deadline));
    } finally {
      place.leave();
    }
  }

  /** `work` is the operations to commit, or commits in its own way. `onEnd` runs before the next write gets its turn. */
  async #inTurn(write: Write, work: Operation[] | Send, onEnd?: () => void): Promise<Result> {
    const { subjects, options, number, onlyAdds } = write;
    const deadline = new Deadline(options.deadlineMs ?? DEFAULT_DEADLINE_MS);
    try {
      // Without a wait, the write is sent before the call returns, so that it commits even if the store is closed at once.
      if (write.place.turn || this.#unknown.find(subjects, onlyAdds) !== undefined) {
        const why = await unlessAborted(options.signal, this.#wait(write, deadline), () => CANCELLED);
        if (why) return aborted(why);
      }
      if (write.winner !== undefined) return overtaken(write);
      if (this.#slow.hasEarlier(subjects.sources, number)) return aborted(late(write));
      const sentAt = performance.now();
      const result = await (Array.isArray(work) ? this.#commit(work, write, deadline) : work(deadline));
      this.#service.note(performance.now() - sentAt);
      if (result.outcome === "unknown") this.#unknown.add(result.txn, subjects.written, onlyAdds);
      if (hasReplaced(result, subjects)) this.#slow.replaceEarlier(subjects.written, number, result.txn);
      return result;
    } finally {
      onEnd?.();
      write.place.leave();
    }
  }

  /** Resolves with the reason if the turn of the write does not come in time. */
  async #wait(write: Write, deadline: Deadline): Promise<Why | undefined> {
    const { subjects, place, options } = write;
    const isLate = async (ms: number, work: Promise<unknown>) => (await within(ms, work, { ref: false })) === TIMED_OUT;
    if (place.turn && (await isLate(deadline.leftMs / 2, place.turn))) {
      if (options.signal?.aborted) return CANCELLED;
      this.#slow.overtake(subjects, place);
      if (await isLate(deadline.patienceMs(), place.turn)) return late(write);
    }
    const unknown = (): string | undefined => this.#unknown.find(subjects, write.onlyAdds);
    for (let txn = unknown(), tries = 1; txn !== undefined; txn = unknown()) {
      const isOver = await within(deadline.patienceMs(), this.#unknown.lookUp(txn));
      if (isOver === true) continue;
      const backoffMs = retryBackoffMs(tries++);
      if (backoffMs >= deadline.patienceMs() || options.signal?.aborted) return { ...late(write), winner: txn };
      await sleep(backoffMs);
    }
    return deadline.patienceMs(this.#service.ms) > 0 ? undefined : late(write);
  }

  /** Most writes meet no contention, and need no turn. */
  #commit(operations: Operation[], { subjects, options }: Write, deadline: Deadline): Promise<Result> {
    if (subjects.written.some(this.#isHot)) return this.#contend(operations, options, deadline);
    return this.#engine
      .transact(operations, withDeadline(options, deadline))
      .then((result) => (result.outcome === "aborted" ? this.#contend(operations, options, deadline, result) : result));
  }

  readonly #isHot = (key: string): boolean => {
    const { turns } = this.#engine.capabilities;
    return turns !== undefined && HotKeys.of(turns).has(key);
  };

  /** `first` is the result of an attempt that was made without a turn. */
  async #contend(
    operations: Operation[],
    options: TransactOptions,
    deadline: Deadline,
    first?: Result,
  ): Promise<Result> {
    const taking = new TurnTaking(this.#engine.capabilities.turns);
    const patienceMs = (): number => deadline.patienceMs();
    try {
      const entering = first ? undefined : taking.enter(operations, [], patienceMs() / 2);
      if (entering instanceof Promise) await unlessAborted(options.signal, entering, () => undefined);
      const sent = first ? [first] : [];
      const send = async (): Promise<Result> =>
        sent.pop() ?? this.#engine.transact(operations, withDeadline(options, deadline));
      return await taking.send(send, [], patienceMs);
    } finally {
      taking.leave();
    }
  }
}

/** A delete that finds no file has also left its path as the caller wants it. Only `files.delete` has a check and no source. */
function hasReplaced(result: Result, { sources }: Subjects): boolean {
  return result.outcome !== "aborted" || (result.why.code === "check-failed" && sources.length === 0);
}

function withChecks(options: TransactOptions | undefined, checks: readonly Check[]): TransactOptions | undefined {
  return checks.length === 0 ? options : { ...options, checks: [...(options?.checks ?? []), ...checks] };
}

function withDeadline(options: TransactOptions, { deadlineMs }: Deadline): TransactOptions {
  return { ...options, deadlineMs };
}

function aborted(why: Why): Result {
  return { outcome: "aborted", txn: newId(), why };
}

/** An earlier call with the same idempotency key may have committed. */
function refused({ id }: TransactOptions, why: Why = CANCELLED): Result {
  return id === undefined ? aborted(why) : { outcome: "unknown", txn: id, why };
}

/** It waits for a turn of the event loop, so that a caller who retries at once lets the other writes finish. */
export function refusedForMemory(options: TransactOptions = {}): Promise<Result> {
  return setImmediate(refused(options, NO_ROOM));
}

function late({ subjects, options: { deadlineMs = DEFAULT_DEADLINE_MS } }: Write): Why {
  return {
    code: "conflict",
    ...shownSubject(subjects.sources[0] ?? subjects.written[0]),
    detail: `the write waited for earlier writes of this process, which left it too little of its ${deadlineMs} ms (deadlineMs)`,
    next: "await the earlier writes, or raise deadlineMs",
  };
}

function overtaken({ subjects, winner = "" }: Write): Result {
  return aborted({
    code: "conflict",
    ...shownSubject(subjects.written[0]),
    winner,
    detail: "a later write of this process went ahead, because this write was still waiting for its content",
    next: "write again only if this content is still wanted",
  });
}

/**
 * Runs a transaction function until it commits, fails for good, or has had its attempts and its time. Steps with nothing to wait for
 * return undefined, and are not awaited: under an `AsyncLocalStorage`, Node 20 and 22 call hooks for each promise.
 */

import type { Turns } from "../api/cluster/turns.js";
import { AyesError, type Why } from "../api/errors.js";
import type { FileTraffic } from "../api/files.js";
import type { Check, Key, Operation, Result, TransactOptions } from "../api/operations.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../api/reads.js";
import type { FunctionEnd, FunctionOptions, FunctionResult, TransactionFunction } from "../api/transactions.js";
import { CANCELLED, checkSignal, unlessAborted } from "../async/abort-signals.js";
import { shownKey } from "../encoding/user-keys.js";
import { flawOf, mayPass, retryBackoffMs } from "../engines/retries.js";
import type { KeyBranch } from "../participants/database/adapter.js";
import { isReadOnly } from "../participants/read-only.js";
import type { KeyCommit } from "../participants/two-phase-commit.js";
import { compact } from "../support/defined-properties.js";
import { describe } from "../support/json-shape.js";
import { checkNode } from "../validation/requests.js";
import { checkDeadline, checkProtocol, requireFields, requireObject } from "../validation/transactions.js";
import { Attempt } from "./attempt.js";
import { OwnCommit } from "./commit.js";
import { TurnTaking } from "./contention/turn-taking.js";
import { Deadline } from "./deadline.js";
import { type AttemptParties, type Invited, Parties } from "./enlisted.js";
import { Stagings } from "./files/transaction-files.js";
import { requireOutside, Scope } from "./nesting.js";
import { NOTHING, type Wanted } from "./read-set.js";

/** The calls of a cluster that transaction functions are made of. */
export type Ground = Invited & {
  readonly turns?: Turns;
  /** Throws for what can never be committed here, before any store promises. */
  requireFit?(operations: readonly Operation[], checks: readonly Check[]): void;
  /** What it has to commit together with stores, where one of them keeps the keys. */
  keysOf?(operations: readonly Operation[], checks: readonly Check[], txn: string): KeyCommit | Promise<KeyCommit>;
  readonly traffic: FileTraffic;
  /** How much longer a commit takes because its coordinator was told to wait between the phases. */
  readonly pausesMs?: number;
  snapshot(query: SnapshotQuery, options?: ReadOptions, branch?: KeyBranch): Promise<Snapshot>;
  commit(operations: readonly Operation[], options?: TransactOptions): Promise<Result>;
};

type Settings = Omit<FunctionOptions, "maxAttempts" | "deadlineMs"> & { maxAttempts: number; deadlineMs: number };

const FIELDS = ["protocol", "maxAttempts", "deadlineMs", "replica", "signal"];
const DEFAULT_ATTEMPTS = 100;
const MOST_ATTEMPTS = 10_000;
const DEFAULT_MS = 10_000;

/** `key` is one that it will read and write for certain. */
export async function runFunction<T>(
  ground: Ground,
  work: TransactionFunction<T>,
  options?: FunctionOptions,
  key?: Key,
): Promise<FunctionResult<T>> {
  if (typeof work !== "function")
    throw new AyesError("invalid", `transaction() expects a function, not ${describe(work)}`);
  requireOutside();
  const settings = checkFunctionOptions(options);
  const { signal } = settings;
  const deadline = new Deadline(settings.deadlineMs + (ground.pausesMs ?? 0), signal);
  const traffic = deadline.sparing(ground.traffic);
  const stagings = new Stagings(async () => traffic);
  const turns = new TurnTaking(ground.turns);
  const parties = new Parties(ground, deadline.moving, () => deadline.restMs);
  let expected = NOTHING;
  let last: { run: Run; result: FunctionResult<T> } | undefined;
  try {
    if (key !== undefined) await turns.expect(key, deadline.leftMs);
    for (let attempts = 1; !last; attempts += 1) {
      const run = new Run({ ground, settings, deadline, turns }, stagings, parties.attempt(), expected);
      const ended = await run.go(work);
      const pause = retryBackoffMs(attempts);
      const isTooLate = pause + Math.min(LEAST_MS, settings.deadlineMs / 10) >= deadline.leftMs;
      const isLast = attempts >= settings.maxAttempts || !run.mayPass(ended) || isTooLate;
      if (isLast) last = { run, result: { ...ended, attempts } };
      else if ("why" in ended) {
        expected = run.reads;
        await unlessAborted(signal, turns.wait(ended.why, expected.keys, pause, deadline.leftMs), () => undefined);
      }
    }
  } finally {
    turns.leave();
    const releasing = [stagings.release(), parties.release()];
    if (releasing.some(Boolean)) await Promise.all(releasing);
  }
  const finishing = last.result.outcome === "committed" && last.run.finish();
  if (finishing) await finishing;
  return last.result;
}

/** What all attempts of a function share. */
export type Shared = { ground: Ground; settings: Settings; deadline: Deadline; turns: TurnTaking };

class Run {
  readonly #shared: Shared;
  readonly #attempt: Attempt;
  readonly #parties: AttemptParties;
  /** Whether all that it has read is what another function has left. Only its replicas know whether that is still true. */
  #isUnproven = false;

  constructor(shared: Shared, stagings: Stagings, parties: AttemptParties, expected: Wanted) {
    this.#shared = shared;
    this.#parties = parties;
    const { replica: named } = shared.settings;
    const look = async (query: SnapshotQuery, replica: string | undefined) => {
      shared.turns.widen(query.keys ?? []);
      const found = named === undefined ? shared.turns.found(query) : undefined;
      if (found) this.#isUnproven = true;
      return found ?? this.#ask(query, replica);
    };
    this.#attempt = new Attempt(look, stagings, parties, named, expected);
  }

  /** All reads of the function. */
  get reads(): Wanted {
    return this.#attempt.reads;
  }

  /**
   * One attempt. What ends the function for good may rest on what has changed since it was read: then it is why the attempt has
   * failed. Else rejects with what the function throws.
   */
  async go<T>(work: TransactionFunction<T>): Promise<FunctionEnd<T>> {
    let ended: FunctionEnd<T> | { thrown: unknown };
    try {
      ended = await this.#go(work);
    } catch (thrown) {
      ended = { thrown };
    } finally {
      const ending = this.#parties.end();
      if (ending) await ending;
    }
    const isFinal = "thrown" in ended || (ended.outcome === "aborted" && !this.mayPass(ended));
    const why = isFinal ? await this.#changed() : undefined;
    if (why) return { outcome: "aborted", why };
    if ("thrown" in ended) throw ended.thrown;
    return ended;
  }

  async #go<T>(work: TransactionFunction<T>): Promise<FunctionEnd<T>> {
    const attempt = this.#attempt;
    const { ground, turns, deadline } = this.#shared;
    const ended = await this.#call(work);
    if ("why" in ended) return { outcome: "aborted", why: ended.why };
    const { value } = ended;
    if (attempt.onlyReads) {
      // Only its replicas know whether what another function has left is still true. A commit asks them.
      const why = this.#isUnproven ? await this.#changed() : undefined;
      if (why) return { outcome: "aborted", why };
      if (!this.#parties.isUsed) return { outcome: "committed", value };
    }
    const own = new OwnCommit(attempt, this.#shared);
    const { operations, options } = own;
    ground.requireFit?.(operations, options.checks);
    const entering = turns.enter(operations, options.checks, deadline.leftMs);
    const why = entering && (await entering);
    if (why) return { outcome: "aborted", why };
    try {
      const result = await this.#parties.commit(own);
      if (result.outcome === "committed") return { ...result, value };
      turns.distrust();
      return result;
    } finally {
      own.end();
    }
  }

  /** Runs the function. Resolves with the reason if its attempt cannot commit. */
  async #call<T>(work: TransactionFunction<T>): Promise<{ value: T } | { why: Why }> {
    if (this.#shared.settings.signal?.aborted) return { why: CANCELLED };
    const attempt = this.#attempt;
    const scope = new Scope();
    const end = () => {
      attempt.end();
      scope.end();
    };
    let value: T | typeof LATE;
    try {
      value = await this.#shared.deadline.during(
        scope.run(async () => {
          const worked = await work(attempt);
          const writing = attempt.writeJobs();
          if (writing) await writing;
          return worked;
        }),
        LATE,
      );
      if (value !== LATE) attempt.requireWritten();
      end();
    } catch (error) {
      end();
      const why = attempt.flaw ?? this.#parties.explain(error);
      if (why) return { why };
      throw error;
    }
    if (value === LATE) return { why: this.#parties.shortage ?? lateAfter(this.#shared.settings) };
    return attempt.flaw ? { why: attempt.flaw } : { value };
  }

  /** Why what it has read is not true any more. A commit asks the same with its checks. */
  async #changed(): Promise<Why | undefined> {
    const { content, reads } = this.#attempt;
    if (content.read.length === 0) return undefined;
    const [key] = reads.keys;
    const any = key === undefined ? { scans: reads.scans.slice(0, 1) } : { keys: [shownKey(key)] };
    try {
      await this.#ask({ ...any, held: content.read }, undefined);
      return undefined;
    } catch (error) {
      const why = flawOf(error);
      if (why) return why;
      throw error;
    }
  }

  /** Asks a replica, which checks all earlier reads too. */
  async #ask(query: SnapshotQuery, replica: string | undefined): Promise<Snapshot> {
    const { ground, turns, deadline } = this.#shared;
    try {
      const how = compact({ deadlineMs: deadline.readMs, replica });
      const snapshot = await ground.snapshot(query, how, this.#parties.keyBranch);
      this.#isUnproven = false;
      return snapshot;
    } catch (error) {
      turns.distrust();
      throw error;
    }
  }

  /** Runs the work for after the commit, if there is any. */
  finish(): Promise<void> | undefined {
    return this.#attempt.finish();
  }

  /** Whether another attempt may end otherwise. */
  mayPass(ended: FunctionEnd<unknown>): boolean {
    if (ended.outcome !== "aborted" || isReadOnly(ended.why)) return false;
    return mayPass(ended.why, this.#attempt.content.read);
  }
}

const LATE = Symbol("late");
/** The least time for another attempt. A shorter one would end without a reason, and hide that of the one before. */
const LEAST_MS = 100;

function lateAfter({ deadlineMs: ms, signal }: Settings): Why {
  if (signal?.aborted) return CANCELLED;
  return {
    code: "abandoned",
    detail: `the transaction function did not finish within ${ms} ms (deadlineMs)`,
    next: "make the function faster, or raise deadlineMs",
  };
}

function checkFunctionOptions(options: unknown = {}): Settings {
  const record = requireObject(options, "the options");
  requireFields(record, FIELDS, "the options");
  const { protocol, maxAttempts = DEFAULT_ATTEMPTS, deadlineMs = DEFAULT_MS, replica, signal } = record;
  if (
    typeof maxAttempts !== "number" ||
    !Number.isInteger(maxAttempts) ||
    maxAttempts < 1 ||
    maxAttempts > MOST_ATTEMPTS
  ) {
    throw new AyesError(
      "invalid",
      `maxAttempts must be an integer from 1 to ${MOST_ATTEMPTS}, not ${describe(maxAttempts)}`,
    );
  }
  return {
    maxAttempts,
    deadlineMs: checkDeadline(deadlineMs),
    ...(protocol !== undefined && { protocol: checkProtocol(protocol) }),
    ...(replica !== undefined && { replica: checkNode(replica, "replica") }),
    ...(signal !== undefined && { signal: checkSignal(signal) }),
  };
}

/**
 * Runs a transaction function until it commits, fails for good, or has had its attempts and its time. Steps with nothing to wait for
 * return undefined, and are not awaited, which saves a promise for each of them.
 */

import { setImmediate } from "node:timers/promises";
import type { FolderCapabilities } from "../addons/folders/capabilities.js";
import { FolderStagings } from "../addons/folders/staging.js";
import type { JobSink } from "../addons/jobs/job-draft.js";
import { AyesError, type Why } from "../api/errors.js";
import type { Key } from "../api/operations.js";
import type { Snapshot, SnapshotQuery } from "../api/reads.js";
import type { FunctionEnd, FunctionOptions, FunctionResult, TransactionFunction } from "../api/transactions.js";
import { CANCELLED, checkSignal, unlessAborted } from "../async/abort-signals.js";
import { reserveMs, TIMED_OUT } from "../async/deadline.js";
import { requireOutside } from "../async/nesting.js";
import type { Tally } from "../diagnostics/transaction-counts.js";
import { shownKey } from "../encoding/user-keys.js";
import type { Engine } from "../engines/engine.js";
import { flawOf, mayPass, retryBackoffMs } from "../engines/retries.js";
import { Branches } from "../participants/branches.js";
import type { Ended } from "../participants/two-phase-commit.js";
import { compact } from "../support/defined-properties.js";
import { describe } from "../support/json-shape.js";
import { checkInteger } from "../validation/numbers.js";
import { checkNode } from "../validation/requests.js";
import { checkDeadline, checkProtocol, requireFields, requireObject } from "../validation/transactions.js";
import { Attempt } from "./attempt.js";
import { AttemptCommit } from "./commit.js";
import { TurnTaking } from "./contention/turn-taking.js";
import { Enlisted } from "./enlisted.js";
import { FolderDrafts } from "./files/folder-drafts.js";
import { type Stagings, stagingsFor } from "./files/stagings.js";
import { FunctionDeadline } from "./function-deadline.js";
import { writeJobs } from "./job-transaction.js";
import type { NestedCollections } from "./nested-collections.js";
import { FunctionScope } from "./outer-calls.js";
import { NOTHING, type Wanted } from "./read-set.js";
import { BudgetShare, isBudgetUsedUp, NO_ROOM } from "./write-budget.js";
import type { Write } from "./writes/write.js";
import type { Writer } from "./writes/writer.js";

type Settings = Omit<FunctionOptions, "maxAttempts" | "deadlineMs"> & { maxAttempts: number; deadlineMs: number };

const FIELDS = ["protocol", "maxAttempts", "deadlineMs", "replica", "signal"];
const DEFAULT_ATTEMPTS = 100;
const MOST_ATTEMPTS = 10_000;
export const DEFAULT_FUNCTION_MS = 10_000;

/** `key` is one that it will read and write for certain. */
export async function runFunction<T>(
  parts: FunctionParts,
  work: TransactionFunction<T>,
  options?: FunctionOptions,
  key?: Key,
): Promise<FunctionResult<T>> {
  const settings = checkCall(work, options);
  if (isBudgetUsedUp()) return setImmediate({ outcome: "aborted", why: NO_ROOM, attempts: 0 });
  const [{ engine, jobs }, { signal }] = [parts, settings];
  const { participants, folders, commitDelayMs = 0 }: FolderCapabilities = engine.capabilities;
  const deadline = new FunctionDeadline(settings.deadlineMs + commitDelayMs, signal);
  const stagings = stagingsFor(engine, deadline, () => branches);
  const folderStagings = new FolderStagings(deadline.moving);
  const turns = TurnTaking.forFunction(engine);
  const patienceMs = (serviceMs = 0): number => deadline.leftMs - reserveMs(settings.deadlineMs, serviceMs);
  const shared: Shared = { ...parts, settings, deadline, patienceMs, turns, budget: new BudgetShare() };
  let branches: Branches | undefined;
  let expected = NOTHING;
  let last: { run: Run; result: FunctionResult<T> };
  try {
    shared.budget.hold(0);
    if (key !== undefined) await turns.expect(key, patienceMs(turns.serviceMs));
    for (let attempts = 1; ; attempts += 1) {
      branches = participants && new Branches(participants, participants.newTxn(), () => deadline.restMs, branches);
      const enlisted = new Enlisted(new FolderDrafts(folders, folderStagings), branches);
      shared.budget.hold(0);
      const run = new Run(shared, stagings, enlisted, expected);
      const ended = await run.go(work, attempts >= settings.maxAttempts);
      const pause = retryBackoffMs(attempts);
      const isTooLate = pause >= patienceMs() || turns.isCrowdedOut || enlisted.isCrowdedOut;
      last = { run, result: { ...ended, attempts } };
      if (attempts >= settings.maxAttempts || !run.mayPass(ended) || isTooLate || !("why" in ended)) break;
      expected = run.reads;
      stagings.endAttempt();
      const waiting = turns.wait(ended.why, expected.keys, pause, patienceMs(turns.serviceMs), expected.scans);
      await unlessAborted(signal, waiting, () => undefined);
      if (run.isRetryPointless(attempts + 1)) break;
    }
  } finally {
    shared.budget.release();
    turns.leave();
    const releasing = [stagings.release(), folders?.release(folderStagings)];
    if (releasing.some(Boolean)) await Promise.all(releasing);
  }
  const finishing = last.result.outcome === "committed" && last.run.finish();
  if (finishing) await finishing;
  const deleting = jobs.sagas.commits.deletionOf(branches);
  if (deleting) await deleting;
  return last.result;
}

export type FunctionParts = {
  engine: Engine;
  writer: Writer;
  jobs: JobSink;
  nested: NestedCollections;
  /** Counts the attempts, unless the engine does. */
  tally: Tally | undefined;
  /** Is set if the function stands for several updates. */
  batch?: Pick<Write, "batchSize" | "callers">;
  /** See `FunctionCommit`. */
  hasTurn?: boolean;
};

/** What all attempts of a function share. */
export type Shared = FunctionParts & {
  settings: Settings;
  deadline: FunctionDeadline;
  /** How much longer the function may wait for a turn or a retry. */
  patienceMs(serviceMs?: number): number;
  turns: TurnTaking;
  /** Counts the writes of an attempt until the next one begins. */
  budget: BudgetShare;
};

class Run {
  readonly #shared: Shared;
  readonly #attempt: Attempt;
  readonly #enlisted: Enlisted;
  readonly #stagings: Stagings;
  readonly scope: FunctionScope;
  /** Whether all that it has read is what another function has left. Only its replicas know whether that is still true. */
  #isUnproven = false;

  constructor(shared: Shared, stagings: Stagings, enlisted: Enlisted, expected: Wanted) {
    this.#shared = shared;
    this.#enlisted = enlisted;
    this.#stagings = stagings;
    const { replica: named } = shared.settings;
    const look = async (query: SnapshotQuery, replica: string | undefined) => {
      shared.turns.widen(query);
      const found = named === undefined ? shared.turns.found(query) : undefined;
      if (found) this.#isUnproven = true;
      return found ?? this.#ask(query, replica);
    };
    this.#attempt = new Attempt(look, stagings, enlisted, named, expected, shared.budget);
    this.scope = new FunctionScope(shared, this.#attempt);
    const { branches } = enlisted;
    if (branches && branches.coordinator.members.length > 1) this.scope.txn = branches.txn;
    this.#attempt.jobDraft.sink = shared.jobs;
    this.#attempt.nested = shared.nested;
  }

  /** All reads of the function. */
  get reads(): Wanted {
    return this.#attempt.reads;
  }

  /**
   * One attempt. What ends the function for good may rest on what has changed since it was read: then it is why the attempt has
   * failed. Else rejects with what the function throws.
   */
  async go<T>(work: TransactionFunction<T>, isLast: boolean): Promise<FunctionEnd<T>> {
    const startedAt = performance.now();
    let ended: FunctionEnd<T> | { thrown: unknown };
    try {
      ended = await this.#go(work, isLast);
    } catch (thrown) {
      ended = { thrown };
    }
    this.#attempt.jobDraft.end(ended);
    const ending = this.#enlisted.branches?.end();
    if (ending) await ending;
    this.#shared.turns.commit?.end();
    const isFinal = "thrown" in ended || (ended.outcome === "aborted" && !this.mayPass(ended));
    // A cancellation does not depend on what the function has read, and leaves no time to check it.
    const isCancelled = "why" in ended && ended.why.code === CANCELLED.code;
    const why = isFinal && !isCancelled ? await this.#changed() : undefined;
    if (why) ended = { outcome: "aborted", why };
    else if (isFinal || ("outcome" in ended && ended.outcome !== "aborted")) this.scope.onFinal?.();
    if ("thrown" in ended) throw this.#attempt.blameThrown(ended.thrown);
    if (ended.outcome === "aborted") ended = { ...ended, why: this.#attempt.blame(ended.why) };
    const hasOnlyRead = ended.outcome === "committed" && this.#attempt.onlyReads && !this.#enlisted.isUsed;
    if (!hasOnlyRead) this.#shared.tally?.add(ended, performance.now() - startedAt);
    return ended;
  }

  async #go<T>(work: TransactionFunction<T>, isLast: boolean): Promise<FunctionEnd<T>> {
    const attempt = this.#attempt;
    const { engine, turns, patienceMs } = this.#shared;
    const ended = await this.#call(work);
    if ("why" in ended) return { outcome: "aborted", why: ended.why };
    const { value } = ended;
    if (attempt.onlyReads) {
      // Only its replicas know whether what another function has left is still true. A commit asks them.
      const why = this.#isUnproven || attempt.hasOuterReads ? await this.#changed() : undefined;
      if (why) return { outcome: "aborted", why };
      if (!this.#enlisted.isUsed) return { outcome: "committed", value };
    }
    const commit = new AttemptCommit(attempt, this.#shared);
    const { operations, options } = commit;
    engine.capabilities.requireFit?.(operations, options.checks);
    const entering = turns.enter(operations, options.checks, patienceMs(), attempt);
    const why = entering && (await entering);
    // The last attempt tries to commit even at a hot key, because the function could not run again in its turn.
    if (why && !isLast) return { outcome: "aborted", why };
    let result: Ended;
    try {
      result = await commit.run(this.#enlisted);
    } catch (error) {
      throw this.#stagings.explain(error, operations);
    }
    if (result.outcome === "committed") return { ...result, value };
    turns.distrust();
    return result;
  }

  /** Runs the function. Resolves with the reason if its attempt cannot commit. */
  async #call<T>(work: TransactionFunction<T>): Promise<{ value: T } | { why: Why }> {
    if (this.#shared.settings.signal?.aborted) return { why: CANCELLED };
    const attempt = this.#attempt;
    const scope = this.scope;
    const end = () => {
      attempt.end();
      scope.end();
    };
    let value: T | typeof TIMED_OUT;
    let unstored: Why | undefined;
    try {
      value = await this.#shared.deadline.during(
        scope.run(async () => {
          if (this.#shared.turns.commit?.readsAhead) await attempt.readAhead();
          const worked = await work(attempt);
          await attempt.settle();
          const waiting = this.#takeCommitTurn();
          if (waiting) await waiting;
          const writing = writeJobs(attempt, this.#shared, this.#enlisted.branches);
          if (writing) await writing;
          const settling = attempt.settle(false);
          if (settling) await settling;
          const storing = this.#stagings.store(() => (attempt.flaw ? [] : attempt.content.written));
          if (storing) unstored = await storing;
          return worked;
        }),
        TIMED_OUT,
      );
      if (value !== TIMED_OUT) attempt.requireWritten();
      end();
    } catch (error) {
      end();
      const why = attempt.flaw ?? this.#enlisted.branches?.explain(error);
      if (why) return { why };
      throw error;
    }
    if (value === TIMED_OUT) return { why: lateAfter(this.#shared.settings, this.#enlisted.branches?.shortage) };
    const why = attempt.flaw ?? unstored;
    return why ? { why } : { value };
  }

  /** Without keys and jobs, Ayes reads nothing in the function's database. */
  #takeCommitTurn(): Promise<unknown> | undefined {
    const { turns, patienceMs } = this.#shared;
    const { branches } = this.#enlisted;
    if (!turns.commit || !branches?.isOpen || !branches.isUsed) return undefined;
    const { size, jobDraft } = this.#attempt;
    return size.reads + size.checks + size.writes > 0 || !jobDraft.isEmpty
      ? turns.commit.take(patienceMs())
      : undefined;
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
    const { engine, turns, deadline } = this.#shared;
    try {
      const how = compact({ deadlineMs: deadline.readMs, replica });
      const snapshot = await engine.snapshot(query, how, this.#enlisted.branches);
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

  /** After a stall, that attempt would only time out and hide the real reason. The last attempt commits even without its turn. */
  isRetryPointless(attempt: number): boolean {
    const { deadline, turns, settings } = this.#shared;
    return deadline.hasExpired || (turns.staysRefused && attempt < settings.maxAttempts && !settings.signal?.aborted);
  }

  /** Whether another attempt may end otherwise. */
  mayPass(ended: FunctionEnd<unknown>): boolean {
    if (ended.outcome !== "aborted") return false;
    return mayPass(ended.why, this.#attempt.content.read);
  }
}

function lateAfter({ deadlineMs: ms, signal }: Settings, shortage: Why | undefined): Why {
  if (signal?.aborted) return CANCELLED;
  if (shortage) return shortage;
  return {
    code: "abandoned",
    detail: `the transaction function did not finish within ${ms} ms (deadlineMs)`,
    next: "make the function faster, or raise deadlineMs",
  };
}

function checkCall(work: unknown, options: unknown): Settings {
  if (typeof work !== "function")
    throw new AyesError("invalid", `transaction() expects a function, not ${describe(work)}`);
  requireOutside();
  return checkFunctionOptions(options);
}

function checkFunctionOptions(options: unknown = {}): Settings {
  const record = requireObject(options, "the options");
  requireFields(record, FIELDS, "the options");
  const { protocol, maxAttempts = DEFAULT_ATTEMPTS, deadlineMs = DEFAULT_FUNCTION_MS, replica, signal } = record;
  return {
    maxAttempts: checkInteger(maxAttempts, "maxAttempts", 1, MOST_ATTEMPTS),
    deadlineMs: checkDeadline(deadlineMs),
    ...(protocol !== undefined && { protocol: checkProtocol(protocol) }),
    ...(replica !== undefined && { replica: checkNode(replica, "replica") }),
    ...(signal !== undefined && { signal: checkSignal(signal) }),
  };
}

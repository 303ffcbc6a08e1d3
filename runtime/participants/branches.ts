/** The branches of one attempt of a transaction function: it begins them, and hands them to a commit or rolls them back. */

import type { StoreStep } from "../api/cluster/decisions.js";
import { AyesError, reasonOf, type Why } from "../api/errors.js";
import type {
  BranchId,
  BranchOptions,
  CustomBranch,
  DecidingBranch,
  Isolation,
  JoinOptions,
} from "../api/participants.js";
import { Deadline, TIMED_OUT, within } from "../async/deadline.js";
import type { NoticingPromise } from "../async/noticing-promise.js";
import { compact } from "../support/defined-properties.js";
import { describe } from "../support/json-shape.js";
import * as errors from "./branch-errors.js";
import type { Coordinator } from "./coordinator.js";
import { namedError, withTotalWait } from "./error-labels.js";
import { keepAliveWhileStopped } from "./keep-alive.js";
import { LastResource } from "./last-resource.js";
import { afterStatements, requireAllSent } from "./late-statements.js";
import { eitherOf, type Member } from "./member.js";
import { AdapterBranch } from "./sql-branch/branch.js";
import { type KeyBranch, keyBranchOf } from "./sql-branch/key-branch.js";
import type { Gate } from "./sql-branch/statement-gate.js";
import type { Voter } from "./two-phase-commit.js";
import { endAll, TwoPhaseCommit } from "./two-phase-commit.js";
import type { WriteKeysIn } from "./voter.js";
import { VotingBranch } from "./voter.js";

/** Keys are checked under their locks, so each statement must see everything that was committed before it. */
const LATEST = "read committed";
const ISOLATIONS: readonly unknown[] = ["read uncommitted", "read committed", "repeatable read", "serializable"];
/** Our statement timeout expires at most 300 ms before the deadline. A statement that is cancelled earlier has met the application's own limit. */
const OWN_TIMEOUT_MARGIN_MS = 400;

type Begun = CustomBranch<unknown> | DecidingBranch<unknown>;
type Joined = { isolation: Isolation | undefined; begun: Promise<Begun> };

/** The keys of a transaction, where they are rows in the participant `store`. */
export type KeysInBranch = { readonly store: string; readonly write: WriteKeysIn };

export class Branches {
  readonly coordinator: Coordinator;
  readonly #leftMs: () => number;
  readonly #startedAt = performance.now();
  readonly txn: string;
  /** Whether every participant has acknowledged the commit. */
  isCommitted = false;
  /** Whether the wait for a connection has left too little time for the transaction, and so also for a retry. */
  isCrowdedOut = false;
  /** How long a branch may wait for a lock, if that is not the usual share of its deadline. */
  lockMs: number | undefined;
  /** For each branch: when it has begun, and how long it had waited by then. */
  readonly #holds: { member: Member; since: number; waitedMs: number }[] = [];
  readonly #joined = new Map<string, Joined>();
  /** The branches that vote, which are all but that of the deciding database. */
  readonly #voting = new Map<string, CustomBranch<unknown>>();
  readonly #begun = new Map<string, Begun>();
  /** The participants whose `begin` has not returned yet. */
  readonly #beginning = new Set<string>();
  readonly #steps: StoreStep[] = [];
  /** The database that will decide, whether or not it has begun. The next attempt starts with the same one. */
  #decider: Member | undefined;
  #deciding: LastResource | undefined;
  /** The scope that a branch has in its name. */
  #scope: string | undefined;
  #failure: Why | undefined;
  /** The participant whose pool the application has closed. */
  #closedStore: string | undefined;
  /** For each participant that has failed to begin in every attempt so far: when the first of these attempts asked for it. */
  readonly #failingSince: Map<string, number>;
  #stopKeepingAlive: (() => void) | undefined;
  #isOver = false;
  #isEnded = false;
  #isAborted = false;
  /** What the function has thrown. */
  #thrown: unknown;

  /** `txn` is a new id, `leftMs` tells how long the transaction may still take, and `last` is the attempt before. */
  constructor(coordinator: Coordinator, txn: string, leftMs: () => number, last?: Branches) {
    this.coordinator = coordinator;
    this.#decider = last ? last.#decider : coordinator.defaultDecider;
    this.#failingSince = last ? last.#failingSince : new Map();
    this.#leftMs = leftMs;
    this.txn = txn;
  }

  /** How long the transaction may still take. */
  get leftMs(): number {
    return this.#leftMs();
  }

  /** Whether the function has joined a participant. */
  get isUsed(): boolean {
    return this.#joined.size > 0;
  }

  /** Whether a participant is joined and still has its connection. */
  get isOpen(): boolean {
    return this.isUsed && !this.#isEnded;
  }

  /** The branch in the deciding database, if the function has joined one. */
  get deciding(): LastResource | undefined {
    return this.#deciding;
  }

  /** The names of the participants that vote. */
  get voters(): string[] {
    return [...this.#voting.keys()];
  }

  /** Whether a participant will certainly have something to prepare. */
  get hasWritten(): boolean {
    return [...this.#voting.values()].some((branch) => branch.hasWritten);
  }

  /** Why the attempt cannot commit, even if the function catches the error. */
  get failure(): Why | undefined {
    return this.#failure;
  }

  /** Keeps the attempt from committing. The first reason counts. */
  fail(why: Why | undefined): void {
    this.#failure ??= why;
  }

  /** Resolves when a pending `join` of this participant has succeeded or failed. */
  async afterJoin(name: string): Promise<void> {
    await this.#joined.get(name)?.begun.catch(() => undefined);
  }

  /** The branch in the database that holds the keys, if the function has joined it. */
  keyBranchIn(name: string): KeyBranch | undefined {
    const branch = this.#begun.get(name);
    return branch && keyBranchOf(branch);
  }

  /** Begins the branch in this participant, once, and resolves with its handle. */
  async join(name: string, { isolation }: JoinOptions = {}, isBusy?: () => boolean): Promise<unknown> {
    this.#requireOpen();
    if (isolation !== undefined && !ISOLATIONS.includes(isolation)) {
      throw new AyesError("invalid", `isolation must be one of ${ISOLATIONS.join(", ")}, not ${describe(isolation)}`);
    }
    const joined = this.#joined.get(name) ?? this.#begin(name, isolation);
    if (isolation !== undefined && joined.isolation !== isolation) {
      throw errors.joinedBefore(this.coordinator.labelOf(name), joined.isolation);
    }
    const { handle } = await joined.begun;
    this.#requireOpen();
    if (isBusy) for (const { undoLog } of this.#gates) undoLog.isBusy = isBusy;
    return handle;
  }

  /** Calls `undo` if a database is rolled back to a savepoint that exists now. */
  onRollback(undo: () => void): void {
    const gates = this.#gates;
    for (const { undoLog } of gates) undoLog.add(gates.length === 1 ? undo : () => undoLog.spoil());
  }

  /** Fails the transaction if a rollback to a savepoint that exists now comes while `isPending`. */
  refuseRollback(isPending: () => boolean): void {
    for (const { undoLog } of this.#gates) undoLog.add(() => isPending() && undoLog.spoil());
  }

  /** If a change may belong to work that was not rolled back, neither keeping it nor dropping it is safe. */
  requireUnambiguous(): void {
    if (!this.#gates.some(({ undoLog }) => undoLog.isAmbiguous)) return;
    const cause =
      this.#gates.length > 1
        ? "only one of the transaction's databases has rolled back"
        : "was rolled back, and other code of the function ran in parallel";
    const detail = `keys, files, jobs, rows or t.afterCommit() were used during a savepoint, which ${cause}. Nothing was written`;
    throw new AyesError("invalid", detail, { next: "make the call after the nested transaction has ended" });
  }

  /** Explains a timeout of a function that holds a connection while the same pool has none free. */
  get shortage(): Why | undefined {
    const name = [...this.#begun.keys()].find((name) => this.coordinator.isExhausted(name));
    if (name === undefined) return undefined;
    const isSingle = this.coordinator.known(name)?.decider?.keys?.isSingle ?? false;
    return errors.poolExhausted(this.coordinator.labelOf(name), isSingle, performance.now() - this.#startedAt);
  }

  /**
   * Classifies an error of the function, such as a deadlock, so that the function can be retried. If a participant's own statement has
   * failed with the error, only that participant is asked, because another one could mistake the error for its own.
   */
  explain(error: unknown): Why | undefined {
    this.#thrown = error;
    const [own] = [...this.#begun].find(([, branch]) => branch.hasFailedWith?.(error)) ?? [];
    for (const name of own === undefined ? this.#joined.keys() : [own]) {
      const why = this.coordinator.explain(name, error);
      const isEarly = own !== undefined && this.#leftMs() > OWN_TIMEOUT_MARGIN_MS;
      if (why) return isEarly && reasonOf(why) === "statement-timeout" ? undefined : why;
    }
    return undefined;
  }

  /** Refuses all further calls. */
  close(): void {
    this.#isOver = true;
    this.#stopKeepingAlive?.();
  }

  /** The gates of the branches in databases. A custom participant has none. */
  get #gates(): Gate[] {
    return [...this.#begun.values()].flatMap((branch) => (branch instanceof AdapterBranch ? [branch.gate] : []));
  }

  /** The statements that have no answer yet. */
  get pending(): Promise<unknown>[] {
    return this.#isOver ? [] : this.#gates.flatMap((gate) => gate.pending);
  }

  /**
   * Whether a read through the store may use the function's connections. It may not while a cursor occupies one, or where a failure or a
   * rollback could meet it. Nor may it take a snapshot, as it would in InnoDB, because the queries after a later lock would be outdated.
   */
  get canLend(): boolean {
    const isFit = ([name, { isolation }]: [string, Joined]): boolean => {
      const [keys, branch] = [this.coordinator.known(name)?.decider?.keys, this.#begun.get(name)];
      if (!(branch instanceof AdapterBranch)) return true;
      const { streams, failure, undoLog } = branch.gate;
      const usesSnapshot = keys?.dialect?.latest !== undefined || isolation?.startsWith("read ") === false;
      return !streams.ending && (keys?.isSingle || !(usesSnapshot || failure || undoLog.isMarked));
    };
    return this.isOpen && this.#joined.entries().every(isFit);
  }

  get uses(): number {
    return this.#gates.reduce((sum, gate) => sum + gate.uses, 0);
  }

  get failedStatements(): NoticingPromise<unknown>[] {
    return this.#gates.flatMap((gate) => gate.failedStatements);
  }

  requireBegun(): void {
    const [name] = this.#beginning;
    if (name !== undefined) throw errors.joinNotAwaited(name);
  }

  /** The first step of every commit: waits for statements in flight. Throws if a branch would be missing from the commit. */
  seal(): Promise<unknown> {
    this.close();
    if (this.#closedStore !== undefined) throw errors.poolClosed(this.coordinator.labelOf(this.#closedStore));
    this.requireBegun();
    for (const { streams } of this.#gates) streams.endAfter(this.#leftMs());
    return afterStatements(this.#deciding?.branch, this.#leftMs());
  }

  /** The branch in the deciding database, if the function has joined both that database and `keyHolder`. */
  decidingWith(keyHolder: string | undefined): LastResource | undefined {
    return keyHolder === undefined || this.#joined.has(keyHolder) ? this.#deciding : undefined;
  }

  /** Begins the deciding database and then `keyHolder`, as far as the function has not. Resolves with the former, or with why it failed. */
  async beginMissing(keyHolder: string | undefined): Promise<LastResource | Why> {
    try {
      if (!this.#deciding && this.#decider) await this.#begin(this.#decider.name, keyHolder ? LATEST : undefined).begun;
      if (keyHolder && !this.#joined.has(keyHolder)) await this.#begin(keyHolder, LATEST).begun;
    } catch (error) {
      if (this.#failure) return this.#failure;
      throw error;
    }
    if (this.#deciding) return this.#deciding;
    throw new AyesError("invalid", "none of the databases passed to join() can hold the decision log");
  }

  /** Hands the branches to a commit, which must end them. `folders` vote along with them. */
  beginCommit({ keys, folders = [] }: { keys?: KeysInBranch | undefined; folders?: readonly Voter[] }): TwoPhaseCommit {
    const { coordinator, txn } = this;
    this.#isEnded = true;
    return new TwoPhaseCommit(txn, [...this.#votersWith(keys), ...folders], {
      afterVotes: () => requireAllSent(this.#begun, (name) => coordinator.labelOf(name)),
      afterEnd: (outcome, prepared, isAborted) => {
        this.#noteHolds();
        this.#isAborted = isAborted;
        this.isCommitted = outcome === "committed";
        coordinator.ended(txn, outcome, coordinator.judgesOf(prepared, this.#deciding?.member));
        coordinator.tell(txn, this.#steps);
        return this.#deciding?.end();
      },
    });
  }

  /**
   * Rolls everything back, unless a commit has begun. Resolves when the locks of the branches are free. Rejects if an abort has left
   * changes in a database, because a retry would repeat them, and an aborted result would deny them.
   */
  end(): Promise<void> | undefined {
    this.close();
    return this.isOpen ? this.#rollBack() : this.#rejectKeptWrites();
  }

  #rejectKeptWrites(): Promise<never> | undefined {
    if (!this.#isAborted) return undefined;
    for (const [name, branch] of this.#begun) {
      const kept = branch instanceof AdapterBranch && branch.keptWrites?.();
      if (kept) return Promise.reject(errors.notRolledBack(this.coordinator.labelOf(name), kept, this.#thrown));
    }
    return undefined;
  }

  async #rollBack(): Promise<void> {
    this.#isEnded = true;
    for (const { streams } of this.#gates) streams.endAfter(0);
    const [haveEnded] = await Promise.all([endAll(this.#votersWith(undefined), "aborted"), this.#deciding?.end()]);
    this.#noteHolds();
    this.coordinator.ended(this.txn, haveEnded ? "aborted" : "unknown");
    this.#isAborted = true;
    return this.#rejectKeptWrites();
  }

  /** A hold counts only up to the wait before it. Otherwise a few long transactions would get the short ones behind them refused. */
  #noteHolds(): void {
    for (const { member, since, waitedMs } of this.#holds)
      member.holdTime.note(Math.min(performance.now() - since, waitedMs));
  }

  #votersWith(keys: KeysInBranch | undefined): Voter[] {
    return [...this.#voting].map(([name, begun]) => {
      const label = this.coordinator.labelOf(name);
      const note = (is: StoreStep["is"]) => void this.#steps.push({ store: name, at: Date.now(), is });
      const writeKeys = keys?.store === name ? keys.write : undefined;
      const noteRelease = (error: unknown) =>
        this.coordinator.noteTask(name, "committing a read-only transaction", error);
      const branch = new VotingBranch(begun, { label, note, noteRelease, writeKeys, leftMs: this.#leftMs });
      return { name, label, branch, explain: (error) => this.coordinator.explain(name, error) };
    });
  }

  #begin(name: string, isolation: Isolation | undefined): Joined {
    const leftMs = this.#leftMs();
    // The branch times out a little before the function does, so that the error can name the participant.
    const spareMs = Math.min(200, leftMs / 4);
    const deadlineMs = Math.max(1, Math.floor(leftMs - spareMs));
    const options = { deadlineMs, ...compact({ isolation, lockMs: this.lockMs }) };
    this.coordinator.begun(this.txn);
    const askedAt = performance.now();
    const begun = this.#open(name, options, deadlineMs + spareMs / 2).catch((error: unknown) => {
      throw this.#failureToBegin(name, error, askedAt);
    });
    const joined = { isolation, begun };
    this.#joined.set(name, joined);
    return joined;
  }

  #failureToBegin(name: string, error: unknown, askedAt: number): AyesError {
    const label = this.coordinator.labelOf(name);
    if (error instanceof AyesError && error.kind === "request") return namedError(label, error);
    if (errors.isPoolClosed(error)) {
      this.#closedStore = name;
      return errors.poolClosed(label);
    }
    const known = this.isCrowdedOut && error instanceof AyesError ? error.why : this.coordinator.explain(name, error);
    const why = known ?? errors.notBegun(label, error);
    const since = this.#failingSince.get(name);
    this.#failingSince.set(name, since ?? askedAt);
    this.#failure ??= since === undefined ? why : withTotalWait(why, performance.now() - since);
    return new AyesError(this.#failure.code, this.#failure.detail, compact({ next: this.#failure.next }));
  }

  async #open(name: string, options: BranchOptions, withinMs: number): Promise<Begun> {
    const { admission } = this.coordinator;
    let opening: Promise<Begun> | undefined;
    let member = this.coordinator.known(name);
    const deadline = new Deadline(withinMs);
    const open = async () => {
      member ??= await this.coordinator.memberOf(name);
      const [found, decides] = [member, this.#decidesHere(member)];
      const entering = admission.enter(this.txn);
      if (entering) await entering;
      const send = (): Promise<Begun> => {
        if (this.#isEnded) throw errors.alreadyEnded();
        return decides
          ? found.asDecider.begin(this.txn, options)
          : found.asParticipant.begin(this.#idIn(name), options);
      };
      const refuse = (): Promise<Begun> => Promise.reject(this.#tooLate(name, withinMs - deadline.leftMs));
      opening = found.poolQueue.run(deadline, { send, refuse, isServed: () => true });
      return await admission.during(this.txn, name, opening);
    };
    this.#beginning.add(name);
    try {
      const begun = await within(withinMs, open());
      if (this.#isEnded) throw errors.alreadyEnded();
      if (begun === TIMED_OUT || !member) throw this.#tooLate(name, withinMs);
      const [since, waitedMs] = [performance.now(), withinMs - deadline.leftMs];
      member.servedAt = since;
      // A pool serves its oldest request first. Under overload, every transaction would begin at its last moment and time out.
      if (member.poolQueue.size > 0 && deadline.patienceMs(member.holdTime.ms) <= 0)
        throw this.#tooLate(name, waitedMs);
      this.#holds.push({ member, since, waitedMs });
      this.#begun.set(name, begun);
      if (!this.#isOver) this.#stopKeepingAlive ??= keepAliveWhileStopped(this.#begun, this.#leftMs);
      this.#failingSince.delete(name);
      if ("commit" in begun) this.#deciding = this.#lastResource(member, begun);
      else this.#voting.set(name, begun);
      return begun;
    } catch (error) {
      void opening?.then(undo).catch(() => undefined);
      throw error;
    } finally {
      this.#beginning.delete(name);
    }
  }

  /** A participant that has served transactions during the wait is overloaded, and not unavailable. */
  #tooLate(name: string, waitedMs: number): AyesError {
    const isServing = (this.coordinator.known(name)?.servedAt ?? 0) > performance.now() - waitedMs;
    this.isCrowdedOut ||= isServing;
    return (isServing ? errors.overloaded : errors.noResponse)(this.coordinator.labelOf(name), waitedMs);
  }

  /** Whether this participant decides. Throws if the transaction has another one that cannot prepare. */
  #decidesHere(member: Member): boolean {
    const decider = this.#decider;
    if (member === decider) return true;
    if (!member.decides) return false;
    const isJoined = decider !== undefined && this.#joined.has(decider.name);
    if (isJoined && decider.decides) throw eitherOf(decider, member);
    this.#decider = member;
    if (!isJoined && (this.#scope ?? this.coordinator.scopeFor(member)) === this.coordinator.scopeFor(member))
      return true;
    const detail = `${member.label} is the deciding database, so the transaction must join it before any other participant`;
    this.#failure ??= { code: "conflict", detail };
    throw new AyesError("conflict", detail);
  }

  /** The scope is read as late as possible, because it changes when the function joins a deciding database. */
  #idIn(store: string): BranchId {
    const scope = () => {
      this.#scope = this.coordinator.scopeFor(this.#decider);
      return this.#scope;
    };
    return {
      txn: this.txn,
      store,
      get scope() {
        return scope();
      },
    };
  }

  #lastResource(member: Member, branch: DecidingBranch<unknown>): LastResource {
    const { coordinator, txn } = this;
    return new LastResource(member, branch, { coordinator, txn, leftMs: this.#leftMs, shortage: () => this.shortage });
  }

  #requireOpen(): void {
    if (this.#isOver) throw errors.alreadyEnded();
  }
}

/** Rolls back a branch that began after its caller had stopped waiting. */
function undo(begun: Begun): Promise<void> {
  return begun.end("aborted");
}

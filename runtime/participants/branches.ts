/** The branches of one attempt of a transaction function in stores outside of the cluster. */

import type { StoreStep } from "../api/decisions.js";
import { AyesError, type Why } from "../api/errors.js";
import type { Result } from "../api/operations.js";
import type { BranchId, BranchOptions, DecidingBranch, Isolation, JoinOptions, Judge } from "../api/participants.js";
import { TIMED_OUT, within } from "../async/deadline.js";
import { compact } from "../support/defined-properties.js";
import { describe } from "../support/json-shape.js";
import * as errors from "./branch-errors.js";
import type { StoreService } from "./coordinator.js";
import { type KeyBranch, tablesOf } from "./database/adapter.js";
import { namedError, withTotalWait } from "./error-labels.js";
import { afterStatements, requireAllSent } from "./late-statements.js";
import { eitherOf, type Member } from "./member.js";
import type { AnyBranch } from "./method-names.js";
import { traced } from "./traced-branch.js";
import {
  commitTogether,
  type DecidingCluster,
  type Ended,
  endAll,
  endDeciding,
  impatient,
  type KeyCommit,
  refusalOf,
  type Voter,
} from "./two-phase-commit.js";
import { votingOf } from "./voter.js";

/** Has each statement see what was committed before it: keys are checked under their locks. */
const LATEST = "read committed";
const ISOLATIONS: readonly unknown[] = ["read uncommitted", "read committed", "repeatable read", "serializable"];

type Begun = AnyBranch<unknown> | DecidingBranch<unknown>;
/** The store that decides, and its branch. */
type Deciding = { member: Member; branch: DecidingBranch<unknown> };
type Joined = { isolation: Isolation | undefined; begun: Promise<Begun> };

export class Branches {
  readonly #service: StoreService;
  readonly #leftMs: () => number;
  readonly #startedAt = performance.now();
  readonly txn: string;
  readonly #joined = new Map<string, Joined>();
  readonly #voters: Voter[] = [];
  readonly #begun = new Map<string, Begun>();
  /** Stores that have been asked to begin and have not yet. */
  readonly #beginning = new Set<string>();
  readonly #steps: StoreStep[] = [];
  /** The store that decides, as far as the function has shown. The next attempt begins with it. */
  #decider: Member | undefined;
  #deciding: DecidingBranch<unknown> | undefined;
  /** The scope that a branch has in its name. */
  #scope: string | undefined;
  #keys: KeyCommit | undefined;
  #flaw: Why | undefined;
  /** The store whose pool the program has closed. */
  #closedStore: string | undefined;
  /** For each participant that has failed to begin in every attempt so far: when the first of these attempts asked for it. */
  readonly #failingSince: Map<string, number>;
  #isOver = false;
  #isEnded = false;

  /** `txn` is a new id, `leftMs` tells how long the transaction may still take, and `last` is the attempt before. */
  constructor(service: StoreService, txn: string, leftMs: () => number, last?: Branches) {
    this.#service = service;
    this.#decider = last ? last.#decider : service.home;
    this.#failingSince = last ? last.#failingSince : new Map();
    this.#leftMs = leftMs;
    this.txn = txn;
  }

  /** Whether the function has joined a store. */
  get isUsed(): boolean {
    return this.#joined.size > 0;
  }

  /**
   * The open branch in the database that holds the keys, if the function has joined that database. Throws if the key tables are
   * not ready. After the rollback the connection is back in its pool, so there is no branch.
   */
  get keyBranch(): KeyBranch | undefined {
    const { keys, home } = this.#service;
    if (!home || !this.isUsed || this.#isEnded) return undefined;
    return this.#begun.get(keys.ready.member.name) as unknown as KeyBranch | undefined;
  }

  /** Why it cannot commit, also if the function catches the error. */
  get flaw(): Why | undefined {
    return this.#flaw;
  }

  /** Begins the branch in this store, once, and resolves with its handle. */
  async join(name: string, { isolation }: JoinOptions = {}): Promise<unknown> {
    this.#requireOpen();
    if (isolation !== undefined && !ISOLATIONS.includes(isolation)) {
      throw new AyesError("invalid", `isolation must be one of ${ISOLATIONS.join(", ")}, not ${describe(isolation)}`);
    }
    const joined = this.#joined.get(name) ?? this.#begin(name, isolation);
    if (isolation !== undefined && joined.isolation !== isolation) {
      throw errors.joinedBefore(this.#service.labelOf(name), joined.isolation);
    }
    const { handle } = await joined.begun;
    this.#requireOpen();
    return handle;
  }

  /** Why the function may have waited in vain: it holds a connection, and has asked its pool for another one. */
  get shortage(): Why | undefined {
    const name = [...this.#begun.keys()].find((name) => this.#service.isExhausted(name));
    if (name === undefined) return undefined;
    const isSingle = tablesOf(this.#service.known(name)?.decider)?.isSingle ?? false;
    return errors.poolExhausted(this.#service.labelOf(name), isSingle, performance.now() - this.#startedAt);
  }

  /**
   * Explains an error of the function that is due to others, so that it can run again. The store says so whose statement has
   * failed: others would take it for their own.
   */
  explain(error: unknown): Why | undefined {
    const [own] = [...this.#begun].find(([, branch]) => branch.hasFailedWith?.(error)) ?? [];
    for (const name of own === undefined ? this.#joined.keys() : [own]) {
      const why = this.#service.explain(name, error);
      if (why) return why;
    }
    return undefined;
  }

  /** Refuses all further calls. */
  close(): void {
    this.#isOver = true;
  }

  /**
   * Commits: all promise, `cluster` decides for the stores that have promised, all end. `others` vote and end along with them.
   * When a store decides, `cluster` promises, too. Without a cluster it is not asked, and one of the stores has the keys.
   */
  async commit(cluster: DecidingCluster, others: readonly Voter[] = [], keys?: KeyCommit): Promise<Ended> {
    this.close();
    this.#requireAwaited();
    this.#keys = keys;
    const { home } = this.#service;
    try {
      await afterStatements(this.#deciding, this.#leftMs());
      if (home && !this.#hasBegun(keys)) await this.#beginRest(home, keys);
      const deciding = this.#deciding && this.#decider && { member: this.#decider, branch: this.#deciding };
      const voters = [...this.#voters, ...others];
      if (deciding && (voters.length > 0 || !home)) await this.#start(deciding);
      this.#isEnded = true;
      this.#foresee(cluster, deciding);
      let judges: readonly Judge[] = [];
      const { result, isOver } = await commitTogether<Ended>(this.txn, voters, (promised) => {
        requireAllSent(this.#begun, (name) => this.#service.labelOf(name));
        const stores = promised.filter((voter) => !others.includes(voter)).map(({ store }) => store);
        judges = this.#service.judgesOf(stores, deciding?.member);
        if (!deciding) return cluster.decide(stores);
        return home ? this.#commitIn(deciding, stores) : this.#decideIn(deciding, stores, cluster);
      });
      this.#service.ended(this.txn, isOver ? result.outcome : "unknown", judges);
      const position = result.outcome === "committed" ? keys?.committed() : undefined;
      return { ...result, ...compact({ position }) };
    } catch (error) {
      if (!this.#isEnded && this.#flaw) return { outcome: "aborted", txn: this.txn, why: this.#flaw };
      this.#service.ended(this.txn, "unknown");
      throw error;
    } finally {
      this.#service.tell(this.txn, this.#steps);
      await endDeciding(this.#deciding);
    }
  }

  /** Has the store that decides begin before any promise: its own start tells how old the transaction is. */
  async #start({ branch, member: { name, label } }: Deciding): Promise<void> {
    try {
      const starting = branch.start?.();
      if (!starting) return;
      const leftMs = this.#leftMs();
      if ((await within(leftMs, starting)) === TIMED_OUT) throw errors.noResponse(label, leftMs);
    } catch (error) {
      this.#flaw ??= refusalOf(error, label, this.#service.explain(name, error));
      throw error;
    }
  }

  /** Has the one that decides work while the stores vote. */
  #foresee(cluster: DecidingCluster, deciding: Deciding | undefined): void {
    const names = this.#voters.map(({ store }) => store);
    // The row names the position at which the cluster has promised. Beside keys it goes in their message.
    const isEarly = names.length > 0 && !this.#service.canPromise && this.#keys?.store !== deciding?.member.name;
    if (deciding && isEarly) deciding.branch.foresee?.(names);
    else if (!deciding && this.#hasWritten) cluster.foresee?.(names);
  }

  /** Whether the store that decides has begun, and that of the keys. */
  #hasBegun(keys: KeyCommit | undefined): boolean {
    return this.#deciding !== undefined && (!keys || this.#joined.has(keys.store));
  }

  /** Begins the store that decides, then that of the keys. */
  async #beginRest(home: Member, keys: KeyCommit | undefined): Promise<void> {
    if (!this.#deciding) await this.#begin((this.#decider ?? home).name, keys && LATEST).begun;
    if (keys && !this.#joined.has(keys.store)) await this.#begin(keys.store, LATEST).begun;
  }

  /** Undoes everything, unless `commit` was called. Resolves when the locks of the branches are free. */
  end(): Promise<void> | undefined {
    this.close();
    return this.#isEnded || !this.isUsed ? undefined : this.#undo();
  }

  async #undo(): Promise<void> {
    this.#isEnded = true;
    const [isOver] = await Promise.all([endAll(this.#voters, "aborted"), endDeciding(this.#deciding)]);
    this.#service.ended(this.txn, isOver ? "aborted" : "unknown");
  }

  #begin(name: string, isolation: Isolation | undefined): Joined {
    const leftMs = this.#leftMs();
    // A little less than there is, so that the function still hears why a store does not answer.
    const spareMs = Math.min(200, leftMs / 4);
    const deadlineMs = Math.max(1, Math.floor(leftMs - spareMs));
    const options = { deadlineMs, ...(isolation !== undefined && { isolation }) };
    this.#service.begun(this.txn);
    const askedAt = performance.now();
    const begun = this.#open(name, options, deadlineMs + spareMs / 2).catch((error: unknown) => {
      throw this.#failureToBegin(name, error, askedAt);
    });
    const joined = { isolation, begun };
    this.#joined.set(name, joined);
    return joined;
  }

  #failureToBegin(name: string, error: unknown, askedAt: number): AyesError {
    const label = this.#service.labelOf(name);
    if (error instanceof AyesError && error.kind === "request") return namedError(label, error);
    if (errors.isPoolClosed(error)) {
      this.#closedStore = name;
      return errors.poolClosed(label);
    }
    const why = this.#service.explain(name, error) ?? errors.notBegun(label, error);
    const since = this.#failingSince.get(name);
    this.#failingSince.set(name, since ?? askedAt);
    this.#flaw ??= since === undefined ? why : withTotalWait(why, performance.now() - since);
    return new AyesError(this.#flaw.code, this.#flaw.detail, compact({ next: this.#flaw.next }));
  }

  async #open(name: string, options: BranchOptions, withinMs: number): Promise<Begun> {
    const { admission } = this.#service;
    let opening: Promise<Begun> | undefined;
    const open = async () => {
      const member = this.#service.known(name) ?? (await this.#service.memberOf(name));
      const decides = this.#decidesHere(member);
      const entering = admission.enter(this.txn);
      if (entering) await entering;
      if (this.#isEnded) throw errors.alreadyEnded();
      opening = decides
        ? member.asDecider.begin(this.txn, options)
        : member.asParticipant.begin(this.#idIn(name), options);
      return await admission.during(this.txn, name, opening);
    };
    this.#beginning.add(name);
    try {
      const begun = await within(withinMs, open());
      if (this.#isEnded) throw errors.alreadyEnded();
      if (begun === TIMED_OUT) throw errors.noResponse(this.#service.labelOf(name), withinMs);
      this.#begun.set(name, begun);
      this.#failingSince.delete(name);
      if ("commit" in begun) this.#deciding = begun;
      else this.#voters.push(this.#voterOf(name, begun));
      return begun;
    } catch (error) {
      void opening?.then(undo).catch(() => undefined);
      throw error;
    } finally {
      this.#beginning.delete(name);
    }
  }

  /** Whether this store decides. Throws when the transaction has another one that cannot promise. */
  #decidesHere(member: Member): boolean {
    const decider = this.#decider;
    if (member === decider) return true;
    if (!member.decides) return false;
    const isJoined = decider !== undefined && this.#joined.has(decider.name);
    if (isJoined && decider.decides) throw eitherOf(decider, member);
    this.#decider = member;
    if (!isJoined && (this.#scope ?? this.#service.scopeFor(member)) === this.#service.scopeFor(member)) return true;
    const detail = `${member.label} is the deciding database, so the transaction must join it before any other participant`;
    this.#flaw ??= { code: "conflict", detail };
    throw new AyesError("conflict", detail);
  }

  /** Names a branch, as late as its store lets it be named. */
  #idIn(store: string): BranchId {
    const scope = () => {
      this.#scope = this.#service.scopeFor(this.#decider);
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

  /** Whether a store will certainly have something to promise. */
  get #hasWritten(): boolean {
    return [...this.#begun.values()].some((branch) => "hasWritten" in branch && branch.hasWritten);
  }

  #voterOf(store: string, branch: AnyBranch<unknown>): Voter {
    const voting = votingOf(branch, () => (this.#keys?.store === store ? this.#keys : undefined));
    const seen = traced(voting, store, (step) => void this.#steps.push(step));
    const label = this.#service.labelOf(store);
    return {
      store,
      label,
      branch: impatient(seen, label, this.#leftMs),
      explain: (error) => this.#service.explain(store, error),
    };
  }

  /** Has the store decide, after the cluster has promised. */
  async #decideIn(at: Deciding, promised: readonly string[], cluster: DecidingCluster): Promise<Ended> {
    const { name: store, scope = "" } = at.member;
    let refused: Result | undefined;
    const commit = async (position?: string) => {
      const parties = position === undefined ? promised : [...promised, this.#service.share(this.txn, position)];
      const result = await this.#commitIn(at, parties);
      if (result.outcome !== "aborted") return result.outcome;
      refused = result;
      throw new AyesError(result.why.code, result.why.detail, compact({ next: result.why.next }));
    };
    // Where the cluster cannot promise, stores have promised to the one that decides.
    return cluster
      .decide(this.#service.canPromise ? promised : [], { scope, store, commit })
      .catch((error: unknown) => {
        if (refused) return refused;
        throw error;
      });
  }

  async #commitIn({ branch, member }: Deciding, promised: readonly string[]): Promise<Result> {
    const { txn } = this;
    const { name, label } = member;
    try {
      const entering = this.#keys?.store === name && this.#keys.enter(branch as unknown as KeyBranch);
      const lockMs = entering ? this.#leftMs() : 0;
      if (entering && (await within(lockMs, entering)) === TIMED_OUT) {
        return { outcome: "aborted", txn, why: this.shortage ?? errors.keysLocked(label, lockMs) };
      }
      const leftMs = this.#leftMs();
      const outcome = await within(leftMs, branch.commit(promised));
      if (outcome === "committed") return { outcome, txn };
      const why = errors.unconfirmed(label, outcome === TIMED_OUT ? leftMs : undefined);
      return await this.#service.judged({ outcome: "unknown", txn, why }, this.#leftMs(), member.decider);
    } catch (error) {
      return { outcome: "aborted", txn, why: refusalOf(error, label, this.#service.explain(name, error)) };
    }
  }

  #requireOpen(): void {
    if (this.#isOver) throw errors.alreadyEnded();
  }

  /** A store that begins too late, or cannot, would be missing in the commit. */
  #requireAwaited(): void {
    if (this.#closedStore !== undefined) throw errors.poolClosed(this.#service.labelOf(this.#closedStore));
    const [name] = this.#beginning;
    if (name !== undefined) throw errors.joinNotAwaited(name);
  }
}

/** Undoes a branch that began when nobody waited for it any more. */
function undo(begun: Begun): Promise<void> {
  return begun.end("aborted");
}

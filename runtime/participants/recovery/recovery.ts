/**
 * Ends what was promised and left behind: by a program that died, by a function that overran, or while a store was away. It
 * asks the decider, which rules out whatever is not decided: so asking too early costs an abort, never agreement.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Claim, LeftBranch, StoreReport } from "../../api/cluster/decisions.js";
import { AyesError } from "../../api/errors.js";
import type { CustomParticipant, Decision, Ending, Judge, PreparedBranch } from "../../api/participants.js";
import { Rounds } from "../../async/background-loop.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { SingleFlight } from "../../async/single-flight.js";
import { ageOf } from "../../encoding/ids.js";
import { compact } from "../../support/defined-properties.js";
import { clusterAt, positionIn, RULED_OUT_S } from "../decision-rows.js";
import { factsOf, withinText } from "../error-labels.js";
import type { Member } from "../member.js";
import { isInOtherDatabase, OTHER_DATABASE } from "./other-databases.js";

/**
 * How often to look, also when all is quiet: a store may promise long after nobody waits for it any more, and after a crash a
 * server can have promises again that had ended.
 */
const LOOK_MS = 1000;
/** How often to scan a database that takes part in no two-phase commit of this process, while nothing is wrong. */
const IDLE_MS = 30_000;
/** How long a look waits for each answer. */
const ANSWER_MS = 12_000;
/** Questions without an answer from which a store is asked no more: each may keep a connection of its pool. */
const HANGING_MOST = 3;
/** How long a promise of a living program is left alone. Seen from here, since clocks may differ. */
const HELD_MS = 15_000;
/** How long a program waits at its end for what it has left behind, and how often it looks then. */
const CLOSING_MS = 3000;
const AGAIN_MS = 50;
/** How often to look for decisions that nobody needs, and to renew a report. */
const SELDOM_MS = 20_000;
/** How often to report when there is nothing new: the answer tells whether the cluster traces. */
const REPORT_MS = 5000;
/** The age of a promise to another decider from which that one may be lost, and the same when its program is gone. */
const STRANGE_MS = 60_000;
const DESERTED_MS = 5000;
/** Branches that a report names for each store. */
const NAMED = 100;

/** How long a commit is kept that may be asked for: by a program that has lost its answer, and slept, or for a promise that turns up. */
const KEPT_S = RULED_OUT_S;

export type RecoveryOptions = {
  members: readonly Member[];
  /** The cluster that decides, unless a store does. */
  scope?: string;
  judge?: Judge;
  /** Whether no other program can have promised anything under this scope. */
  isAlone: boolean;
  /** Whether prepared transactions are only listed, and decisions are never deleted. */
  isReadOnly?: boolean;
  /** Whether a transaction is under way here. */
  isLive(txn: string): boolean;
  /** Logs a task that keeps failing. `error` is undefined after a success. */
  note(task: string, error: unknown): void;
  /** Deletes decisions, and logs a failure. */
  forget(judge: Judge, txns: readonly string[]): Promise<void>;
  /** Resolves with what replicas of the cluster wait for. */
  report(stores: readonly StoreReport[]): Promise<readonly Claim[]>;
  /** Tells the cluster how a store has decided. */
  settle(txn: string, ending: Ending, position: string | undefined): Promise<void>;
};

/** A commit, and who keeps it. */
type Kept = Decision & { judge: Judge };
/** What a look has found at a store before it asked for promises. */
type Visit = { kept: readonly Kept[]; problem?: string };

/** A report that is being written. */
type Seen = StoreReport & { promised: LeftBranch[]; renamed: PreparedBranch[]; strange: LeftBranch[] };
/** What a scan knows so far: when earlier scans first saw each transaction, and what each participant has listed. */
type Scan = { before: ReadonlyMap<string, number>; listed: Map<string, readonly PreparedBranch[]> };

export class Recovery {
  readonly #options: RecoveryOptions;
  readonly #rounds = new Rounds(() => this.look().then((seen) => this.#pauseAfter(seen)));
  /** When each promise that others may still end was first seen here. */
  #firstSeen = new Map<string, number>();
  readonly #looking = new SingleFlight<readonly StoreReport[]>();
  #lookedForRestsAt = Number.NEGATIVE_INFINITY;
  #reportedAt = Number.NEGATIVE_INFINITY;
  #hadNews = false;
  /** When a transaction was left to recovery. Its store may promise yet. */
  #leftAt = Number.NEGATIVE_INFINITY;
  /** How many questions of earlier looks have no answer yet, by store. */
  readonly #hanging = new Map<string, number>();
  /** Commits that were carried out here, by transaction: the names of the stores, as they were when they promised. */
  readonly #ended = new Map<string, Set<string>>();

  constructor(options: RecoveryOptions) {
    this.#options = options;
  }

  /** Notes that a transaction is left to this, and may turn up in a store soon. */
  noteLeft(): void {
    this.#leftAt = performance.now();
  }

  /** Looks soon: something was left behind. */
  wake(afterMs = 0): void {
    this.#rounds.wake(afterMs);
  }

  /** Notes a failure that may be an outage, so that the next scan logs the outage and its end. */
  noteFailure(): void {
    this.#rounds.wake(LOOK_MS);
  }

  /** Looks at all stores, ends what can be ended, and reports the rest. Never rejects. */
  look(): Promise<readonly StoreReport[]> {
    return this.#looking.run(() => this.#look());
  }

  /** Has the next look take in, and report, what is seldom looked at. */
  lookForAll(): void {
    this.#lookedForRestsAt = Number.NEGATIVE_INFINITY;
    this.#reportedAt = Number.NEGATIVE_INFINITY;
  }

  /** Calls this once no look is under way. */
  whenIdle(then: () => void): void {
    if (this.#looking.running) void this.#looking.running.then(then, then);
    else then();
  }

  /**
   * Stops, when what this program has left behind is ended and reported, as far as stores answer: perhaps nobody looks after
   * it. Resolves with the stores that still hold promises of it.
   */
  async close(): Promise<string[]> {
    await within(
      CLOSING_MS,
      this.#rounds.close().then(() => this.#looking.running),
    );
    const until = performance.now() + CLOSING_MS;
    for (;;) {
      const mayCome = performance.now() - this.#leftAt < LOOK_MS;
      const seen = this.#hadNews || mayCome ? await within(LOOK_MS, this.look()) : [];
      const left =
        seen === TIMED_OUT ? [] : seen.filter(({ promised }) => this.#options.isAlone && promised.length > 0);
      if ((left.length === 0 && !mayCome) || performance.now() > until) return left.map(({ store }) => store);
      await sleep(AGAIN_MS);
    }
  }

  /** Those that can say how a transaction has ended, by the scope under which it was promised. */
  get judges(): ReadonlyMap<string, Judge> {
    const { members, scope, judge } = this.#options;
    const judges = new Map<string, Judge>();
    for (const { scope, decider } of members) if (scope !== undefined && decider) judges.set(scope, decider);
    return scope !== undefined && judge ? judges.set(scope, judge) : judges;
  }

  async decisions(): Promise<Decision[]> {
    return (await Promise.all([...this.judges.values()].map((judge) => judge.decisions()))).flat();
  }

  /** A single database without a cluster commits in one phase, so no instance with the same databases leaves a prepared transaction. */
  #pauseAfter(seen: readonly StoreReport[]): number {
    const { members, judge } = this.#options;
    const isQuiet = seen.every(({ problem, promised }) => problem === undefined && promised.length === 0);
    return members.length === 1 && !judge && isQuiet ? IDLE_MS : LOOK_MS;
  }

  async #look(): Promise<readonly StoreReport[]> {
    const { members, judge } = this.#options;
    const scan: Scan = { before: this.#firstSeen, listed: new Map() };
    this.#firstSeen = new Map();
    const isTime = performance.now() - this.#lookedForRestsAt >= SELDOM_MS;
    // Read first: a commit that is known now has promised already, so a store that lists no promise has ended it.
    const ofCluster = isTime && judge ? await keptBy(judge).catch(() => []) : [];
    const visits = await Promise.all(members.map((member) => this.#visit(member, isTime)));
    const old = [ofCluster, ...visits.map(({ kept }) => kept)].flat().filter(({ txn }) => !this.#options.isLive(txn));
    const seen = await Promise.all(members.map((member, index) => this.#examine(member, visits[index]?.problem, scan)));
    if (isTime) this.#lookedForRestsAt = performance.now();
    const elsewhere = seen.flatMap((one) => this.#noteElsewhere(one, scan));
    const held = new Set([...seen.flatMap(({ promised }) => promised), ...elsewhere].map(({ txn }) => txn));
    const answering = new Set(seen.filter(({ problem }) => problem === undefined).map(({ store }) => store));
    await this.#forget(old.filter((commit) => !held.has(commit.txn) && this.#isOver(commit, answering)));
    await this.#report(seen);
    return seen;
  }

  /** Reads the commits that a store keeps. One that decides is asked each time, so that it is noticed when it goes away. */
  async #visit(member: Member, isTime: boolean): Promise<Visit> {
    try {
      return await this.#answerOf(member.name, async () => {
        if (member.decides === undefined) await member.examine();
        const { decider, scope, participant } = member;
        const isAsked = decider && scope !== undefined && (isTime || !participant);
        if (!isAsked) return { kept: [] };
        const kept = await keptBy(decider);
        await member.refreshScope();
        return { kept };
      });
    } catch (error) {
      return { kept: [], problem: factsOf(error) };
    }
  }

  /**
   * Whether nobody will ask for a commit any more. That a store lists no promise is no proof for a while: MariaDB can lose sight of one
   * until it is started again.
   */
  #isOver({ txn, stores: all, judge }: Kept, answering: ReadonlySet<string>): boolean {
    const ended = this.#ended.get(txn);
    const { isAlone, scope = "" } = this.#options;
    const position = positionIn(scope, all);
    // The cluster is told before a commit is forgotten.
    const stores = position === undefined ? all : all.filter((store) => store !== clusterAt(position));
    if (isAlone && judge === this.#options.judge && stores.every((store) => ended?.has(store))) return true;
    return ageOf(txn) > KEPT_S * 1000 && stores.every((store) => answering.has(store) || ended?.has(store));
  }

  async #forget(commits: readonly Kept[]): Promise<void> {
    if (this.#options.isReadOnly) return;
    for (const judge of new Set(commits.map((commit) => commit.judge))) {
      const over = commits.filter((commit) => commit.judge === judge);
      const txns = over.map(({ txn }) => txn);
      await this.#tell(over)
        .then(() => this.#options.forget(judge, txns))
        .catch(() => undefined);
      for (const txn of txns) this.#ended.delete(txn);
    }
  }

  /** Has the cluster know of the commits in which it takes part. */
  async #tell(commits: readonly Decision[]): Promise<void> {
    const { scope = "", settle } = this.#options;
    const told = commits.map(({ txn, stores }) => {
      const position = positionIn(scope, stores);
      return position === undefined ? undefined : settle(txn, "committed", position);
    });
    await Promise.all(told);
  }

  /** Waits for an answer of a store, but not for ever: the line of a connection can be dead without a word. */
  async #answerOf<Answer>(store: string, ask: () => Promise<Answer>): Promise<Answer> {
    const hanging = this.#hanging.get(store) ?? 0;
    if (hanging < HANGING_MOST) {
      const asking = ask();
      const answer = await within(ANSWER_MS, asking);
      if (answer !== TIMED_OUT) return answer;
      this.#hanging.set(store, hanging + 1);
      const settle = () => void this.#hanging.set(store, (this.#hanging.get(store) ?? 1) - 1);
      asking.then(settle, settle);
    }
    throw new AyesError("store-away", `no response ${withinText(ANSWER_MS)}`);
  }

  async #examine(member: Member, problem: string | undefined, { before, listed }: Scan): Promise<Seen> {
    const { name: store, participant, scope } = member;
    const recovered = { committed: 0, aborted: 0 };
    const seen = { store, promised: [], renamed: [], strange: [], recovered, ...compact({ scope, problem }) };
    if (!participant || problem !== undefined) return seen;
    try {
      const all = await this.#answerOf(store, () => participant.prepared());
      listed.set(store, all);
      const own = all.filter(({ isElsewhere }) => !isElsewhere);
      const orphans = await this.#orphansAmong(own);
      for (const branch of own) {
        const isHeld = orphans?.has(branch.txn) ? false : branch.isHeld;
        await this.#treat(participant, branch, this.#isLeft(branch, isHeld, before), seen);
      }
      return seen;
    } catch (error) {
      return { ...seen, problem: factsOf(error) };
    }
  }

  /** Reports the branches in databases that this process was not given. Returns them all, because their decisions must stay. */
  #noteElsewhere({ store, strange }: Seen, { listed }: Scan): PreparedBranch[] {
    const all = [...listed.values()].flat();
    const found = (listed.get(store) ?? []).filter((branch) => isInOtherDatabase(branch, all));
    for (const branch of found.filter(isLost))
      strange.push(this.judges.has(branch.scope) ? { ...branch, problem: OTHER_DATABASE } : branch);
    return found;
  }

  /** Ends a promise that was left behind, if somebody here can say how, and notes what became of it. */
  async #treat(
    participant: CustomParticipant<unknown>,
    branch: PreparedBranch,
    isLeft: boolean,
    seen: Seen,
  ): Promise<void> {
    const judge = this.judges.get(branch.scope);
    if (!judge) {
      const silent = this.#options.members.find(({ decides }) => decides === undefined);
      if (silent)
        seen.promised.push({ ...branch, problem: `the decision may be in ${silent.label}, which is unavailable` });
      else if (isLost(branch)) seen.strange.push(branch);
      return;
    }
    const problem = isLeft ? await this.#end(seen, participant, branch, judge) : undefined;
    if (!isLeft || problem !== undefined) seen.promised.push({ ...branch, ...compact({ problem }) });
    else if (branch.store !== seen.store) seen.renamed.push(branch);
  }

  /** Asks the cluster for programs that are gone, where the store cannot tell. */
  async #orphansAmong(promised: readonly PreparedBranch[]): Promise<ReadonlySet<string> | undefined> {
    const { judge, scope, isLive, isAlone } = this.#options;
    const asked = promised.filter((one) => one.scope === scope && one.isHeld !== false && !isLive(one.txn));
    if (isAlone || asked.length === 0) return undefined;
    return judge?.orphans?.(asked.map(({ txn }) => txn)).catch(() => undefined);
  }

  /** Whether the program that has begun a transaction will not end it any more. */
  #isLeft({ txn, scope }: PreparedBranch, isHeld: boolean | undefined, before: ReadonlyMap<string, number>): boolean {
    const { isLive, isAlone, isReadOnly } = this.#options;
    if (isReadOnly || isLive(txn)) return false;
    if ((isAlone && scope === this.#options.scope) || isHeld === false) return true;
    const since = before.get(txn) ?? performance.now();
    this.#firstSeen.set(txn, since);
    return performance.now() - since >= HELD_MS;
  }

  /** Ends a promise as the decider says. Resolves with the reason when that cannot be done now. */
  async #end(
    { store: name, recovered }: Seen,
    participant: CustomParticipant<unknown>,
    { scope, txn, store }: PreparedBranch,
    judge: Judge,
  ): Promise<string | undefined> {
    try {
      const { ending, isAcknowledged } = await this.#answerOf(name, async () => {
        const id = { scope, txn, store };
        const verdict = await judge.verdict(txn);
        const ended = participant.endAcknowledged?.(id, verdict) ?? participant.end(id, verdict).then(() => true);
        return { ending: verdict, isAcknowledged: await ended };
      });
      recovered[ending] += 1;
      if (ending === "committed" && isAcknowledged)
        this.#ended.set(txn, (this.#ended.get(txn) ?? new Set()).add(store));
      return undefined;
    } catch (error) {
      return factsOf(error);
    }
  }

  async #report(seen: readonly StoreReport[]): Promise<void> {
    const hasNews = seen.some(({ promised, problem, recovered, scope }) => {
      // Replicas may wait for the word of a store that decides.
      const isOwed = problem !== undefined || scope !== undefined;
      return isOwed || promised.length + recovered.committed + recovered.aborted > 0;
    });
    if (!hasNews && !this.#hadNews && performance.now() - this.#reportedAt < REPORT_MS) return;
    this.#hadNews = hasNews;
    this.#reportedAt = performance.now();
    const reports = seen.map(({ promised, strange = [], ...one }): StoreReport => {
      return { ...one, promised: promised.slice(0, NAMED), strange: strange.slice(0, NAMED) };
    });
    const claims = (await this.#noted("reporting to the cluster", this.#options.report(reports))) ?? [];
    if (claims.length > 0) this.#hadNews = true;
    await Promise.all(claims.map((claim) => this.#answer(claim)));
  }

  /** Asks the store for its decision, which replicas of the cluster wait for. It is asked again when it cannot say. */
  async #answer({ txn, scope }: Claim): Promise<void> {
    const judge = this.judges.get(scope);
    if (!judge || this.#options.isLive(txn)) return;
    await within(ANSWER_MS, this.#noted("sending a decision to the cluster", this.#decide(txn, judge)));
  }

  /** Resolves with undefined after a failure. The next round tries again. */
  async #noted<Result>(task: string, work: Promise<Result>): Promise<Result | undefined> {
    try {
      const result = await work;
      this.#options.note(task, undefined);
      return result;
    } catch (error) {
      this.#options.note(task, error);
      return undefined;
    }
  }

  async #decide(txn: string, judge: Judge): Promise<void> {
    const { scope: cluster = "", settle } = this.#options;
    const ending = await judge.verdict(txn);
    const row = ending === "committed" ? (await judge.decisions()).find((decision) => decision.txn === txn) : undefined;
    await settle(txn, ending, row && positionIn(cluster, row.stores));
  }
}

async function keptBy(judge: Judge): Promise<Kept[]> {
  return (await judge.decisions()).map((decision) => ({ ...decision, judge }));
}

/** Whether a promise that nobody here can end may have lost its decider. Such are shown, and never touched. */
function isLost({ since, isHeld }: PreparedBranch): boolean {
  return isHeld !== true && Date.now() - since > (isHeld === false ? DESERTED_MS : STRANGE_MS);
}

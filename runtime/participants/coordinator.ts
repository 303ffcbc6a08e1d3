/**
 * Coordinates the application's databases and custom participants. It knows which of them can prepare and which must decide, tracks
 * the transactions in progress, and runs recovery. The commit paths are in `engines/commit/`.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Outcome } from "../../actors/transaction.js";
import type { Claim, Decisions, StoreReport, StoreStep } from "../api/cluster/decisions.js";
import { AyesError, causeOf, type Why } from "../api/errors.js";
import type { Doubt, Doubts } from "../api/in-doubt.js";
import type { Log } from "../api/log.js";
import type { Operation, Result, TransactOptions } from "../api/operations.js";
import type { Decision, Judge, Stores } from "../api/participants.js";
import { TIMED_OUT, within } from "../async/deadline.js";
import { warn } from "../diagnostics/warnings.js";
import { ageOf, newId, newUnusedId } from "../encoding/ids.js";
import { describe } from "../support/json-shape.js";
import { messageOf } from "../support/thrown-values.js";
import { ADAPTERS } from "./built-in-adapters.js";
import { clusterAt, OLDEST_S } from "./decision-rows.js";
import { named, unavailable, withinText } from "./error-labels.js";
import { Member } from "./member.js";
import { PoolAdmission } from "./pool-admission.js";
import { Forgetting } from "./recovery/decision-cleanup.js";
import { endLost } from "./recovery/lost-decider.js";
import { StoreLog } from "./recovery/outage-log.js";
import { Recovery } from "./recovery/recovery.js";
import { StoreReports } from "./recovery/reports.js";

export type CoordinatorOptions = {
  stores: Stores;
  /** The id and the decision log of the cluster or of etcd. Without them, a database decides every transaction. */
  scope?: string;
  judge?: Judge;
  /** Whether the cluster can prepare, so that a database can decide in its place. */
  canPrepare?: boolean;
  /** Whether no other process can have prepared a transaction under this scope. */
  isAlone: boolean;
  log: Log | undefined;
  /** Whether nothing is created in a database before the first write, as commands that only read need it. */
  isLazy?: boolean;
  /** Whether recovery only lists prepared transactions, and resolves none. */
  isReadOnly?: boolean;
  /** The SQL for the other tables that a database will need, for a role that may not create them. */
  migration?: (member: Member) => Promise<string | undefined>;
  /** Makes transaction ids, for a decision log that needs its own format. */
  newTxn?: () => string;
  /** The cluster, which receives reports and traces of the participants. */
  audience?: Pick<Decisions, "report" | "tell" | "foresee" | "withdraw" | "promised" | "settle">;
};

/** How long opening waits for a participant that does not respond. */
const OPEN_WITHIN_MS = 5000;
const AGAIN_MS = 50;

export class Coordinator {
  readonly #options: CoordinatorOptions;
  readonly #members: ReadonlyMap<string, Member>;
  readonly members: readonly Member[];
  readonly #recovery: Recovery;
  readonly #log: StoreLog;
  readonly #forgetting = new Forgetting((judge, txns) => this.#forget(judge, txns));
  readonly admission = new PoolAdmission();
  /** What recovery has found, for the metrics of an engine without a cluster. */
  readonly reports: StoreReports = new StoreReports();
  /** The database that holds the keys, which the SQL engine sets once its tables are ready. */
  keyHolder: Member | undefined;
  /** The transactions in progress. */
  readonly #live = new Set<string>();
  /** The cluster's position for each commit that a database has decided. The cluster must learn the decision before it is deleted. */
  readonly #shared = new Map<string, string>();
  /** Whether the cluster was tracing at the last report. An embedded cluster receives the steps in any case. */
  #traces = false;
  #isClosed = false;
  #home: Member | undefined;

  constructor(options: CoordinatorOptions) {
    const { stores, log, isLazy = false, migration = async () => undefined } = options;
    this.#options = options;
    this.#log = new StoreLog(log, (name) => this.labelOf(name));
    const memberOf = (name: string, store: Stores[string]) => new Member(name, store, { log, isLazy, migration });
    this.#members = new Map(Object.entries(stores).map(([name, store]) => [name, memberOf(name, store)]));
    this.members = [...this.#members.values()];
    this.#recovery = new Recovery({
      ...options,
      members: this.members,
      isLive: (txn) => this.#live.has(txn) || this.#forgetting.has(txn),
      note: (task, error) => this.noteTask(undefined, task, error),
      forget: (judge, txns) => this.#delete(judge, txns),
      report: (seen) => this.#report(seen),
      settle: async (...decided) => options.audience?.settle(...decided),
    });
  }

  /** Checks all participants and runs recovery once, with `alongside` in parallel. Rejects if a participant cannot take part. */
  async open(alongside?: () => Promise<void>): Promise<void> {
    try {
      // The report fails for a token that may not coordinate, before anything is prepared.
      await this.#report([]);
      await Promise.all(this.members.map((member) => this.#examine(member)));
      if (!this.#options.judge) this.#home = await homeAmong(this.members, this.#options.isLazy);
    } catch (error) {
      await this.#closeStores();
      throw error;
    }
    await within(OPEN_WITHIN_MS, Promise.all([this.#recovery.look(), alongside?.()]));
    this.#recovery.wake();
  }

  /** Deletes the decisions that are no longer needed, and stops recovery. Prepared transactions of other processes stay. */
  async close(): Promise<void> {
    for (const store of await this.#recovery.close()) {
      const says = `${this.labelOf(store)} still has prepared transactions of this cluster, which hold their locks. Ayes resolves them when the cluster is next opened with the same \`stores\``;
      this.#options.log?.({ level: "warn", event: "store-left", says, store });
    }
    await this.#forgetting.forgetAll();
    this.#isClosed = true;
    await this.#closeStores();
  }

  /** Runs recovery now, and reports the prepared transactions that remain. */
  look(): Promise<readonly StoreReport[]> {
    return this.#recovery.look();
  }

  /** Like `look`, but also reports transactions that were prepared for another decision log. */
  lookForAll(): Promise<readonly StoreReport[]> {
    this.#recovery.lookForAll();
    return this.#recovery.look();
  }

  /** The commits in all decision logs. */
  decisions(): Promise<Decision[]> {
    return this.#recovery.decisions();
  }

  /** Forces the outcome of a transaction whose decision log is lost. Resolves with undefined if there is no such transaction. */
  async resolveLost(...order: Parameters<Doubts["resolve"]>): Promise<Doubt | undefined> {
    const { log } = this.#options;
    const resolved = await endLost({ members: this.members, judges: this.#recovery.judges, log }, ...order);
    if (resolved) this.#recovery.lookForAll();
    return resolved;
  }

  /**
   * The database that decides unless the function joins another one that cannot prepare. It is the one with the keys, unless that
   * one can prepare and another one was configured to decide. With a cluster there is none.
   */
  get defaultDecider(): Member | undefined {
    const withKeys = this.keyHolder;
    return withKeys && (withKeys.decides || this.#home?.participant) ? withKeys : this.#home;
  }

  /** Whether some database decides its own transactions, or has not said yet that it can prepare. */
  get mayDecideAlone(): boolean {
    return this.members.some(({ decider, decides }) => decider !== undefined && decides !== false);
  }

  /** Whether the cluster can prepare a transaction that a database decides. */
  get canPrepare(): boolean {
    return this.#options.canPrepare ?? false;
  }

  /** The scope in the names of prepared branches: the cluster's if the cluster can prepare, and otherwise the deciding database's. */
  scopeFor(decider: Member | undefined): string {
    const { scope = "" } = this.#options;
    return this.canPrepare ? scope : (decider?.scope ?? scope);
  }

  /** Notes that the cluster has prepared a transaction that a database decides. Returns the cluster's name in that decision. */
  share(txn: string, position: string): string {
    this.#shared.set(txn, position);
    return clusterAt(position);
  }

  /** The decision logs that hold a commit with these prepared participants. */
  judgesOf(promised: readonly string[], decider: Member | undefined): readonly Judge[] {
    const { judge } = this.#options;
    const isKept = promised.length > 0 && (this.canPrepare || !decider);
    return [decider?.decider, isKept ? judge : undefined].filter((one) => one !== undefined);
  }

  /** The participant, if it has already reported whether it can prepare. */
  known(name: string): Member | undefined {
    const member = this.#members.get(name);
    return member?.decides === undefined ? undefined : member;
  }

  /** What messages call a participant, such as `database "orders"`. */
  labelOf(name: string): string {
    return this.#members.get(name)?.label ?? `database ${JSON.stringify(name)}`;
  }

  /** Like `known`, but first examines a participant that has not responded yet. */
  async memberOf(name: string): Promise<Member> {
    const member = this.#members.get(name);
    if (!member) {
      const known = [...this.#members.keys()].join(", ");
      const next = known === "" ? "pass the database in `stores`" : `use one of these names: ${known}`;
      throw new AyesError("not-found", `there is no database or participant named ${describe(name)}`, { next });
    }
    if (member.decides === undefined) await member.examine();
    return member;
  }

  /** Sends the participants' steps to the cluster, if the cluster is tracing. */
  tell(txn: string, steps: readonly StoreStep[]): void {
    const { audience, isAlone } = this.#options;
    if (steps.length > 0 && (isAlone || this.#traces)) void audience?.tell(txn, steps).catch(() => undefined);
  }

  /** Has the replicas vote while the participants prepare. */
  foresee(operations: readonly Operation[], options: TransactOptions): void {
    void this.#options.audience?.foresee(operations, options).catch(() => undefined);
  }

  withdraw(txn: string): void {
    void this.#options.audience?.withdraw(txn).catch(() => undefined);
  }

  /** Resolves with the position at which the replicas have prepared a transaction, or with undefined if they never will. */
  async promised(txn: string): Promise<string | undefined> {
    return this.#options.audience?.promised(txn).catch(() => undefined);
  }

  /** Sends the deciding database's outcome to the replicas. If it is lost, they ask for it. */
  settle(txn: string, ending: Outcome): void {
    const told = this.#options.audience?.settle(txn, ending, this.#shared.get(txn));
    told?.then(() => this.#shared.delete(txn)).catch(() => undefined);
  }

  explain(name: string, error: unknown): Why | undefined {
    try {
      const why = this.#members.get(name)?.store.explain?.(error);
      if (why?.code === "unavailable") this.#recovery.noteFailure();
      return why && { ...why, ...ofStore(this.labelOf(name), why) };
    } catch (defect) {
      // The commit must go on to end its branches, so the error counts as unexplained.
      warn("AYES_PARTICIPANT", `explain() of ${this.labelOf(name)} threw: ${messageOf(defect)}`);
      return undefined;
    }
  }

  /** Logs the failure of a background task. `error` is undefined after a success. */
  noteTask(name: string | undefined, task: string, error: unknown): void {
    if (error !== undefined) this.#recovery.noteFailure();
    if (!this.#isClosed) this.#log.noteTask(name, task, error);
  }

  /** Whether a request is waiting for a connection because this participant's pool has none free. */
  isExhausted(name: string): boolean {
    return this.#members.get(name)?.store.isExhausted?.() ?? false;
  }

  /** A new id for an attempt of a transaction function. */
  newTxn(): string {
    const { newTxn, isAlone, audience } = this.#options;
    return (newTxn ?? (isAlone && audience ? newUnusedId : newId))();
  }

  /** Must be called before the first branch of a transaction begins. */
  begun(txn: string): void {
    this.#live.add(txn);
  }

  /** Must be called when a transaction has ended in this process. An `unknown` one is left to recovery. `judges` hold its decision. */
  ended(txn: string, outcome: Outcome | "unknown", judges: readonly Judge[] = []): void {
    this.admission.leave(txn);
    if (outcome === "unknown") this.#recovery.noteLeft();
    // A recovery scan that began earlier may have seen its prepared branches.
    this.#recovery.whenIdle(() => {
      this.#live.delete(txn);
      if (outcome === "unknown") this.#recovery.wake();
    });
    if (outcome === "committed") for (const judge of judges) this.#forgetting.add(judge, txn);
    else this.#shared.delete(txn);
  }

  /** Takes decisions to delete along with the cluster's next commit. `giveBack` returns them if that commit fails. */
  takeOver(): string[] {
    const { judge } = this.#options;
    return judge ? this.#forgetting.take(judge) : [];
  }

  giveBack(txns: readonly string[]): void {
    const { judge } = this.#options;
    for (const txn of txns) if (judge) this.#forgetting.add(judge, txn);
  }

  /** Asks the decision log for the outcome after a lost response. It stays `unknown` if the log cannot tell in time. */
  async judged(
    result: Result & { outcome: "unknown" },
    withinMs: number,
    judge: Judge | undefined = this.#options.judge,
  ): Promise<Result> {
    const { txn, why } = result;
    const until = performance.now() + Math.max(withinMs, OPEN_WITHIN_MS);
    for (; performance.now() < until; await sleep(AGAIN_MS)) {
      const verdict = await judge?.verdict(txn).catch(() => undefined);
      if (verdict === "committed") return { outcome: verdict, txn };
      // This process was paused for so long that another one may have deleted the decision.
      if (ageOf(txn) > OLDEST_S * 1000) return result;
      if (verdict === "aborted") return { outcome: verdict, txn, why: { code: "abandoned", detail: causeOf(why) } };
    }
    return result;
  }

  async #report(seen: readonly StoreReport[]): Promise<readonly Claim[]> {
    this.#log.take(seen);
    this.reports.take(seen);
    const { traces = false, claims = [] } = (await this.#options.audience?.report(seen)) ?? {};
    this.#traces = traces;
    return claims;
  }

  async #examine(member: Member): Promise<void> {
    const late = `${member.label} did not respond ${withinText(OPEN_WITHIN_MS)}`;
    const reason = await within(OPEN_WITHIN_MS, member.examine()).then(
      (answer) => (answer === TIMED_OUT ? late : undefined),
      (error: unknown) => member.requireAway(error),
    );
    if (reason !== undefined) this.#log.noteAway(member.name, reason);
  }

  async #closeStores(): Promise<void> {
    await Promise.all(this.members.map(({ decider }) => decider?.close?.().catch(() => undefined)));
  }

  async #forget(judge: Judge, txns: readonly string[]): Promise<void> {
    const { audience, judge: cluster } = this.#options;
    const shared = judge === cluster ? [] : txns.filter((txn) => this.#shared.has(txn));
    await Promise.all(shared.map((txn) => audience?.settle(txn, "committed", this.#shared.get(txn))));
    for (const txn of shared) this.#shared.delete(txn);
    await this.#delete(judge, txns);
  }

  /** Decisions that cannot be deleted now are found again by recovery. */
  async #delete(judge: Judge, txns: readonly string[]): Promise<void> {
    const failure = await judge.forget(txns).catch((error: unknown) => error);
    const member = this.members.find(({ decider }) => decider === judge);
    this.noteTask(member?.name, "deleting old decisions", failure);
  }
}

/** Picks the database that decides when no other one has to. */
async function homeAmong(members: readonly Member[], isLazy = false): Promise<Member> {
  // A database that was configured to decide is chosen even if it is unavailable. Opening then fails.
  const home =
    members.find(({ decides, participant }) => decides ?? !participant) ?? members.find(({ decider }) => decider);
  if (!home) {
    const next = `add ${ADAPTERS.calls}, or use open({ stores }) so that a cluster decides`;
    throw new AyesError("invalid", "join() needs at least one database that can hold the decision log", { next });
  }
  if (isLazy) return home;
  await home.makeScope().catch((error: unknown) => {
    throw new AyesError("store-away", unavailable(home.label, home.requireAway(error)));
  });
  return home;
}

/** Names the participant. `unavailable` becomes `store-away`, because the former code refers to a node. */
function ofStore(label: string, { code, detail }: Why): Pick<Why, "code" | "detail"> {
  if (code !== "unavailable") return { code, detail: detail === undefined ? label : named(label, detail) };
  return { code: "store-away", detail: detail === undefined ? `${label} is unavailable` : unavailable(label, detail) };
}

/**
 * Keeps outcomes of transactions for stores outside of the cluster: a row for each commit, written by the transaction
 * itself, until the branches in those stores have ended. It never goes by time, since a promise without a row is undone, and
 * a database may be down for longer than any limit.
 */

import { OWN, prefixRange } from "../../../actors/data/key-order.js";
import type { Check, ClientOperation, Position, Stored } from "../../../actors/transaction.js";
import type { Claim, Decisions, StoreReport, StoreStep } from "../../api/cluster/decisions.js";
import { AyesError } from "../../api/errors.js";
import type { Doubt } from "../../api/in-doubt.js";
import type { Operation, Result, TransactOptions } from "../../api/operations.js";
import type { Decision, Ending } from "../../api/participants.js";
import { Deadline } from "../../async/deadline.js";
import { timeOf } from "../../encoding/ids.js";
import { positionIn, positionText } from "../../encoding/positions.js";
import { type KnownPromises, withStoreDoubts } from "../../participants/recovery/in-doubt-list.js";
import type { StoreReports } from "../../participants/recovery/reports.js";
import { checkReports, checkSteps, checkTxns } from "../../validation/decisions.js";
import { mustBe } from "../../validation/expectations.js";
import { type CheckedTransaction, checkId, checkTransaction } from "../../validation/transactions.js";
import type { Awaited, StoreClaims } from "../commit/last-resource-decisions.js";
import { type Ask, questionFor, rowPages } from "../reads/row-pages.js";
import { lineOf } from "../tracing/participant-steps.js";
import type { Tracer } from "../tracing/tracer.js";

const ROWS = `${OWN}decision/`;
const PAGE = 1000;
/** How long one question waits for a transaction that is under way. */
const PATIENCE_MS = 1000;
const DAY_MS = 24 * 60 * 60 * 1000;
/** How long a row says that a transaction was ruled out. */
const RULED_OUT_MS = 2 * DAY_MS;
/** The greatest age of a transaction that is decided: a program may wake after the row that ruled it out has gone. */
const OLDEST_MS = DAY_MS;

type DecisionsOptions = {
  cluster: string;
  ask: Ask;
  /** Runs a transaction under a new id. */
  run(transaction: Omit<CheckedTransaction, "id">): Promise<Result>;
  runner: {
    complete(transaction: CheckedTransaction): CheckedTransaction;
    foresee(transaction: CheckedTransaction): Promise<void>;
    withdraw(txn: string): void;
  };
  checkOpen(): void;
  reports: StoreReports;
  claims: StoreClaims;
  tracer: Pick<Tracer, "isOn" | "hearOfStore">;
};

export class DecisionService implements Decisions {
  readonly #options: DecisionsOptions;

  constructor(options: DecisionsOptions) {
    this.#options = options;
  }

  async foresee(operations: readonly Operation[], options: TransactOptions): Promise<void> {
    const { runner, checkOpen } = this.#options;
    checkOpen();
    await runner.foresee(runner.complete(checkTransaction(operations, options)));
  }

  async withdraw(txn: string): Promise<void> {
    this.#options.runner.withdraw(checkId(txn));
    this.#options.claims.letGo(txn);
  }

  async verdict(txn: string): Promise<Ending> {
    const key = keyOf(checkId(txn));
    await this.withdraw(txn);
    const known = outcomeIn(await this.#read(key));
    if (known) return known;
    const ttlMs = RULED_OUT_MS + Math.max(0, (timeOf(txn) ?? 0) - Date.now());
    const ruledOut = await this.#run(
      [{ op: "put", key, value: JSON.stringify({ outcome: "aborted" }), ttlMs }],
      [{ key, is: "absent" }],
    );
    const outcome = ruledOut.outcome === "committed" ? "aborted" : outcomeIn(await this.#read(key));
    if (outcome) return outcome;
    throw new AyesError("unavailable", `the outcome of transaction ${txn} cannot be determined yet`);
  }

  async decisions(): Promise<Decision[]> {
    const found: Decision[] = [];
    for await (const { entries } of rowPages(this.#options.ask, prefixRange(ROWS), PAGE, PATIENCE_MS)) {
      for (const { key, stored } of entries) {
        const { outcome, stores = [] } = rowIn(stored);
        if (outcome === "committed") found.push({ txn: key.slice(ROWS.length), outcome, stores });
      }
    }
    return found;
  }

  async forget(txns: readonly string[]): Promise<void> {
    const over = checkTxns(txns);
    for (let start = 0; start < over.length; start += PAGE) {
      const result = await this.#run(forgetting(over.slice(start, start + PAGE)), []);
      if (result.outcome !== "committed") throw new AyesError(result.why.code, result.why.detail);
    }
  }

  async report(stores: readonly StoreReport[]): Promise<{ traces: boolean; claims: readonly Claim[] }> {
    const { reports, tracer, claims } = this.#options;
    const seen = checkReports(stores);
    reports.take(seen);
    return { traces: tracer.isOn, claims: claims.dueFor(seen.flatMap(({ scope }) => scope ?? [])) };
  }

  async promised(txn: string): Promise<string | undefined> {
    const position = await this.#options.claims.promised(checkId(txn));
    return position === undefined ? undefined : positionText(this.#options.cluster, position);
  }

  async settle(txn: string, ending: Ending, position?: string): Promise<void> {
    if (ending !== "committed" && ending !== "aborted") throw mustBe("the outcome", '"committed" or "aborted"', ending);
    const at = position === undefined ? undefined : positionIn(this.#options.cluster, position);
    await this.#options.claims.settle(checkId(txn), ending, at);
  }

  async tell(txn: string, steps: readonly StoreStep[]): Promise<void> {
    const subject = checkId(txn);
    for (const [turn, step] of checkSteps(steps).entries()) {
      this.#options.tracer.hearOfStore(subject, lineOf(subject, step, turn));
    }
  }

  /** Adds what stores and folders have promised to the doubts of nodes. */
  async withStores(doubts: readonly Doubt[], folders: readonly KnownPromises[]): Promise<Doubt[]> {
    const decisions = await this.decisions().catch(() => []);
    const awaiting = doubts.map((doubt) => {
      const claim = this.#options.claims.open.find(({ txn }) => txn === doubt.txn);
      if (!claim) return doubt;
      const objection = this.#isThere(claim) ? DECIDES : undefined;
      return { ...doubt, objections: objection === undefined ? {} : { commit: objection, abort: objection } };
    });
    return withStoreDoubts(awaiting, [...this.#options.reports.all, ...folders], decisions, IF_GONE);
  }

  /**
   * Has a person decide in place of a store that is lost. Resolves with whether one was to decide this. Refuses it while a
   * program has the store, which knows how it ended.
   */
  async settleLost(txn: string, outcome: Ending, position: Position | undefined): Promise<boolean> {
    const { claims } = this.#options;
    const claim = claims.open.find((open) => open.txn === txn);
    if (!claim) return false;
    if (this.#isThere(claim)) {
      const detail = `database ${JSON.stringify(claim.store)} is the deciding database of this transaction, and an application is still connected to it`;
      throw new AyesError("contradicted", detail, { next: WAIT });
    }
    await claims.settle(txn, outcome, position);
    return true;
  }

  #isThere({ scope }: Awaited): boolean {
    return this.#options.reports.all.some((seen) => seen.scope === scope && !seen.isGone && seen.problem === undefined);
  }

  /** Ends the wait for stores that no program has any more. Resolves with their names: none when nothing waits for one. */
  async forgetStores(txn: string): Promise<string[]> {
    const seen = this.#options.reports.all;
    const decided = (await this.decisions()).filter((decision) => decision.txn === txn);
    const promised = seen.filter((one) => one.promised.some((branch) => branch.txn === txn));
    const names = [...new Set([...decided.flatMap(({ stores }) => stores), ...promised.map(({ store }) => store)])];
    const there = names.find((name) => seen.some(({ store, isGone }) => store === name && !isGone));
    if (there !== undefined) {
      const detail = `an application used database ${JSON.stringify(there)} within the last minute`;
      throw new AyesError("contradicted", detail, { next: WAIT });
    }
    if (decided.length > 0) await this.forget([txn]);
    for (const name of names) this.#options.reports.forget(txn, name);
    return names;
  }

  async #read(key: string): Promise<Stored | undefined> {
    return (await this.#options.ask(questionFor({ keys: [key] }, PATIENCE_MS))).values[0];
  }

  #run(operations: ClientOperation[], checks: Check[]): Promise<Result> {
    return this.#options.run({ protocol: undefined, deadline: new Deadline(PATIENCE_MS), operations, checks });
  }
}

const DECIDES = "an application is still connected to the deciding database, and will resolve the transaction";
const WAIT = "wait for that application to resolve the transaction automatically";
const IF_GONE =
  "no running application uses this database. The transaction is resolved automatically once an application opens the database again. If the database was removed or renamed, run `ayes doubt forget` with the id of the transaction";

/** Adds the decision to a transaction that stores have promised, so that both commit together. */
export function withDecision(transaction: CheckedTransaction): CheckedTransaction {
  if (!transaction.decision || transaction.id === undefined) return transaction;
  const { decision, id, ...rest } = transaction;
  requireYoung(id);
  const key = keyOf(id);
  const { stores, forget = [], decider } = decision;
  const value = JSON.stringify({ outcome: "committed", stores });
  // With a write it promises, and so holds all that was read until the store has decided.
  const row: ClientOperation =
    decider !== undefined && stores.length === 0 ? { op: "del", key } : { op: "put", key, value };
  const operations: ClientOperation[] = [...rest.operations, row, ...forgetting(forget)];
  const checks: Check[] = [...rest.checks, { key, is: "absent" }];
  return { ...rest, id, operations, checks, ...(decider !== undefined && { decider }) };
}

function forgetting(txns: readonly string[]): ClientOperation[] {
  return [...new Set(txns)].map((txn) => ({ op: "del", key: keyOf(txn) }));
}

function requireYoung(txn: string): void {
  const ageMs = Date.now() - (timeOf(txn) ?? 0);
  if (ageMs <= OLDEST_MS) return;
  const detail = `transaction ${txn} is more than a day old by the cluster's clock, so its databases may already have rolled it back`;
  throw new AyesError("abandoned", detail);
}

/** Whether a key holds the decision for databases. */
export function isDecision(key: string): boolean {
  return key.startsWith(ROWS);
}

function keyOf(txn: string): string {
  return ROWS + txn;
}

function rowIn({ value }: Stored): { outcome: Ending; stores?: string[] } {
  return JSON.parse(String(value)) as { outcome: Ending; stores?: string[] };
}

function outcomeIn(row: Stored | undefined): Ending | undefined {
  return row && rowIn(row).outcome;
}

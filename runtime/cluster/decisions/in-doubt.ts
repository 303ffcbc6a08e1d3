/**
 * Transactions in doubt, as the nodes that are up know them, and the outcomes that a person may force without
 * contradicting a log.
 */

import { setTimeout as sleep } from "node:timers/promises";
import {
  type InDoubt,
  type LogEvidence,
  type Objections,
  objectionsTo,
  type ParticipantEvidence,
  type Promised,
  promiseIn,
} from "../../../actors/in-doubt/doubt.js";
import type { Outcome, Position, TxnId } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import type { Doubt, DoubtEvidence, Doubts, ForcedOutcome, Order, ResolveOptions } from "../../api/in-doubt.js";
import type { Log } from "../../api/log.js";
import { transactionOf } from "../../encoding/batch-ids.js";
import { shownLocks } from "../../encoding/user-keys.js";
import type { Call, NodeDoubts } from "../../nodes/control.js";
import { type Child, callIfUp } from "../../nodes/supervisor/child.js";
import type { FaultInjector } from "../../nodes/supervisor/fault-injector.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { laneOf } from "../../participants/recovery/reports.js";
import { compact } from "../../support/defined-properties.js";
import { checkOrder } from "../../validation/heuristic-decisions.js";
import { checkId } from "../../validation/transactions.js";
import { type ReadLog, StoredEvidence } from "./stored-evidence.js";
import { isStranded } from "./stranded.js";

/** What stores outside of the cluster have promised. */
export type StoreDoubts = {
  add(doubts: readonly Doubt[]): Promise<Doubt[]>;
  /** Ends the wait for stores that are gone. Resolves with their names. */
  forget(txn: string): Promise<string[]>;
  /** Decides in place of a store that is lost. Resolves with whether one was to decide it. */
  settle(txn: string, outcome: Outcome, position: Position | undefined): Promise<boolean>;
};

/** For a part of a cluster that knows of none. */
export const NO_STORES: StoreDoubts = {
  add: async (doubts) => [...doubts],
  forget: async () => [],
  settle: async () => false,
};

/** Evidence from one node about a transaction; `doubts` and `evidence` only if it answers. */
type Account = ParticipantEvidence & { child: Child; doubts?: NodeDoubts | undefined };

export type DoubtOptions = {
  supervisor: Supervisor;
  faults: FaultInjector;
  /** Throws after the cluster was closed. */
  requireOpen(): void;
  stores: StoreDoubts;
  /** Reads the log of a node from its disk. */
  readLog: ReadLog;
  log: Log | undefined;
};

const ENDS_WITHIN_MS = 10_000;
const POLL_MS = 20;
/** A caller waits for this answer, so a node that hangs must not delay it for long. */
const FORCED_WITHIN_MS = 1000;

export class DoubtService implements Doubts {
  readonly #supervisor: Supervisor;
  readonly #faults: FaultInjector;
  readonly #requireOpen: () => void;
  readonly #stores: StoreDoubts;
  readonly #stored: StoredEvidence;
  readonly #log: Log | undefined;

  constructor({ supervisor, faults, requireOpen, stores, readLog, log }: DoubtOptions) {
    this.#stored = new StoredEvidence(readLog);
    this.#stores = stores;
    this.#supervisor = supervisor;
    this.#faults = faults;
    this.#requireOpen = requireOpen;
    this.#log = log;
  }

  async list(): Promise<Doubt[]> {
    this.#requireOpen();
    const open = [...(await this.#look())].filter((one) => !hasEnded(...one));
    const found = open.map(([txn, accounts]) => doubtOf(txn, accounts));
    return this.#stores.add(found);
  }

  /** The heuristic decisions for a transaction that are not yet confirmed or forgotten. */
  async forcedOn(txn: TxnId): Promise<ForcedOutcome[]> {
    const asked = this.#supervisor.children().map(async (child) => {
      const doubts = await this.#ask(child, (control) => control.doubts(), FORCED_WITHIN_MS);
      return (doubts?.forced ?? []).flatMap((one) => (one.txn === txn ? { ...one, node: child.spec.self } : []));
    });
    return (await Promise.all(asked)).flat();
  }

  async resolve(txn: string, order: Order, options: ResolveOptions): Promise<Doubt> {
    this.#requireOpen();
    const id = transactionOf(checkId(txn));
    const { outcome, reason, nodes, by } = checkOrder(order, options);
    this.#stored.forget();
    const accounts = await this.#accountsOf(id);
    if (await this.#stores.settle(id, outcome, promiseIn(accounts)?.position)) {
      const says = `${by} made a heuristic decision to ${order} transaction ${id}, because its deciding database is lost: ${reason}`;
      this.#log?.({ level: "warn", event: "outcome-forced", says, txn: id, outcome, nodes: [], by });
      return doubtOf(id, accounts);
    }
    const coordinator = nodes ? undefined : strandedAt(id, accounts);
    const objection = coordinator ? undefined : objectionsTo(accounts)[outcome];
    if (objection !== undefined)
      throw new AyesError("contradicted", `transaction ${id} cannot be forced to ${order}: ${objection}`);
    const { attempt, position } = promiseIn(accounts) as Promised;
    const targets = coordinator ? [coordinator] : targetsOf(accounts, nodes);
    for (const { node, child } of targets) {
      const seen = await callIfUp(child, async (control) => {
        await control.obey({ kind: "force", txn: id, attempt, outcome, position, reason, by });
        return control.evidenceOf([id]);
      });
      if (coordinator ? await this.#ends(id, outcome) : seen?.[0]?.forced === outcome) continue;
      throw new AyesError(
        "contradicted",
        `${node} did not apply the heuristic decision: it has since learned more about the transaction, or did not respond`,
      );
    }
    const forced = targets.map(({ node }) => node);
    const says = `${by} made a heuristic decision to ${order} transaction ${id} at ${forced.join(", ")}: ${reason}`;
    this.#log?.({ level: "warn", event: "outcome-forced", says, txn: id, outcome, nodes: forced, by });
    return doubtOf(id, (await this.#look([id])).get(id) ?? accounts);
  }

  async forget(txn: string): Promise<{ txn: string; nodes: string[] }> {
    this.#requireOpen();
    const id = transactionOf(checkId(txn));
    const accounts = (await this.#look()).get(id);
    const gone = accounts ? [] : await this.#stores.forget(id);
    if (gone.length > 0) return { txn: id, nodes: gone.map(laneOf) };
    if (!accounts) throw notInDoubt(id);
    const wrong = accounts.filter(({ doubts }) => doubts?.forced.some((forced) => forced.txn === id && forced.real));
    if (wrong.length === 0) {
      throw new AyesError(
        "contradicted",
        `transaction ${id} cannot be forgotten, because its real outcome is not known yet`,
      );
    }
    for (const { child } of wrong) await callIfUp(child, (control) => control.obey({ kind: "forget", txn: id }));
    return { txn: id, nodes: wrong.map(({ node }) => node) };
  }

  /** HEU5. Whether the transaction ends with this outcome. A late decision of its client may have come first. */
  async #ends(txn: TxnId, outcome: Outcome): Promise<boolean> {
    for (const until = performance.now() + ENDS_WITHIN_MS; performance.now() < until; await sleep(POLL_MS)) {
      const asked = this.#supervisor
        .children()
        .map((child) => this.#ask(child, (control) => control.evidenceOf([txn])));
      const said = (await Promise.all(asked)).map((evidence) => evidence?.[0]?.says);
      if (said.includes("committed") || said.includes("aborted")) return said.includes(outcome);
    }
    throw new AyesError(
      "timeout",
      `no node has confirmed the heuristic decision for transaction ${txn}, which may still take effect`,
      {
        next: "run `ayes doubt` to see whether the transaction has ended",
      },
    );
  }

  async #accountsOf(txn: TxnId): Promise<Account[]> {
    const accounts = (await this.#look()).get(txn);
    if (accounts) return accounts;
    throw notInDoubt(txn);
  }

  /**
   * Asks all nodes about the transactions in doubt, and about those of `also`, which may have ended. Lists their
   * participants.
   */
  async #look(also: readonly TxnId[] = []): Promise<Map<TxnId, Account[]>> {
    const children = this.#supervisor.children();
    const said = await Promise.all(children.map((child) => this.#ask(child, (control) => control.doubts())));
    const txns = [...new Set([...said.flatMap((doubts) => (doubts ? openIn(doubts) : [])), ...also])];
    if (txns.length === 0) return new Map();
    const evidenceAt = async (child: Child): Promise<LogEvidence[] | undefined> =>
      (await this.#ask(child, (control) => control.evidenceOf(txns))) ?? this.#stored.of(child, txns);
    const answers = await Promise.all(children.map(evidenceAt));
    const found = txns.map((txn, index): [TxnId, Account[]] => {
      const accounts = children.map((child, place): Account => {
        const evidence: LogEvidence | undefined = answers[place]?.[index];
        return { child, node: child.spec.self, isUp: child.state === "up", doubts: said[place], evidence };
      });
      return [txn, partIn(txn, accounts)];
    });
    return new Map(found);
  }

  async #ask<T>(child: Child, work: Call<T>, deadlineMs?: number): Promise<T | undefined> {
    return child.host && this.#faults.isPaused(child.host) ? undefined : callIfUp(child, work, deadlineMs);
  }
}

/** HEU5. The coordinator, if it takes an operator's decision as the real outcome. */
function strandedAt(txn: TxnId, accounts: readonly Account[]): Account | undefined {
  const coordinator = accounts.find(({ node }) => node === promiseIn(accounts)?.coordinator);
  const nodes = accounts.map((account) => ({ ...account, inDoubt: account.doubts?.inDoubt }));
  return coordinator && isStranded(txn, coordinator.node, nodes) ? coordinator : undefined;
}

function notInDoubt(txn: string): AyesError {
  return new AyesError("not-found", `transaction ${txn} is not in doubt and has no heuristic decision`, {
    next: "run `ayes doubt` to list the transactions in doubt",
  });
}

/** Leaves out commits that only wait for acknowledgements: they are decided. */
function openIn({ inDoubt, forced }: NodeDoubts): TxnId[] {
  const isOpen = ({ role, phase }: InDoubt) => role === "participant" || phase === "working";
  return [...inDoubt.filter(isOpen), ...forced].map(({ txn }) => txn);
}

/** Whether a transaction has ended everywhere since it was found to be open. Nothing was forced upon it. */
function hasEnded(txn: TxnId, accounts: readonly Account[]): boolean {
  const isKnown = accounts.some(({ evidence }) => evidence?.says === "committed" || evidence?.says === "aborted");
  return (
    isKnown &&
    accounts.every(({ evidence, doubts }) => {
      const isOpen = evidence === undefined || OPEN.includes(evidence.says);
      return !isOpen && doubts !== undefined && !doubts.forced.some((forced) => forced.txn === txn);
    })
  );
}

const OPEN: readonly LogEvidence["says"][] = ["working", "promised", "precommitted"];

/**
 * The nodes whose logs count: the coordinator and the participants; all that know the transaction if none has promised
 * it.
 */
function partIn(txn: TxnId, accounts: readonly Account[]): Account[] {
  const promise = promiseIn(accounts);
  if (promise) {
    return accounts.filter(({ node }) => node === promise.coordinator || promise.participants.includes(node));
  }
  return accounts.filter(
    ({ doubts }) => doubts && [...doubts.inDoubt, ...doubts.forced].some((one) => one.txn === txn),
  );
}

function doubtOf(txn: TxnId, accounts: readonly Account[]): Doubt {
  const open = accounts.flatMap(({ doubts, node }) => {
    return (doubts?.inDoubt ?? []).filter((one) => one.txn === txn).map((one) => ({ ...one, node }));
  });
  const forced = accounts.flatMap(({ doubts, node }): ForcedOutcome[] => {
    return (doubts?.forced ?? []).filter((one) => one.txn === txn).map(({ txn: _, ...order }) => ({ node, ...order }));
  });
  const { keys, files } = shownLocks([...new Set(open.flatMap(({ writes, reads }) => [...writes, ...reads]))]);
  const since = Math.min(...open.map(({ at }) => at), ...forced.map(({ at }) => at));
  const readers = accounts.flatMap(({ node, doubts }) => {
    const [, count] = doubts?.waiters.find(([waited]) => waited === txn) ?? [];
    return count === undefined ? [] : [[node, count] as const];
  });
  const stranded = strandedAt(txn, accounts);
  const { committed, aborted }: Objections = stranded ? {} : objectionsTo(accounts);
  const isMismatch = forced.some(({ real }) => real !== undefined);
  return {
    txn,
    protocol: promiseIn(accounts)?.protocol ?? "2pc",
    state: isMismatch ? "mismatch" : open.length > 0 ? "undecided" : "forced",
    ageMs: Number.isFinite(since) ? Math.max(0, Math.round(Date.now() - since)) : 0,
    waitingFor: [...new Set(open.flatMap(({ waitingFor }) => waitingFor))],
    keys,
    ...(files.length > 0 && { files }),
    readers: Object.fromEntries(readers),
    logs: accounts.map((account) =>
      account === stranded
        ? { node: account.node, isUp: true, proves: PROVEN.forgotten }
        : evidenceOf(account, promiseIn(accounts)),
    ),
    forced,
    objections: compact({ commit: committed, abort: aborted }),
  };
}

function evidenceOf({ node, isUp, evidence, child }: Account, promise: Promised | undefined): DoubtEvidence {
  const votes = !promise || promise.participants.includes(node) || promise.protocol === "3pc";
  if (!isUp) {
    const isUndecided = !votes && evidence?.says === "unseen";
    const shown =
      evidence && `it ${isUndecided ? "has not decided" : provenBy(evidence)}`.replace(/^it knows that /, "");
    const cause = child.reason ? `. It went down because ${child.reason}` : "";
    return { node, isUp, proves: `is down. Its log ${shown ? `shows that ${shown}` : "cannot be read"}${cause}` };
  }
  if (!evidence) return { node, isUp, proves: "is running but does not respond" };
  return { node, isUp, proves: votes ? provenBy(evidence) : "is the coordinator, and has decided or will decide" };
}

function provenBy({ says, forced }: LogEvidence): string {
  if (forced !== undefined && says === "promised") return `voted yes, then was ${forced} by a heuristic decision`;
  if (forced !== undefined) return `was ${forced} by a heuristic decision, but the real outcome is ${says}`;
  return PROVEN[says];
}

const PROVEN: Readonly<Record<LogEvidence["says"], string>> = {
  unseen: "has not voted yes",
  forgotten: "no longer remembers the transaction, and may have known its outcome",
  working: "is collecting votes and has not decided",
  promised: "voted yes and is prepared, but does not know the outcome",
  precommitted: "is pre-committed: it knows that all participants voted yes",
  committed: "knows that the transaction committed",
  aborted: "knows that the transaction was aborted",
};

/** The nodes to force: all that have promised and were not forced, or those of them that are named. */
function targetsOf(accounts: readonly Account[], nodes: readonly string[] | undefined): Account[] {
  const able = accounts.filter(({ evidence }) => evidence?.promise !== undefined && evidence.forced === undefined);
  const stranger = nodes?.find((name) => !able.some(({ node }) => node === name));
  if (stranger !== undefined) {
    throw new AyesError(
      "invalid",
      `the outcome cannot be forced at ${stranger}: that node is not running, or the transaction is not in doubt there`,
    );
  }
  return nodes ? able.filter(({ node }) => nodes.includes(node)) : able;
}

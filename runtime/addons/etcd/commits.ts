/**
 * Commits keys and the outcome of their transaction in one transaction of etcd. It is sent until there is an answer: it takes
 * effect once, since it writes the entry of its outcome.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Outcome, Stored } from "../../../actors/transaction.js";
import { AyesError, asAyesError, type Why } from "../../api/errors.js";
import type { OutcomeAnswer, Result } from "../../api/operations.js";
import { commitUnlessAborted } from "../../async/abort-signals.js";
import type { Outages } from "../../diagnostics/outages.js";
import { shownWhy } from "../../encoding/user-keys.js";
import { keysToRead } from "../../engines/files/layout.js";
import type { FileTransaction } from "../../engines/files/vote.js";
import { etcdRecord, idReused, RETENTION_MS } from "../../engines/idempotency.js";
import type { Answer, EtcdClient } from "../../network/etcd/client.js";
import type { Action, Condition, EtcdEntry } from "../../network/etcd/messages.js";
import { committedText, decisionIn } from "../../participants/decision-rows.js";
import { Forgetting } from "./decision-cleanup.js";
import { type EtcdJudge, ending } from "./decision-log.js";
import { voteIn } from "./files.js";
import type { Life } from "./heartbeat.js";
import { beginnerOf, decisionOf, LATEST } from "./key-layout.js";
import { LastingLease, revokeLease } from "./leases.js";
import { requireFit, STEPS_MOST } from "./limits.js";
import { expiryIn, Steps, type Writing } from "./operations.js";
import { type Moments, unchangedAt } from "./reads.js";
import { type History, type Moment, newMark, textOf } from "./restore-detection.js";
import type { Known } from "./version-cache.js";

/** How long the marks of deleted keys and the outcomes without an idempotency key are kept. It exceeds every deadline. */
const KEPT_S = 60 * 60;
const PAUSE_MS = 20;
/** The least time for the question what has become of a transaction. */
const SETTLE_MS = 1000;

const RULED_OUT: Why = {
  code: "abandoned",
  detail: "the transaction took so long that recovery in another process aborted it",
};
/** For ids of a program's own: an abort stays one. */
const REPEATED: Why = { code: "repeated" };
const ASLEEP: Why = {
  code: "abandoned",
  detail:
    "this process did not renew its lease in etcd for several seconds, so another process may have aborted the transaction",
};
const CONTENDED: Why = { code: "conflict", detail: "its keys were changed during every attempt" };

export type Parts = {
  etcd: EtcdClient;
  outages?: Outages;
  life: Life;
  known: Known;
  moments: Moments;
  history: History;
  judge: EtcdJudge;
  /** The id of the store, for positions. */
  scope: string;
};

/** A transaction under an id. */
type Named = FileTransaction & {
  txn: string;
  begunAt: number;
  /** Tells it from another one under the same id. */
  digest: string;
  leases: Map<number, Promise<string>>;
  until: number;
  /** Whether something that it rests on has changed since it was read. */
  isAgain: boolean;
  /** Whether a request about it may have been lost, in any try or call. */
  doubt: { isLost: boolean };
};
type Ending = Pick<Named, "txn" | "operations" | "checks" | "begunAt" | "until" | "doubt">;
/** How a try has ended. Undefined: a key that it rests on has changed meanwhile. `refusal`: of the call itself. */
type Tried = Committed | { why: Why; refusal?: AyesError } | undefined;
type Committed = { outcome: "committed" } & Moment;

export class EtcdCommits {
  readonly #parts: Parts;
  readonly #steps: Steps;
  readonly #forgetting: Forgetting;
  readonly #remembered: LastingLease;
  readonly #kept: LastingLease;
  readonly #running = new Set<string>();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#kept = new LastingLease(parts.etcd, KEPT_S);
    this.#steps = new Steps(parts.etcd, this.#kept);
    this.#forgetting = new Forgetting(parts.judge, parts.outages?.loop("old decisions could not be deleted from etcd"));
    this.#remembered = new LastingLease(parts.etcd, RETENTION_MS / 1000);
  }

  async run(checked: FileTransaction): Promise<Result> {
    requireFit(checked);
    const named = { txn: checked.id ?? this.#parts.life.newTxn() };
    return commitUnlessAborted(
      checked,
      () => named.txn,
      () => this.#commit(checked, named),
    );
  }

  async #commit(checked: FileTransaction, named: { txn: string }): Promise<Result> {
    const leases = new Map<number, Promise<string>>();
    const result = await this.#run(checked, named, leases);
    if (result.outcome === "aborted") {
      for (const lease of leases.values())
        void lease.then((id) => revokeLease(this.#parts.etcd, id)).catch(() => undefined);
    }
    return result;
  }

  /** How a transaction has ended. One whose answer was lost is ruled out by the question, unless it has committed. */
  async outcome(txn: string): Promise<OutcomeAnswer> {
    if (this.#running.has(txn)) return { outcome: "undecided", txn };
    const { etcd, life } = this.#parts;
    const said = await etcd.get(decisionOf(txn));
    if (said === undefined && !life.isLate(txn)) return { outcome: "expired", txn };
    const outcome = said === undefined ? await this.#ruleOut(txn) : decisionIn(txn, said).outcome;
    return outcome === "committed" ? { outcome, txn } : { outcome, txn, why: life.hasMade(txn) ? RULED_OUT : REPEATED };
  }

  /** To be called when this program has ended its life. */
  close(): Promise<void> {
    return this.#forgetting.close();
  }

  async #run(checked: FileTransaction, named: { txn: string }, leases: Named["leases"]): Promise<Result> {
    const digest = etcdRecord.encode(checked);
    const until = checked.deadline.endsAt;
    const { life } = this.#parts;
    const begunAt = Date.now();
    // Another call, or another program, may have sent the same id.
    const doubt = { isLost: checked.id !== undefined && !life.isFresh(checked.id) };
    for (let tries = 1; ; tries += 1) {
      const { txn } = named;
      const tried = await this.#try({ ...checked, txn, begunAt, digest, leases, until, isAgain: tries > 1, doubt });
      const isLast = isLastTry(checked, tries, until);
      const ending = { txn, operations: checked.operations, checks: checked.checks, begunAt, until, doubt };
      if (tried === undefined && !isLast) await sleep(Math.random() * PAUSE_MS);
      else if (tried === undefined || !("why" in tried) || tried.why !== ASLEEP) {
        return this.#resultOf(tried ?? { why: CONTENDED }, ending);
      } else {
        await life.renew();
        if (isTiedToLease(checked, life) || checked.signal?.aborted || isLast || isForgotten(ending))
          return this.#resultOf(tried, ending);
        // Nothing has happened under the old lease, since its outcome would still be there, or can any more.
        named.txn = checked.id ?? life.newTxn();
        // Another process may still have sent the same idempotency key.
        doubt.isLost = checked.id !== undefined;
      }
    }
  }

  async #resultOf(tried: NonNullable<Tried>, named: Ending): Promise<Result> {
    const { txn, operations } = named;
    const ended = "why" in tried ? await this.#ended(named, tried.why) : tried;
    if (ended.outcome === "aborted" && "refusal" in tried && tried.refusal) throw tried.refusal;
    if ("why" in ended) return { ...ended, txn };
    const position = operations.length > 0 && { position: textOf(this.#parts.scope, ended) };
    return { outcome: "committed", txn, ...position };
  }

  /**
   * A request whose answer was lost may still arrive: then it is ruled out before anybody hears of an abort. When etcd says
   * that its space is used up, it may just have written this transaction.
   */
  async #ended(named: Ending, why: Why): Promise<Committed | { outcome: "aborted" | "unknown"; why: Why }> {
    const { until, doubt } = named;
    if (!doubt.isLost && why.code !== "disk-full") return { outcome: "aborted", why };
    if (why.code === "gateway-lost" && until - performance.now() < SETTLE_MS) return { outcome: "unknown", why };
    const committed = await this.#settled(named).catch((error: unknown) => {
      if (asAyesError(error).code === "id-reused") throw error;
      return "unknown" as const;
    });
    return typeof committed === "object" ? committed : { outcome: committed ?? "aborted", why };
  }

  /** The commit, if there was one. None will come later. */
  async #settled(ending: Ending): Promise<Committed | undefined> {
    const { txn, until, doubt } = ending;
    const how = { isRepeatable: true, withinMs: Math.max(SETTLE_MS, until - performance.now()) };
    for (;;) {
      const { found } = await this.#parts.etcd.transact({ do: [{ get: decisionOf(txn) }] }, how);
      const [said] = found[0]?.entries ?? [];
      if (said) return committedIn(ending, said);
      if (!doubt.isLost) return undefined;
      if (isForgotten(ending)) throw new AyesError("expired");
      await this.#ruleOut(txn);
    }
  }

  /** Writes that a transaction of this program was aborted, unless it has committed. */
  async #ruleOut(txn: string): Promise<Outcome> {
    const { etcd, life } = this.#parts;
    const lease = life.hasMade(txn) ? life.lease : await this.#remembered.get();
    return decisionIn(txn, await etcd.claim(decisionOf(txn), "aborted", { lease })).outcome;
  }

  async #try(named: Named): Promise<Tried> {
    this.#running.add(named.txn);
    try {
      return await this.#checkAndSend(named);
    } catch (error) {
      const { code, why, kind } = asAyesError(error);
      if (code !== "not-found") {
        if (kind === "broken" || code === "id-reused") throw error;
        return { why, ...(kind === "request" && { refusal: error as AyesError }) };
      }
      // A lease has ended: this program has slept.
      this.#kept.renew();
      this.#steps.shared.renew();
      this.#remembered.renew();
      await this.#parts.life.renew();
      return undefined;
    } finally {
      this.#running.delete(named.txn);
    }
  }

  async #checkAndSend(named: Named): Promise<Tried> {
    const { moments, known, life } = this.#parts;
    await life.requireLease();
    const voted = named.files && (await voteIn(moments, named.files, named, restOf(named.until)));
    if (voted && "code" in voted) return { why: voted };
    const guards = known.conditions(voted?.guards ?? []);
    if (!guards) return undefined;
    const seen = new Map<string, Stored | undefined>();
    const conditions = await this.#conditionsFor(named, seen);
    if (!conditions || "code" in conditions) return conditions && { why: conditions };
    const steps = await this.#steps.of({ ...named, ...voted, seen });
    if ("code" in steps) return { why: shownWhy(steps) };
    return this.#send(named, [...conditions, ...guards], steps, seen);
  }

  /** The checks as conditions, and that the keys which its operations read have not changed. Reads what is not known. */
  async #conditionsFor(
    { operations, checks, isAgain, until }: Named,
    seen: Map<string, Stored | undefined>,
  ): Promise<Condition[] | Why | undefined> {
    const { known, moments, history } = this.#parts;
    if (checks.length > 0) await history.confirm();
    const keys = keysToRead(operations);
    const conditions = keys.length === 0 && !isAgain ? known.conditions(checks) : undefined;
    if (conditions) return conditions;
    const { values, flaw, unchanged } = await moments.read({ keys, ranges: [], checks, withinMs: restOf(until) });
    if (flaw) return shownWhy({ code: "check-failed", ...flaw });
    for (const [index, key] of keys.entries()) seen.set(key, values[index]);
    return known.conditions([...unchanged, ...keys.map((key) => unchangedAt(key, seen.get(key)))]);
  }

  async #send(named: Named, conditions: readonly Condition[], steps: Action[], seen: Writing["seen"]): Promise<Tried> {
    const { etcd, life, known, history } = this.#parts;
    const { txn, decision = { stores: [] }, digest, until, doubt } = named;
    const key = decisionOf(txn);
    const isOurs = life.hasMade(txn);
    const beginner = isOurs ? beginnerOf(txn) : life.entry;
    // Not the lease of this program: with it the outcome would go while this program sleeps, and asks for it when it wakes.
    const [isKept, lease] = [decision.stores.length > 0, await (isOurs ? this.#kept : this.#remembered).get()];
    const value = `${committedText(decision.stores)} ${digest}`;
    this.#forgetting.add(decision.forget ?? []);
    // The largest transactions have no room for a mark.
    const mark = steps.length < STEPS_MOST - 1 ? newMark() : "";
    const marking: Action[] = mark === "" ? [] : [{ put: LATEST, value: mark }];
    const forgotten = this.#forgetting.take(STEPS_MOST - steps.length - 2);
    let answer: Answer | undefined;
    try {
      const told: Action = { put: key, value, ...(!isKept && { lease }) };
      const transaction = {
        if: [{ key: beginner, exists: true } as const, { key, created: 0 }, ...conditions],
        do: [
          told,
          ...marking,
          ...steps,
          ...forgotten.map((over) => ending(over, life.isLate(over) ? life.lease : undefined)),
        ],
        else: [{ get: key }, { get: beginner }],
      };
      answer = await etcd.transact(transaction, {
        isRepeatable: true,
        withinMs: restOf(until),
        onLost: () => {
          doubt.isLost = true;
          life.noteLate(txn);
        },
      });
    } finally {
      if (!answer?.held) this.#forgetting.add(forgotten);
    }
    if (!answer.held) return refusalIn(named, answer, isOurs);
    const { revision } = answer;
    for (const operation of named.operations) {
      const expiresAt = expiryIn(operation, named.begunAt, seen.get(operation.key)) ?? Number.POSITIVE_INFINITY;
      known.note(operation.key, txn, { revision, expiresAt });
    }
    history.note({ revision, mark });
    if (!isKept && isOurs) this.#forgetting.add([txn]);
    return { outcome: "committed", revision, mark };
  }
}

/** Recovery may have rolled back the participants of such a transaction. An idempotency key does not depend on a lease. */
function isTiedToLease({ id, decision }: FileTransaction, life: Life): boolean {
  return id !== undefined && (life.hasMade(id) || decision !== undefined);
}

/** The second try of a batch has read its keys anew. If it fails too, a key is contended, and must not delay the other writes. */
function isLastTry({ batchSize }: FileTransaction, tries: number, until: number): boolean {
  return performance.now() >= until || (batchSize !== undefined && tries > 1);
}

function restOf(until: number): number {
  return Math.max(1, until - performance.now());
}

/** Returns undefined for an abort. Throws `id-reused` if the commit is that of another request. */
function committedIn(ending: Ending, { value, created }: EtcdEntry): Committed | undefined {
  const { txn } = ending;
  if (decisionIn(txn, value).outcome !== "committed") return undefined;
  const [, , ...earlier] = value.split(" ");
  if (!etcdRecord.matches(earlier, ending)) throw idReused(txn);
  return { outcome: "committed", revision: created, mark: "" };
}

/** Whether a commit may have been forgotten meanwhile: this program has slept for longer than outcomes are kept. */
function isForgotten({ begunAt, doubt }: Ending): boolean {
  return doubt.isLost && Date.now() - begunAt > KEPT_S * 1000;
}

/** Why etcd has not committed. Undefined: a condition does not hold. */
function refusalIn(named: Named, { found }: Answer, isOurs: boolean): Tried {
  const [said, beginner] = found.map(({ entries }) => entries[0]);
  if (!said) return beginner ? undefined : { why: ASLEEP };
  return committedIn(named, said) ?? { why: isOurs ? RULED_OUT : REPEATED };
}

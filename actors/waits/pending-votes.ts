/**
 * Votes that have to wait: for a verdict from outside of the node, or for the end of a transaction that holds one of the
 * keys: of an expiry (EXP1) or of a decided transaction (VOTE11), which never wait themselves, or for a short time of one that is
 * led another way (VOTE5). So there is no deadlock.
 */

import { ALWAYS, isAsked, type Rule, succeed, type Validator, type Verdict } from "../data/validator.js";
import type { LockTable } from "../locks.js";
import type { Inquire, Prepare, VerdictReport } from "../message.js";
import type { Env, Outgoing, Output } from "../protocol.js";
import type { Address, Millis, NodeId, TxnId, Why } from "../transaction.js";
import { castBallot, footprintOf } from "../vote.js";

/** A `prepare` to vote on at once, and the rule for that vote. */
export type DueVote = { coordinator: NodeId; prepare: Prepare; ruling: Validator | Verdict; hasWaited?: true };

/**
 * A `prepare` that waits, for as long as its coordinator does. It holds no lock. With a ruling it waits for the end of
 * another transaction, otherwise for a verdict. `winner`: it waits for this one, and only for a short time.
 */
export type DeferredVote = {
  coordinator: NodeId;
  prepare: Prepare;
  until: Millis;
  ruling?: DueVote["ruling"];
  winner?: TxnId;
};

/** How long a vote waits for a transaction that is led another way. Its decision is under way as a rule. */
const WINNER_MS = 20;
/** How long a vote waits for a decision that was already reported. A sender that has crashed may never have sent it. */
const DECISION_MS = 2000;
/** Votes that may wait. With more, a vote that needs a verdict is a no. */
const CAPACITY = 10_000;
const UNASKED: Verdict = {
  rule: "verdict",
  yes: false,
  detail: "too many transactions are already waiting for the validator",
};
const NOTHING: readonly never[] = [];

export class PendingVotes {
  /** The client that gives verdicts, and hears when a rule has lapsed. */
  readonly #judge: Address;
  readonly #held = new Map<TxnId, DeferredVote>();
  #validator: Validator;

  constructor(judge: Address, validator: Validator = ALWAYS) {
    this.#judge = judge;
    this.#validator = validator;
  }

  get validator(): Validator {
    return this.#validator;
  }

  /** Sets the rule for later votes, not for those that wait for a verdict already. */
  validate(rule: Rule | Validator): void {
    this.#validator = succeed(this.#validator, rule);
  }

  /** Returns what to vote on at once, or the question for a verdict. Only a vote that would be a yes is worth one. */
  ask(due: DueVote, env: Env): DueVote | Outgoing[] {
    const { coordinator, prepare, ruling } = due;
    if (!isAsked(ruling) || "why" in castBallot(prepare, env)) return due;
    const { txn, attempt, operations, checks, deadlineMs } = prepare;
    const held = this.#held.get(txn);
    if (held && held.prepare.attempt >= attempt) return [];
    if (!held && this.#held.size >= CAPACITY) return { ...due, ruling: UNASKED };
    this.#held.set(txn, { coordinator, prepare, until: env.now + deadlineMs });
    const question = { txn, attempt, coordinator, operations, checks, deadlineMs };
    return [{ target: this.#judge, body: { kind: "consider", ...question } }];
  }

  /** Returns the vote that this verdict decides, if it still waits. */
  onVerdict({ txn, attempt, yes, detail }: VerdictReport): DueVote | undefined {
    const held = this.#held.get(txn);
    if (held?.prepare.attempt !== attempt) return undefined;
    if (held.ruling) return undefined;
    this.#held.delete(txn);
    return { ...held, ruling: { rule: "verdict", yes, detail } };
  }

  /** Lets a vote wait until an expiry has ended. */
  defer(due: DueVote, now: Millis): void {
    this.#held.set(due.prepare.txn, { ...due, until: now + due.prepare.deadlineMs });
  }

  /** VOTE5. Lets a vote wait a little until this transaction has ended. */
  deferFor(winner: TxnId, due: DueVote, now: Millis): void {
    this.#held.set(due.prepare.txn, { ...due, winner, until: now + WINNER_MS });
  }

  /** VOTE11. Lets a vote that would meet a lock wait for a transaction of its `after`. Returns false if it need not wait. */
  deferForReported(due: DueVote, locks: LockTable, now: Millis): boolean {
    const [winner, ...after] = due.prepare.after?.filter((txn) => locks.holds(txn)) ?? NOTHING;
    if (winner === undefined || locks.holds(due.prepare.txn) || !locks.conflict(footprintOf(due.prepare))) return false;
    const until = now + Math.min(DECISION_MS, due.prepare.deadlineMs / 2);
    this.#held.set(due.prepare.txn, { ...due, prepare: { ...due.prepare, after }, winner, until });
    return true;
  }

  /** Whether a vote waits for the end of this transaction. */
  awaits(txn: TxnId): boolean {
    if (this.#held.size === 0) return false;
    for (const { winner } of this.#held.values()) if (winner === txn) return true;
    return false;
  }

  /** Returns the votes that waited for another transaction, when one has ended, or has had its time. */
  resume(now: Millis, isOpen: (txn: TxnId) => boolean): DueVote[] {
    const resumed: DueVote[] = [];
    for (const [txn, { coordinator, prepare, ruling, winner, until }] of this.#held) {
      if (!ruling || (winner !== undefined && now < until && isOpen(winner))) continue;
      this.#held.delete(txn);
      resumed.push({ coordinator, prepare, ruling, ...(winner !== undefined && { hasWaited: true }) });
    }
    return resumed;
  }

  /** Whether the vote on this attempt still waits. */
  holds({ txn, attempt }: Inquire): boolean {
    return this.#held.get(txn)?.prepare.attempt === attempt;
  }

  /** Ends a `no-next` rule with the veto that it has led to. */
  onVote(ruling: Validator | Verdict, { records, messages }: Output, self: NodeId): readonly Outgoing[] {
    if (ruling.rule !== "no-next") return NOTHING;
    const isVeto = (why: Why | undefined) => why?.code === "vetoed" && why.node === self;
    const said = messages.some(({ body }) => body.kind === "vote" && isVeto(body.why));
    // A coordinator that holds data sends no vote: it concludes.
    if (!said && !records.some(({ record }) => record.kind === "concluded" && isVeto(record.why))) return NOTHING;
    this.#validator = ruling.after;
    return [{ target: this.#judge, body: { kind: "lapsed" } }];
  }

  /** Drops the votes for a coordinator that is down. */
  onPeerDown(node: NodeId): void {
    this.#drop(({ coordinator }) => coordinator === node);
  }

  /** Drops votes that their coordinators do not wait for any more. True if one has waited long enough for a winner. */
  expire(now: Millis): boolean {
    if (this.#held.size === 0) return false;
    this.#drop(({ until, winner }) => now >= until && winner === undefined);
    return [...this.#held.values()].some(({ until, winner }) => now >= until && winner !== undefined);
  }

  deadline(): Millis | undefined {
    let earliest: Millis | undefined;
    for (const { until } of this.#held.values()) if (earliest === undefined || until < earliest) earliest = until;
    return earliest;
  }

  get size(): number {
    return this.#held.size;
  }

  snapshot(): { validator: Validator; held: DeferredVote[] } {
    return { validator: this.#validator, held: [...this.#held.values()] };
  }

  /** Continues from a snapshot; only for a new one. */
  restore({ validator, held }: { validator: Validator; held: readonly DeferredVote[] }): void {
    this.#validator = validator;
    for (const one of held) this.#held.set(one.prepare.txn, one);
  }

  #drop(isOver: (held: DeferredVote) => boolean): void {
    for (const [txn, held] of this.#held) if (isOver(held)) this.#held.delete(txn);
  }
}

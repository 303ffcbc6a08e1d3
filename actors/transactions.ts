/**
 * The transactions at one node: both roles of every protocol, the locks and positions that follow from them, and the
 * votes that wait.
 */

import { isOfExpiry } from "./data/expiry.js";
import { concernsOwn } from "./data/key-order.js";
import { ALWAYS, type Rule, type Validator } from "./data/validator.js";
import { evidenceOf, type InDoubt, inDoubtOf, type LogEvidence } from "./in-doubt/doubt.js";
import { type ForcedOrder, orderOf } from "./in-doubt/forced.js";
import { type HeldLocks, LockTable } from "./locks.js";
import { adopt, answerFromView, discard, type Outcomes } from "./membership/missed-outcomes.js";
import { refusal } from "./membership/request-queue.js";
import type { Outlive } from "./membership/view.js";
import type { Ask, Begin, Force, Forget, Prepare, ProtocolMessage, VerdictReport, VoteReport } from "./message.js";
import { withNewest } from "./outcomes/forgotten-ids.js";
import { Ledger, type LedgerSnapshot } from "./outcomes/ledger.js";
import type { OutcomeMessage } from "./outcomes/messages.js";
import { Retention, type RetentionSnapshot } from "./outcomes/retention.js";
import { beginSearch, onFound, onSearch, type Searcher } from "./outcomes/search.js";
import { type AnyParticipant, Participation, type Protocols } from "./participation.js";
import { assert, both, type Event, type Output, type Role, SILENCE, say } from "./protocol.js";
import { Positions, type PositionsSnapshot } from "./reads/positions.js";
import {
  type Concluded,
  type CoordinatorRecord,
  type HandRecord,
  type Horizon,
  type LogRecord,
  letsGo,
  type ParticipantRecord,
} from "./record.js";
import { member } from "./three-phase/member.js";
import type { Address, Incarnation, Millis, NodeId, Reach, TxnId, Why } from "./transaction.js";
import type { Actor, Turn } from "./turn.js";
import { type CoordinatorState, downOf, unavailable } from "./two-phase/coordinator-state.js";
import { REPEATED } from "./two-phase/participant-state.js";
import { OpenParts } from "./two-phase/variants/joint-ballot.js";
import { COUNTED } from "./two-phase/variants/vote-count.js";
import { coordinator, participant } from "./two-phase/variants/ways.js";
import { meetsExpiry } from "./vote.js";
import { Backoff, type BackoffSnapshot } from "./waits/backoff.js";
import type { DueVote, PendingVotes } from "./waits/pending-votes.js";

/** The rules of all roles. */
export type Roles = {
  coordinator: Role<CoordinatorState, CoordinatorRecord>;
  participant: Protocols["2pc"];
  member: Protocols["3pc"];
};

export type TransactionsSnapshot = {
  coordinating: LedgerSnapshot<CoordinatorState, CoordinatorRecord>;
  participating: LedgerSnapshot<AnyParticipant, ParticipantRecord | HandRecord>;
  locks: HeldLocks[];
  considering: ReturnType<PendingVotes["snapshot"]>;
  positions: PositionsSnapshot;
  retention?: RetentionSnapshot;
  backoff?: BackoffSnapshot;
};

/** A message about one transaction. */
type Subject = ProtocolMessage | Begin | Ask | Force | Forget | Required<Outlive>;
type Stepper = Pick<Ledger<unknown, never>, "step">;

/** BACK2. Twice as many as the clients run at a time. */
export const OVERDUE_MOST = 1024;

export class Transactions {
  readonly locks = new LockTable();
  readonly backoff: Backoff | undefined;
  readonly positions: Positions;
  readonly #actor: Actor;
  readonly #coordinating: Ledger<CoordinatorState, CoordinatorRecord>;
  readonly #participating: Ledger<AnyParticipant, ParticipantRecord | HandRecord>;
  readonly #pending: PendingVotes;
  readonly #retention: Retention;
  readonly #searcher: Searcher;
  readonly #openParts = new OpenParts();
  /** Whether votes that wait for another transaction are due. */
  #isDue = false;
  /** Whether locks were released for which reads or votes may wait. */
  hasFreed = false;

  constructor(actor: Actor & { reach?: Reach }, roles: Partial<Roles> | undefined, pending: PendingVotes) {
    const all = { coordinator, participant, member, ...roles };
    this.#actor = actor;
    this.backoff = actor.backsOff ? new Backoff() : undefined;
    this.positions = new Positions(actor.reach ?? { clock: 0, begin: 0 });
    this.#coordinating = new Ledger("coordinator", all.coordinator);
    this.#participating = new Ledger("participant", new Participation({ "2pc": all.participant, "3pc": all.member }));
    this.#pending = pending;
    const ledger = this.#participating;
    this.#retention = new Retention({ coordinator: this.#coordinating, participant: ledger });
    this.#searcher = {
      ledger,
      positions: this.positions,
      isOpen: (txn) => ledger.isOpen(txn) || this.#openParts.has(txn),
    };
  }

  /** Applies one record of the log. */
  replay(record: Exclude<LogRecord, { kind: "survived" }>): void {
    switch (record.kind) {
      case "claimed":
      case "decided":
      case "ended":
        this.#coordinating.replay(record);
        break;
      case "forgotten":
        (record.role === "coordinator" ? this.#coordinating : this.#participating).replayForgotten(record);
        break;
      default:
        this.#participating.replay(record);
    }
    this.#note(record);
  }

  /** The transactions of each role, for reading only. */
  get ledgers(): {
    coordinating: Pick<Ledger<CoordinatorState, CoordinatorRecord>, "open" | "ends">;
    participating: Pick<Ledger<AnyParticipant, ParticipantRecord | HandRecord>, "open" | "ends">;
  } {
    return { coordinating: this.#coordinating, participating: this.#participating };
  }

  /** When alarms are needed. */
  deadlines(): (Millis | undefined)[] {
    const known = [this.#coordinating.deadline(), this.#participating.deadline(), this.#pending.deadline()];
    return this.#isDue && this.#pending.size > 0 ? [...known, 0] : known;
  }

  inDoubt(): InDoubt[] {
    return inDoubtOf(this.#coordinating.open(), this.#participating.open(), this.#actor);
  }

  /** Forced outcomes that are not known to be right. */
  forced(): ForcedOrder[] {
    return this.#participating.open().flatMap((state) => (state.protocol === "forced" ? [orderOf(state)] : []));
  }

  /** Without a turn, which has the hashes of forgotten ids, every id before a forgotten one from a fast clock counts as expired. */
  evidenceOf(txn: TxnId, turn?: Turn): LogEvidence {
    return evidenceOf(this.#participating.look(txn, turn));
  }

  /** Whether it waits for no votes. A participant of three-phase commit may come to lead, so it does not rest. */
  rests(): boolean {
    // A promise that is asked about again (VOTE3) is in the logs, from which a lost one is made anew.
    const isWorking = this.#coordinating.open().some(({ phase, silent }) => phase !== "gathering" && silent.length > 0);
    return !isWorking && this.#participating.open().every(({ protocol }) => protocol !== "3pc");
  }

  /** Whether none is open here. A forced outcome is over, as far as data and locks go. */
  isQuiet(): boolean {
    const isForced = ({ protocol }: AnyParticipant) => protocol === "forced";
    return this.#coordinating.open().length === 0 && this.#participating.open().every(isForced);
  }

  /** How the transactions ended in which this node took part. */
  ends(): Concluded[] {
    return this.#participating.ends().flatMap((record) => (record.kind === "concluded" ? [record] : []));
  }

  /** Which outcomes this node may have forgotten as a participant. */
  get horizon(): Horizon {
    return this.#participating.horizon;
  }

  adopt(ends: Outcomes, turn: Turn): Output {
    return adopt(ends, this.#participating, turn);
  }

  /** The incarnations that take part in a three-phase commit. */
  incarnationsIn(txn: TxnId): readonly Incarnation[] {
    const state = this.#participating.look(txn);
    return state.protocol === "3pc" ? state.incarnations : [];
  }

  get validator(): Validator {
    return this.#pending.validator;
  }

  validate(rule: Rule | Validator): void {
    this.#pending.validate(rule);
  }

  sizes(): { locks: number; considering: number; outcomes: number } {
    const outcomes = this.#coordinating.remembered + this.#participating.remembered;
    return { locks: this.locks.size, considering: this.#pending.size, outcomes };
  }

  assertInvariants(changed: readonly TxnId[]): void {
    this.locks.assertInvariants();
    this.positions.assertInvariants();
    for (const ledger of [this.#coordinating, this.#participating]) ledger.assertInvariants(changed);
    const { proposers } = this.positions;
    assert(proposers.length === this.locks.list().length, "the locks and the proposals name different transactions");
    for (const txn of proposers) {
      assert(this.locks.holds(txn), `${txn} has a proposal, but no locks`);
      assert(this.evidenceOf(txn).says !== "unseen", `${txn} holds locks, but is not in the ledger`);
    }
  }

  snapshot(): TransactionsSnapshot {
    const retention = this.#retention.snapshot();
    return {
      ...(retention && { retention }),
      ...(this.backoff && { backoff: this.backoff.snapshot() }),
      coordinating: this.#coordinating.snapshot(),
      participating: this.#participating.snapshot(),
      locks: this.locks.list(),
      considering: this.#pending.snapshot(),
      positions: this.positions.snapshot(),
    };
  }

  restore({
    coordinating,
    participating,
    locks,
    considering,
    positions,
    retention,
    backoff,
  }: TransactionsSnapshot): void {
    this.#retention.restore(retention);
    this.backoff?.restore(backoff);
    this.#coordinating.restore(coordinating);
    this.#participating.restore(participating);
    for (const { txn, expires, ...footprint } of locks) this.locks.acquire(txn, footprint, expires);
    for (const [, state] of participating.open) this.#openParts.add(state.protocol === "forced" ? state.free : state);
    this.#pending.restore(considering);
    this.positions.restore(positions);
  }

  /** Drops votes that have waited too long. */
  expire(now: Millis): void {
    this.#isDue = this.#pending.expire(now) || this.#isDue;
  }

  /** Offers an event that concerns no single transaction to all open ones. */
  *stepOpen(event: Event, turn: Turn): Iterable<Output> {
    if (event.kind === "peer" && !event.up) this.#pending.onPeerDown(event.node);
    if (event.kind === "peer" && event.up) this.#retention.onPeerUp();
    const backoff = event.kind === "alarm" ? this.backoff : undefined;
    for (const ledger of [this.#coordinating, this.#participating])
      for (const output of ledger.stepOpen(event, turn)) yield backoff?.limit(output, turn) ?? output;
    yield* this.resume(turn);
  }

  /** EXP1, VOTE5. Votes on transactions that have waited for another one. */
  *resume(turn: Turn): Iterable<Output> {
    if (!this.#isDue) return;
    this.#isDue = false;
    for (const due of this.#pending.resume(turn.now, (txn) => this.locks.holds(txn))) yield this.#askOrVote(due, turn);
  }

  /** Offers an event to the open transactions that this node coordinates. */
  stepCoordinated(event: Event, turn: Turn): Iterable<Output> {
    return this.#coordinating.stepOpen(event, turn);
  }

  /** MEM1. Promises, and then acknowledges commits, in place of nodes that have left the cluster. */
  *excuse(turn: Turn): Iterable<Output> {
    for (const { txn, phase, silent } of this.#coordinating.open()) {
      const gone = phase === "gathering" ? silent.filter((node) => !turn.nodes.includes(node)) : [];
      const promise = { kind: "vote", protocol: "2pc", txn, attempt: COUNTED, vote: "yes" } as const;
      for (const node of gone) yield this.#step(node, promise, turn);
    }
    for (const { txn, unacked } of this.#coordinating.open()) {
      const gone = unacked.filter((node) => !turn.nodes.includes(node));
      for (const node of gone) yield this.#step(node, { kind: "ack", txn }, turn);
    }
  }

  onMessage(source: Address, body: Subject | VerdictReport | OutcomeMessage, turn: Turn): Output {
    switch (body.kind) {
      case "forget-request":
        return this.#retention.onRequest(source, body, turn);
      case "forget-reply":
        return this.#retention.onReply(body, turn);
      case "search":
        return onSearch(source, body, this.#searcher, turn);
      case "found":
        return onFound(source, body, this.#searcher, turn);
      default:
        return this.#onSubject(source, body, turn);
    }
  }

  #onSubject(source: Address, body: Subject | VerdictReport, turn: Turn): Output {
    const answer = this.#openParts.answer(source, body) ?? answerFromView(source, body, this.#participating, turn);
    if (answer) return answer;
    if (body.kind === "undecided" && body.obsolete) return discard(body, this.#participating, this.positions, turn);
    switch (body.kind) {
      case "prepare":
        return this.#onPrepare(source, body, turn);
      case "verdict": {
        const due = this.#pending.onVerdict(body);
        return due ? this.#vote(due, turn) : SILENCE;
      }
      case "begin":
        return this.#onBegin(source, body, turn);
      case "undecided": {
        const output = this.#step(source, body, turn);
        return body.forgotten ? both(output, beginSearch(body.txn, this.#searcher, turn)) : output;
      }
      case "inquire":
        // CT2 must not apply: this node may still vote yes.
        if (body.role === "participant" && this.#pending.holds(body))
          return say({ target: source, body: { kind: "undecided", txn: body.txn } });
        return this.#step(source, body, turn);
      default:
        return this.#step(source, body, turn);
    }
  }

  #step(source: Address, body: Subject, turn: Turn): Output {
    return this.#ledgerFor(body).step(body.txn, { kind: "message", source, body }, turn);
  }

  /**
   * Updates locks and positions. They follow from the log, held from `prepared` to `concluded`, live and at replay
   * alike.
   */
  took(output: Output): void {
    for (const { record } of output.records) this.#note(record);
  }

  /** Forgets old outcomes. */
  forget(turn: Turn): Output {
    return this.#retention.endTurn(turn);
  }

  #onPrepare(source: NodeId, body: Prepare, turn: Turn): Output {
    // No validator rules the cluster's own transactions.
    const ruling = concernsOwn(body.operations) ? ALWAYS : this.validator;
    return this.#askOrVote({ coordinator: source, prepare: body, ruling }, turn);
  }

  /** A vote that has waited for a lock passes here again, because nobody was asked while it would have been a no. */
  #askOrVote(vote: DueVote, turn: Turn): Output {
    // Nobody is asked about several transactions at once.
    const due = vote.prepare.parts ? vote : this.#pending.ask(vote, turn);
    return "prepare" in due ? this.#vote(due, turn) : { records: [], writes: [], messages: due };
  }

  #onBegin(source: Address, body: Begin, turn: Turn): Output {
    const objection = body.protocol === "2pc" && this.#objectionToNewWork(body, turn);
    if (objection && !this.#ledgerOf(body.txn)) return say(refusal({ source, body }, objection));
    turn.ruling = concernsOwn(body.operations) ? ALWAYS : this.validator;
    return this.#ruled(this.#ledgerFor(body).step(body.txn, { kind: "message", source, body }, turn), turn);
  }

  /** FORGET3, BACK2. Why a coordinator begins no further two-phase commit. */
  #objectionToNewWork({ deadlineMs }: Begin, turn: Turn): Why | undefined {
    if (this.#retention.isFull) return downOf(turn) ?? unavailable(turn.self, "no replica is responding");
    if (turn.register === undefined || !this.backoff) return undefined;
    const isUnresponsive = this.backoff.isUnresponsive(turn.register);
    if (!isUnresponsive && this.#coordinating.openCount < OVERDUE_MOST) return undefined;
    // The first alarm of a claim gives it a reason.
    const overdue = this.#coordinating.open().filter(({ phase, why }) => phase === "asking" && why);
    const isHopeless = isUnresponsive && overdue.some(({ at }) => turn.date - at >= deadlineMs);
    const detail = `the external decision log (register) in etcd has not answered for ${overdue.length} earlier transactions`;
    return isHopeless || overdue.length >= OVERDUE_MOST ? { code: "overloaded", detail } : undefined;
  }

  /** Votes, or repeats a vote; later if an expiry holds one of the keys, or it is part of a whole that is open. */
  #vote(due: DueVote, turn: Turn): Output {
    const { coordinator: source, prepare: body, ruling } = due;
    const objection = this.#objectionToParts(body, ruling, turn);
    if (objection) return say({ target: source, body: objection });
    if (this.#openParts.has(body.txn) || meetsExpiry(body, turn)) {
      this.#pending.defer(due, turn.now);
      return SILENCE;
    }
    if (body.after && this.#pending.deferForReported(due, this.locks, turn.now)) return SILENCE;
    turn.ruling = ruling;
    const output = this.#participating.step(body.txn, { kind: "message", source, body }, turn);
    // In three-phase commit, a no vote has already changed the state, so its record must not be dropped.
    const winner = due.hasWaited || output.records.length > 0 ? undefined : this.#winnerOfOtherKind(body, output);
    if (winner !== undefined) {
      this.#pending.deferFor(winner, due, turn.now);
      return SILENCE;
    }
    return this.#ruled(output, turn);
  }

  /** JOINT1, JOINT4. Each part is a new transaction here, and no validator has to judge it. */
  #objectionToParts(
    { parts, protocol, txn, attempt }: Prepare,
    { rule }: DueVote["ruling"],
    turn: Turn,
  ): VoteReport | undefined {
    // It may have promised the whole already.
    if (!parts || this.#knows(txn)) return undefined;
    const isNew = (part: TxnId) => this.evidenceOf(part, turn).says === "unseen" && !this.#openParts.has(part);
    if (rule === "always" && parts.every((part) => isNew(part.txn))) return undefined;
    return { kind: "vote", protocol, txn, attempt, vote: "no", why: { ...REPEATED, node: this.#actor.self } };
  }

  /**
   * VOTE5. The transaction to which this one has lost a key, if one of them is led by a coordinator and the other by a
   * client. Each tells its decisions by its own way, so one that has committed may seem to be under way.
   */
  #winnerOfOtherKind({ attempt }: Prepare, { messages }: Output): TxnId | undefined {
    const vote = messages[0]?.body;
    const winner = vote?.kind === "vote" && vote.why?.code === "conflict" ? vote.why.winner : undefined;
    if (winner === undefined) return undefined;
    const { attempt: other } = this.#participating.look(winner);
    return (other === COUNTED) === (attempt === COUNTED) ? undefined : winner;
  }

  #ruled(ruled: Output, turn: Turn): Output {
    const output = withNewest(ruled, () => [this.#coordinating.horizon.ordered, this.#participating.horizon.ordered]);
    const lapsed = this.#pending.onVote(turn.ruling, output, this.#actor.self);
    turn.ruling = this.validator;
    return lapsed.length === 0 ? output : { ...output, messages: [...output.messages, ...lapsed] };
  }

  #ledgerFor(body: Subject): Stepper {
    switch (body.kind) {
      case "begin":
      case "ask":
        return this.#ledgerOf(body.txn) ?? (body.protocol === "2pc" ? this.#coordinating : this.#participating);
      case "vote":
        return body.protocol === "2pc" ? this.#coordinating : this.#participating;
      case "ack":
        return this.#coordinating;
      case "force":
        return this.#coordinating.isOpen(body.txn) && !this.#knows(body.txn) ? this.#coordinating : this.#participating;
      case "decide":
        return body.role === "coordinator" ? this.#coordinating : this.#participating;
      case "inquire":
        return body.role === "coordinator" ? this.#coordinating : this.#participating;
      default:
        return this.#participating;
    }
  }

  /**
   * The ledger of a transaction that was begun here before: in three-phase commit the coordinator is one of the
   * participants.
   */
  #ledgerOf(txn: TxnId): Stepper | undefined {
    if (this.#coordinating.knows(txn)) return this.#coordinating;
    return this.#knows(txn) && this.#participating.look(txn).protocol === "3pc" ? this.#participating : undefined;
  }

  #knows(txn: TxnId): boolean {
    return this.#participating.knows(txn);
  }

  #note(record: LogRecord): void {
    this.positions.note(record);
    if (record.kind === "prepared") {
      const { txn, reads, ranges = [] } = record;
      const writes = [...new Set(record.writes.map(({ key }) => key))];
      this.locks.acquire(txn, { writes, reads, ranges }, isOfExpiry(record));
      this.#openParts.add(record);
    } else if (letsGo(record)) {
      this.#isDue ||= this.locks.isExpiry(record.txn) || this.#pending.awaits(record.txn);
      this.locks.release(record.txn);
      this.hasFreed = true;
    }
    const isKnown = record.kind === "concluded" || record.kind === "mismatched";
    if (isKnown && this.#openParts.remove(record.txn)) this.#isDue = true;
  }
}

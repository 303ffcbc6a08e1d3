/**
 * Positions: a number for each commit, which puts all of them in one order for all replicas, after Lamport (1978).
 *
 * A yes vote proposes a position above all that its node has seen (POS1), and the decision carries the largest proposal
 * (POS2). So a transaction that begins after a commit was acknowledged, or needs its locks, stands behind it (POS3).
 * Like locks, positions follow from records, live and at replay alike. They never decide whether something commits.
 */

import { PassingMap } from "../collections/passing-map.js";
import { assert } from "../protocol.js";
import { type LogRecord, letsGo } from "../record.js";
import { type Change, firstPosition, type Position, type Reach, type Span, type TxnId } from "../transaction.js";

export type PositionsSnapshot = { clock: Position; begin: Position; promised: [TxnId, Position][] };

/** The first known change of a node that is given copies: it knows none. */
export const COPIED: Position = Number.MAX_SAFE_INTEGER;

/** POS8. More than a member can be ahead of the others. Numbers suffice for a million of these. */
const LEAP = 2 ** 33;

/** POS8. A copy puts a replica ahead by an eighth of this. Positions suffice for 250,000 changes. */
export const RAISE: Position = 2 ** 35;

/**
 * POS9. The position of a transaction whose highest proposal may have left with a replica's storage. Transactions from before the
 * raise to `floor` keep their order, and land between that proposal and the floor.
 */
export function aboveLostProposal(position: Position, floor: Position): Position {
  return position >= floor ? position : Math.max(position + RAISE / 2, floor - (RAISE * 9) / 16);
}

export class Positions {
  #clock: Position;
  #begin: Position;
  /** Span of the known changes: all after `#after`, up to `#upTo`. For a member, `#upTo` is its last commit. */
  #after: Position;
  #upTo: Position;
  #isMember = true;
  /** Whether nothing was committed between then and its return. */
  #isWhole = false;
  /** The proposals for all promised transactions, lowest first: later promises are higher. */
  readonly #promised = new PassingMap<TxnId, Position>();

  /** Begins where the storage says that this node had come. */
  constructor({ clock, begin, known }: Reach) {
    this.#clock = clock;
    this.#begin = begin;
    // The store of an earlier version does not say so: all behind its clock is new in any case.
    this.#after = known?.after ?? clock;
    this.#upTo = known?.upTo ?? clock;
  }

  /**
   * The largest position that this node has proposed or heard of. It has to be as durable as the messages that name it
   * (POS6).
   */
  get clock(): Position {
    return this.#clock;
  }

  /** Not all changes up to here are known: this node was given copies instead. */
  get begin(): Position {
    return this.#begin;
  }

  /** POS4. No transaction will commit at this node up to here: those that are promised, and all later ones, end higher. */
  get frontier(): Position {
    for (const lowest of this.#promised.values()) return lowest - 1;
    return this.#clock;
  }

  /** POS1. Proposes a position for a promise: the last one of as many as it takes. */
  propose(count = 1): Position {
    this.#clock += count;
    return this.#clock;
  }

  /** POS5. This node is given copies of what it has missed: it tells of no changes until it is a member again. */
  interrupt(): void {
    this.#begin = COPIED;
  }

  /** UP6. The changes that this node has recorded so far may lack a commit, so it never reports them again. */
  disown(): void {
    this.interrupt();
    this.#after = this.#upTo;
  }

  /**
   * POS8. Leaps ahead when a member has left. That one may have told followers that no more commits come below a
   * position that only it had reached: a replica that was copied begins 2^32 ahead. Commits without it have to stand
   * above that.
   */
  leap(): void {
    this.#clock += LEAP;
  }

  /** POS8. Before a change of members, the clock rises above every position that the leaving storage may have shown. */
  raise(floor: Position): void {
    this.#clock = Math.max(this.#clock, floor);
  }

  /** FORGET5. A commit has an unknown position up to `clock`. Its changes are at `begin` or earlier, so this node reports only later ones. */
  skip(begin: Position, clock: Position): void {
    this.raise(clock);
    this.#begin = Math.max(this.#begin, begin);
    this.#after = Math.max(this.#after, begin);
    this.#upTo = Math.max(this.#upTo, begin);
  }

  get known(): Span {
    return { after: this.#after, upTo: this.#upTo };
  }

  /**
   * To be called at the start: this node may have been away, so a commit does not prove that it knows all changes
   * before it.
   */
  leave(): void {
    this.#isMember = false;
  }

  /** POS7. Takes in changes that it has missed, and returns those after the span that it knows. */
  learn({ since, upTo, changes }: { since: Position; upTo: Position; changes: readonly Change[] }): Change[] {
    const news = changes.filter(({ position }) => position > this.#upTo);
    if (since > this.#upTo) this.#after = since;
    this.#upTo = Math.max(this.#upTo, upTo);
    return news;
  }

  /** Says up to where changes were copied, if nothing is committed after that until this node is a member again. */
  close(since: Position | undefined): void {
    this.#isWhole = since !== undefined && this.#upTo >= since;
  }

  /** This commit, which stands above all copies, makes it a member. */
  resume(position: Position): void {
    if (this.#begin === COPIED) this.#begin = this.#isWhole ? this.#after : position;
    this.#after = this.#begin;
    this.#upTo = position;
    this.#isMember = true;
  }

  note(record: LogRecord): void {
    if (record.kind === "mismatched") this.note(record.real);
    if ("position" in record) this.#clock = Math.max(this.#clock, record.position ?? 0);
    if (record.kind === "concluded" && this.#isMember) this.#upTo = Math.max(this.#upTo, record.position ?? 0);
    if (record.kind === "prepared") this.#promised.set(record.txn, firstPosition(record.position, record.writes));
    else if (letsGo(record)) this.#promised.delete(record.txn);
  }

  /** The transactions that hold a proposal. */
  get proposers(): TxnId[] {
    return [...this.#promised.keys()];
  }

  assertInvariants(): void {
    let previous = 0;
    for (const [txn, position] of this.#promised) {
      // POS4. The frontier reads only the first proposal, so that one must be the lowest.
      assert(position > previous, `the proposal for ${txn} is not above the earlier proposals`);
      assert(position <= this.#clock, `the proposal for ${txn} is ahead of the clock`);
      previous = position;
    }
    assert(this.#after <= this.#upTo, "the span of the known changes ends before it begins");
  }

  snapshot(): PositionsSnapshot {
    return { clock: this.#clock, begin: this.#begin, promised: [...this.#promised] };
  }

  restore({ clock, begin, promised }: PositionsSnapshot): void {
    this.#clock = clock;
    this.#begin = begin;
    for (const [txn, position] of promised) this.#promised.set(txn, position);
  }
}

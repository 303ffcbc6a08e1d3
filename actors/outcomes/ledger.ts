/** The ledger of one role at one node: all open transactions, and a bounded memory of how others ended. */

import { PassingMap } from "../collections/passing-map.js";
import { isRemovalId } from "../data/expiry.js";
import { assert, type Env, type Event, type Memory, type Output, type Role } from "../protocol.js";
import type { Forgotten, Horizon, RoleName, TransactionRecord } from "../record.js";
import type { Millis, TxnId } from "../transaction.js";
import { beginningAt, isAhead, isForgotten, isTimeOrdered } from "./forgotten-ids.js";

/**
 * The largest batch of outcomes that is forgotten at once. Batches keep the record of it rare, and with it the work of writing a
 * row of the log again of which a part stays.
 */
const FORGET_AT_ONCE = 1024;
/** The same on a full disk. */
const LEAN_AT_ONCE = 256;
/** Outcomes that are remembered on a full disk too, unless `retainedOutcomes` is lower. */
const LEAST_RETAINED = 1000;
/** A map of V8 whose entries come and go holds at most 2^23 of them. */
const MOST_RETAINED = 8_000_000;

/** A ledger as plain data. */
export type LedgerSnapshot<State, Rec> = { open: [TxnId, State][]; finished: Rec[]; horizon: Horizon };

export class Ledger<State, Rec extends TransactionRecord> {
  readonly #role: Role<State, Rec>;
  readonly #name: RoleName;
  /** Transactions that still have duties. */
  readonly #open = new PassingMap<TxnId, State>();
  /** The last record of each finished transaction, oldest first. Its state follows from that. */
  readonly #finished = new Map<TxnId, Rec>();
  /** EXP6. The removals of expired keys among the finished transactions, oldest first. */
  readonly #removals = new Set<TxnId>();
  #horizon: Horizon = { ordered: "", other: false };

  constructor(name: RoleName, role: Role<State, Rec>) {
    this.#name = name;
    this.#role = role;
  }

  /** Applies one record of the log, in order. */
  replay(record: Rec): void {
    const before = this.#recall(record.txn);
    this.#keep(record.txn, before, this.#role.apply(before, record), record);
  }

  /** Drops the outcomes that were forgotten. */
  replayForgotten(record: Forgotten): void {
    for (const txn of record.txns) this.#drop(txn);
    this.#horizon = record.horizon;
  }

  /** The state of a transaction; a blank one if it is not known. Only `env` has the hashes of forgotten ids. */
  look(txn: TxnId, env?: Env): State {
    return this.#recall(txn, env);
  }

  knows(txn: TxnId): boolean {
    return this.#open.has(txn) || this.#finished.has(txn);
  }

  /** The last records of all finished transactions, oldest first. */
  ends(): Rec[] {
    return [...this.#finished.values()];
  }

  step(txn: TxnId, event: Event, env: Env): Output {
    const before = this.#recall(txn, env);
    const [state, output] = this.#role.step(before, event, env);
    if (output.records.length > 1) this.#endOthers(txn, output);
    if (state !== before) this.#keep(txn, before, state, output.records.at(-1)?.record as Rec | undefined);
    return output;
  }

  /** Offers an event to every open transaction. */
  *stepOpen(event: Event, env: Env): Iterable<Output> {
    for (const txn of [...this.#open.keys()]) yield this.step(txn, event, env);
  }

  deadline(): Millis | undefined {
    let earliest: Millis | undefined;
    for (const state of this.#open.values()) {
      const at = this.#role.deadline(state);
      if (at !== undefined && (earliest === undefined || at < earliest)) earliest = at;
    }
    return earliest;
  }

  /** Whether there are clearly more outcomes than `retained`. With `lean`, the log has to become shorter. */
  isDue(retained: number, lean = false): boolean {
    const removals = this.#removals.size;
    return this.#surplusOf(Math.max(this.#finished.size - removals, removals), retained, lean) > 0;
  }

  /** The oldest outcomes, which are to be forgotten then. */
  due(retained: number, lean = false): TxnId[] {
    // EXP6. Removals have an allowance of their own. They also go with any other outcome that is younger.
    const others = this.#surplusOf(this.#finished.size - this.#removals.size, retained, lean);
    let rest = others || this.#surplusOf(this.#removals.size, retained, lean);
    const txns: TxnId[] = [];
    for (const txn of others > 0 ? this.#finished.keys() : this.#removals) {
      if (rest === 0) break;
      txns.push(txn);
      if (others === 0 || !isRemovalId(txn)) rest -= 1;
    }
    return txns;
  }

  /** The newest ULID that is expired once these ids are forgotten, by a clock that shows `now`. */
  upTo(txns: readonly TxnId[], now: Millis): TxnId {
    const beginning = beginningAt(now);
    return txns.filter((txn) => isTimeOrdered(txn) && !isAhead(txn, beginning)).reduce(later, this.#horizon.ordered);
  }

  /** Forgets these finished transactions, whatever their age. The horizon also moves up to `atLeast`. */
  forgetNow(txns: TxnId[], now: Millis, atLeast: Horizon = this.#horizon): Forgotten {
    this.#horizon = { ...this.#horizon, ...furthest(this.#horizon, atLeast) };
    return this.forgetUpTo(txns, this.upTo(txns, now));
  }

  /** FORGET2. The same, and moves the horizon to `upTo`. The `kept` ids stay as unseen as they are. */
  forgetUpTo(txns: TxnId[], upTo: TxnId, kept?: ReadonlySet<TxnId>): Forgotten {
    const { ordered, except: earlier = [] } = this.#horizon;
    const stays = (txn: TxnId): boolean => !txns.includes(txn) && (!kept || kept.has(txn) || txn > upTo);
    const passed = [...(kept ?? [])].filter((txn) => isTimeOrdered(txn) && txn > ordered && txn <= upTo);
    const except = [...earlier.filter(stays), ...passed];
    const horizon = { ...beyond(this.#horizon, txns, later(ordered, upTo)), ...(except.length > 0 && { except }) };
    const record: Forgotten = { kind: "forgotten", role: this.#name, txns, horizon };
    this.replayForgotten(record);
    return record;
  }

  snapshot(): LedgerSnapshot<State, Rec> {
    return { open: [...this.#open], finished: [...this.#finished.values()], horizon: this.#horizon };
  }

  /** Continues from a snapshot; only for a new ledger. */
  restore({ open, finished, horizon }: LedgerSnapshot<State, Rec>): void {
    for (const [txn, state] of open) this.#open.set(txn, state);
    for (const record of finished) this.#finish(record);
    this.#horizon = horizon;
  }

  /** The states of all open transactions. */
  open(): State[] {
    return [...this.#open.values()];
  }

  openIds(): TxnId[] {
    return [...this.#open.keys()];
  }

  isOpen(txn: TxnId): boolean {
    return this.#open.has(txn);
  }

  get horizon(): Horizon {
    return this.#horizon;
  }

  get openCount(): number {
    return this.#open.size;
  }

  get remembered(): number {
    return this.#finished.size;
  }

  /** Of the finished transactions, only the `changed` ones are checked. */
  assertInvariants(changed: readonly TxnId[]): void {
    for (const [txn, state] of this.#open) {
      assert(this.#role.stage(state) === "open", `${txn} has no duty left, but is kept as open`);
      assert(!this.#finished.has(txn), `${txn} is both open and finished`);
    }
    for (const txn of changed.filter((txn) => this.#finished.has(txn))) {
      const stage = this.#role.stage(this.#recall(txn));
      assert(stage === "finished", `the last record of ${txn} does not show how it has ended`);
    }
  }

  #recall(txn: TxnId, env?: Env): State {
    const open = this.#open.get(txn);
    if (open) return open;
    const last = this.#finished.get(txn);
    if (last) return this.#role.apply(this.#role.blank(txn, "unseen"), last);
    return this.#role.blank(txn, this.#memory(txn, env));
  }

  #memory(txn: TxnId, env: Env | undefined): Memory {
    const { ordered, ahead = "", other, except } = this.#horizon;
    if (isTimeOrdered(txn)) {
      if (txn <= ordered && !except?.includes(txn)) return "expired";
      return txn <= ahead && (!env || isForgotten(txn, env)) ? "expired" : "unseen";
    }
    // ID2. The hashes are those of both roles, so a coordinator also knows an id that it has run under the other protocol.
    if (env && isForgotten(txn, env)) return "expired";
    return other ? "unsure" : "unseen";
  }

  /** JOINT3. The end of a transaction may be that of others, whose records come first. */
  #endOthers(txn: TxnId, { records }: Output): void {
    for (const { record } of records) if ("txn" in record && record.txn !== txn) this.replay(record as Rec);
  }

  /** Keeps only the last record of a finished transaction: its state follows from that. */
  #keep(txn: TxnId, before: State, state: State, last: Rec | undefined): void {
    const stage = this.#role.stage(state);
    if (stage === "open") {
      this.#open.set(txn, state);
      if (this.#role.stage(before) === "finished") this.#drop(txn);
    } else {
      this.#open.delete(txn);
      // By the id in the record: each message has a copy of its own, which would be kept as well.
      if (stage === "finished" && last) this.#finish(last);
    }
  }

  #finish(record: Rec): void {
    this.#finished.set(record.txn, record);
    if (isRemovalId(record.txn)) this.#removals.add(record.txn);
  }

  #drop(txn: TxnId): void {
    this.#finished.delete(txn);
    if (isRemovalId(txn)) this.#removals.delete(txn);
  }

  /** How many of `size` outcomes to forget now. It is 0 until a whole batch is due. The removals take room in the same map. */
  #surplusOf(size: number, retained: number, lean: boolean): number {
    const atOnce = lean ? LEAN_AT_ONCE : FORGET_AT_ONCE;
    const most = lean ? Math.max(LEAST_RETAINED, size - atOnce) : MOST_RETAINED - this.#removals.size;
    const surplus = size - Math.min(retained, most);
    return surplus < Math.min(atOnce, Math.max(retained, 1)) ? 0 : surplus;
  }
}

/** The horizon past these forgotten ids. A ULID after `ordered` is from a fast clock. */
function beyond({ ahead: before = "", other }: Horizon, txns: readonly TxnId[], ordered: TxnId): Horizon {
  const ahead = txns.filter((txn) => txn > ordered && isTimeOrdered(txn)).reduce(later, before);
  return { ordered, ...(ahead !== "" && { ahead }), other: other || !txns.every(isTimeOrdered) };
}

function furthest(one: Horizon, other: Horizon): Horizon {
  const ahead = later(one.ahead ?? "", other.ahead ?? "");
  return { ordered: later(one.ordered, other.ordered), ahead, other: one.other || other.other };
}

function later(one: TxnId, other: TxnId): TxnId {
  return one < other ? other : one;
}

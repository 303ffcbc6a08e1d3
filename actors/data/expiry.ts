/**
 * Keys that expire. The expiry is stored with the value. An index under keys of the cluster's own orders those keys by time, so
 * that a transaction can remove them later. A write replaces the key's row in the index in the same commit (EXP2).
 */

import type { Env } from "../protocol.js";
import type { Prepared } from "../record.js";
import type { Expire, Key, KeyRange, Millis, Operation, TxnId, Write } from "../transaction.js";
import { OWN, prefixRange } from "./key-order.js";
import { isReading, lifetimeOf } from "./operations.js";

const ROWS = `${OWN}expires/`;
/** The index: one row for each key that expires. */
export const EXPIRIES: KeyRange = prefixRange(ROWS);
/** Digits for every instant that a number can hold exactly. */
const DIGITS = 16;
/** EXP7. A request that is older than an earlier one by more than the default deadline comes from a clock that was set back. */
const MAX_REQUEST_DELAY_MS = 5000;

/** EXP5. A transaction that rests on a key before its expiry locks this name for reading. No transaction writes it. */
export const BEFORE_EXPIRY: Key = `${OWN}before-expiry`;

/** EXP6. The id of a removal is a ULID with this text after its time. */
const REMOVAL = "EXP1RY";
const TIME_DIGITS = 10;

/** The row of a key that expires. Rows are in the order of time. */
export function expiryKey(at: Millis, key: Key): Key {
  return `${ROWS}${String(at).padStart(DIGITS, "0")}/${key}`;
}

/** The rows that are due at an instant, oldest first. */
export function dueAt(now: Millis): KeyRange {
  return { start: ROWS, end: expiryKey(Math.floor(now) + 1, "") };
}

export function isExpiry(key: Key): boolean {
  return key.startsWith(ROWS);
}

/** The operation that carries out what a row says. */
export function expiryIn(row: Key): Expire {
  const at = row.slice(ROWS.length, ROWS.length + DIGITS);
  return { op: "expire", key: row.slice(ROWS.length + DIGITS + 1), at: Number(at) };
}

/** EXP1. Whether a prepared transaction is a removal. Any other transaction writes its keys before their rows, and reads no row. */
export function isOfExpiry({ writes, reads }: Pick<Prepared, "writes" | "reads">): boolean {
  return isExpiry(writes[0]?.key ?? "") || reads.some(isExpiry);
}

/** Turns a ULID into the id of a removal. */
export function removalId(id: TxnId): TxnId {
  return id.slice(0, TIME_DIGITS) + REMOVAL + id.slice(TIME_DIGITS + REMOVAL.length);
}

export function isRemovalId(txn: TxnId): boolean {
  return txn.startsWith(REMOVAL, TIME_DIGITS);
}

export function mayExpire(operation: Operation): boolean {
  const { ttlMs, expiresAt } = lifetimeOf(operation);
  return ttlMs !== undefined || expiresAt !== undefined;
}

/** EXP2. The changes to the index when a write replaces the expiry `before` by the expiry `after`. */
export function reindexed({ key, version }: Write, before: Millis | undefined, after: Millis | undefined): Write[] {
  const rows: Write[] = [];
  if (before !== undefined && before !== after) rows.push({ key: expiryKey(before, key), value: undefined, version });
  if (after !== undefined) rows.push({ key: expiryKey(after, key), value: "null", version });
  return rows;
}

/** Deletes the row of an expiry, and the key if it was not written since. */
export function expired({ key, at }: Expire, version: TxnId, env: Pick<Env, "read">): Write[] {
  const row = expiryKey(at, key);
  const due = env.read(row);
  if (!due) return [];
  const isAsPut = env.read(key)?.version === due.version;
  return [row, ...(isAsPut ? [key] : [])].map((gone) => ({ key: gone, value: undefined, version }));
}

/**
 * The rows that an operation is known to write. A row that depends on the stored key needs no check for conflicts, because a transaction
 * that locks a row also locks its key.
 */
export function rowsOf(operation: Operation): Key[] {
  if (isReading(operation)) return [];
  const at = operation.op === "expire" ? operation.at : lifetimeOf(operation).expiresAt;
  return at === undefined ? [] : [expiryKey(at, operation.key)];
}

type Rows = Pick<Env, "scan">;

/** What a replica knows about expiries besides its data. */
export class Expiries {
  /** EXP4. The latest expiry that a read or a vote here has found passed, or 0 if all those keys have been removed. */
  #upTo: Millis;
  /** EXP7. The latest date of a vote since the clock was last set back. */
  #votedAt: Millis = 0;
  #isUsed: boolean | undefined;
  #hasRisen = false;
  #mayBeRemoved = false;

  constructor(upTo: Millis = 0) {
    this.#upTo = upTo;
  }

  get upTo(): Millis {
    return this.#upTo;
  }

  /** False only if no stored key expires. A write then does not have to read the value that it replaces. */
  isUsed(rows: Rows): boolean {
    this.#isUsed ??= rows.scan(EXPIRIES, 1).length > 0;
    return this.#isUsed;
  }

  /** EXP7. `today` is the date by this node's clock. A delayed request must not lower the date, but a clock that was set back must. */
  voted(date: Millis, today: Millis): void {
    const isSetBack = date < this.#votedAt - MAX_REQUEST_DELAY_MS;
    this.#votedAt = isSetBack ? date : Math.max(date, Math.min(this.#votedAt, today));
  }

  /** EXP4, EXP7. The date at which a read with this date is answered. */
  dateOfRead(date: Millis): Millis {
    return Math.max(date, this.#upTo, this.#votedAt);
  }

  /** Notes that a read or a vote has found this expiry passed. */
  found(at: Millis): void {
    if (at <= this.#upTo) return;
    this.#upTo = at;
    this.#hasRisen = true;
  }

  /** Treats every key that is due at this date as found. */
  foundAll(date: Millis, rows: Rows): void {
    const [last] = this.isUsed(rows) ? rows.scan(dueAt(date), 1, true) : [];
    if (last) this.found(expiryIn(last.key).at);
  }

  /** A replica that is being copied gets other keys, about which it has found nothing. */
  reset(): void {
    this.#upTo = 0;
  }

  /** Must be called for each committed write, in the same turn. */
  wrote({ key, value }: Write): void {
    if (!isExpiry(key)) return;
    if (value !== undefined) this.#isUsed = true;
    else this.#mayBeRemoved ||= this.#upTo > 0 && expiryIn(key).at <= this.#upTo;
  }

  /** Ends a turn. Returns whether `upTo` has risen, and so has to be durable before the messages of the turn leave. */
  endTurn(rows: Rows): boolean {
    if (this.#mayBeRemoved && rows.scan(dueAt(this.#upTo), 1, true).length === 0) this.#upTo = 0;
    const hasRisen = this.#hasRisen;
    this.#hasRisen = false;
    this.#mayBeRemoved = false;
    return hasRisen;
  }
}

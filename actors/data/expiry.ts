/**
 * Keys that expire. A put with a time to live also writes a row under a key of the cluster's own. It names the key and
 * the instant, by the clock of the coordinator, so that it is the same at all replicas. When that instant has come, the
 * cluster runs a transaction that deletes the key, unless it was written again. So a key is stored until a transaction has
 * removed it, and replicas never disagree. The program that reads hides it from its end on (`runtime/engines/cluster/expiry/due-keys.ts`).
 */

import type { Env } from "../protocol.js";
import type { Prepared } from "../record.js";
import type { Expire, Key, KeyRange, Millis, Operation, TxnId, Write } from "../transaction.js";
import { OWN, prefixRange } from "./key-order.js";

const ROWS = `${OWN}expires/`;
/** The rows of all keys that expire. */
export const EXPIRIES: KeyRange = prefixRange(ROWS);
/** Digits for every instant that a number can hold exactly. */
const DIGITS = 16;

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

/** EXP1. Whether a promise is that of an expiry: no other transaction removes such a row, or reads one that has gone. */
export function isOfExpiry({ writes, reads }: Pick<Prepared, "writes" | "reads">): boolean {
  return writes.some(({ key, value }) => value === undefined && isExpiry(key)) || reads.some(isExpiry);
}

export function mayExpire(operation: Operation): boolean {
  return operation.op === "put" && (operation.ttlMs !== undefined || operation.expiresAt !== undefined);
}

/** The row that a put with a time to live writes. */
export function expiryOf(operation: Operation, version: TxnId): Write[] {
  if (operation.op !== "put" || operation.expiresAt === undefined) return [];
  return [{ key: expiryKey(operation.expiresAt, operation.key), value: "null", version }];
}

/** Deletes the row of an expiry, and the key if it was not written since. */
export function expired({ key, at }: Expire, version: TxnId, env: Pick<Env, "read">): Write[] {
  const row = expiryKey(at, key);
  const due = env.read(row);
  if (!due) return [];
  const isAsPut = env.read(key)?.version === due.version;
  return [row, ...(isAsPut ? [key] : [])].map((gone) => ({ key: gone, value: undefined, version }));
}

/** The rows that an operation locks. */
export function rowsOf(operation: Operation): Key[] {
  if (operation.op === "expire") return [expiryKey(operation.at, operation.key)];
  return operation.op === "put" && operation.expiresAt !== undefined
    ? [expiryKey(operation.expiresAt, operation.key)]
    : [];
}

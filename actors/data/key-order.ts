/** Keys: their order, ranges of them, and the cluster's own keys. Keys are ordered by their bytes in UTF-8. */

import type { Entry, Key, KeyRange, Operation } from "../transaction.js";
import { Hash } from "./hash.js";

/** The first entries of a range, or in reverse the last ones, last one first. */
export type RangeQuery = {
  range: KeyRange;
  limit: number;
  reverse: boolean;
  /** Only the number of entries, which the version of the page tells. */
  counted?: boolean;
  /** The answer goes on beyond a page: a count to the end of its range (READ4), bare entries to `limit`. Never in reverse. */
  whole?: boolean;
  /** Entries without their values: each is null. */
  bare?: boolean;
};

const HIGH_UNIT = /[\ud800-\uffff]/;

/**
 * Compares keys; negative when `left` comes first. The order of bytes in UTF-8 is that of code points, not that of
 * UTF-16 units.
 */
export function compareKeys(left: Key, right: Key): number {
  // The orders differ only between two units from U+D800 on, and the language compares five times as fast as the loop.
  if (!HIGH_UNIT.test(left)) return left < right ? -1 : Number(left !== right);
  const length = Math.min(left.length, right.length);
  for (let index = 0; index < length; index += 1) {
    const difference = rank(left.charCodeAt(index)) - rank(right.charCodeAt(index));
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

/** Surrogates stand for code points beyond all other units. */
function rank(unit: number): number {
  if (unit < 0xd800) return unit;
  return unit >= 0xe000 ? unit - 0x800 : unit + 0x2000;
}

export function isWithin(key: Key, { start, end }: KeyRange): boolean {
  return (start === undefined || compareKeys(key, start) >= 0) && (end === undefined || compareKeys(key, end) < 0);
}

/** The next possible key. */
export function afterKey(key: Key): Key {
  return `${key}\u0000`;
}

/** The range of all keys with a prefix. */
export function prefixRange(prefix: string): KeyRange {
  const end = afterAllWith(prefix);
  return { start: prefix, ...(end !== undefined && { end }) };
}

/** The least text after all that begin with this one, if there is any. */
function afterAllWith(prefix: string): Key | undefined {
  const points = [...prefix];
  for (let last = points.pop(); last !== undefined; last = points.pop()) {
    const point = last.codePointAt(0) ?? 0;
    if (point < 0x10ffff) return points.join("") + String.fromCodePoint(point === 0xd7ff ? 0xe000 : point + 1);
  }
  return undefined;
}

/** The version of a range: the number of its keys, and a hash of them with their versions. */
export function rangeVersion(entries: Iterable<Entry>): string {
  const hash = new Hash();
  let count = 0;
  for (const { key, stored } of entries) {
    hash.text(key).text(stored.version);
    count += 1;
  }
  return `${count}.${hash.digest().toString(36)}`;
}

/** The number of keys in a version. */
export function countIn(version: string): number {
  return Number.parseInt(version, 10);
}

/** The first character of the cluster's own keys. They hold data like any other, but no user has such a key or sees one. */
export const OWN = "\u0000";
/** The prefix of the rows of files. */
export const FILE_ROWS = `${OWN}file/`;
/** The prefix of keys that programs write through calls of their own, and that no scan shows: jobs, and answers of transactions. */
export const HIDDEN_ROWS = `${OWN}hidden/`;
/** The least key that a user can have. */
export const FIRST_KEY = "\u0001";

export function isOwnKey(key: Key): boolean {
  return key.charCodeAt(0) === 0;
}

export function isHiddenKey(key: Key): boolean {
  return isOwnKey(key) && key.startsWith(HIDDEN_ROWS);
}

/** Whether a transaction writes no key and no file of a user. */
export function concernsOwn(operations: readonly Operation[]): boolean {
  const isOwn = ({ op, key }: Operation) => (isOwnKey(key) && !key.startsWith(FILE_ROWS)) || op === "expire";
  return operations.length > 0 && operations.every(isOwn);
}

export function withoutOwn(keys: readonly Key[]): Key[] {
  return keys.filter((key) => !isOwnKey(key));
}

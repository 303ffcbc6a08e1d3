/** The specification that runs are held to: transactions one after the other on one map. */

import { expiryKey } from "../../../../actors/data/expiry.js";
import { contentIn, markKey, pathIn } from "../../../../actors/data/file.js";
import { rangeVersion } from "../../../../actors/data/key-order.js";
import { addTo, sameValue } from "../../../../actors/data/value.js";
import type {
  Check,
  Entry,
  Expire,
  Key,
  KeyRange,
  Millis,
  Operation,
  Stored,
  TxnId,
  Value,
} from "../../../../actors/transaction.js";
import { compact } from "../../../../runtime/support/defined-properties.js";
import type { Sight } from "../history.js";

export class Model {
  readonly data = new Map<Key, Stored>();
  /** The keys that have expired at this date are absent for the next transaction or read. */
  date: Millis = 0;

  /** Does a transaction that is said to have committed. Returns why it could not have. */
  perform(txn: TxnId, operations: readonly Operation[], checks: readonly Check[]): string[] {
    const failed = checks
      .filter((check) => !this.#holds(check))
      .map((check) => `${txn} needed that ${"key" in check ? check.key : JSON.stringify(check.range)} ${check.is}`);
    return [...failed, ...operations.flatMap((operation) => this.#apply(txn, operation))];
  }

  #holds(check: Check): boolean {
    if (check.is === "rangeUnchanged") return rangeVersion(this.#entriesIn(check.range)) === check.version;
    const stored = this.#get(check.key);
    switch (check.is) {
      case "exists":
        return stored !== undefined;
      case "absent":
        return stored === undefined;
      case "equals":
        return stored !== undefined && sameValue(stored.value, check.value);
      case "version":
        return stored?.version === check.version;
    }
  }

  /** Finds what a read saw that the model does not have. */
  contradict(who: string, { keys, values, pages }: Sight): string[] {
    const wrongKeys = keys.flatMap((key, index) => differences(`${who} ${key}`, values[index], this.#get(key)));
    const wrongPages = pages.flatMap(({ range, entries }) => {
      const [were, are] = [entriesText(entries), entriesText(this.#entriesIn(range))];
      return were === are ? [] : [`${who} in ${JSON.stringify(range)} ${were}, not ${are}`];
    });
    return [...wrongKeys, ...wrongPages];
  }

  #entriesIn({ start = "", end }: KeyRange): Entry[] {
    const isBefore = (left: Key, right: Key) => Buffer.compare(Buffer.from(left), Buffer.from(right)) < 0;
    const entries = [...this.data].filter(
      ([key]) => this.#get(key) && !isBefore(key, start) && (end === undefined || isBefore(key, end)),
    );
    return entries
      .sort(([left], [right]) => (isBefore(left, right) ? -1 : 1))
      .map(([key, stored]) => ({ key, stored }));
  }

  #apply(txn: TxnId, operation: Operation): string[] {
    const { key } = operation;
    switch (operation.op) {
      case "put":
        this.#put(key, { value: operation.value, version: txn, ...compact({ expiresAt: operation.expiresAt }) });
        return [];
      case "del":
        this.#mark(key, undefined, txn);
        this.#unindex(key);
        this.data.delete(key);
        return [];
      case "copy":
        return this.#copy(txn, operation);
      case "expire":
        return this.#expire(txn, operation);
      case "add": {
        const old = this.#get(key);
        const sum = addTo(old?.value, operation.delta);
        if (typeof sum !== "string") return [`${txn} added to ${key}, which was not a number`];
        this.#put(key, { value: sum, version: txn, ...compact({ expiresAt: (old ?? operation).expiresAt }) });
        return [];
      }
    }
  }

  #copy(txn: TxnId, { key, source }: Extract<Operation, { op: "copy" }>): string[] {
    const stored = this.#get(source);
    if (!stored) return [`${txn} copied ${source}, which was not there`];
    this.#put(key, { value: stored.value, version: txn });
    return [];
  }

  #put(key: Key, stored: Stored): void {
    this.#mark(key, stored.value, stored.version);
    this.#unindex(key);
    this.data.set(key, stored);
    if (stored.expiresAt === undefined) return;
    this.data.set(expiryKey(stored.expiresAt, key), { value: "null", version: stored.version });
  }

  #get(key: Key): Stored | undefined {
    const stored = this.data.get(key);
    return (stored?.expiresAt ?? Number.POSITIVE_INFINITY) > this.date ? stored : undefined;
  }

  #unindex(key: Key): void {
    const expiresAt = this.data.get(key)?.expiresAt;
    if (expiresAt !== undefined) this.data.delete(expiryKey(expiresAt, key));
  }

  /** Marks new content of a file with the transaction that gave it, and removes the mark of the old content. */
  #mark(key: Key, value: Value | undefined, version: TxnId): void {
    const path = pathIn(key);
    if (path === undefined) return;
    const [before, after] = [contentIn(this.data.get(key)?.value), contentIn(value)];
    if (before === after) return;
    if (before !== undefined) this.data.delete(markKey(before, path));
    if (after !== undefined) this.data.set(markKey(after, path), { value: "null", version });
  }

  /** Only what was put to expire then, and not what was put instead of it. */
  #expire(txn: TxnId, { key, at }: Expire): string[] {
    if (this.data.get(key)?.expiresAt !== at) return [`${txn} removed ${key}, which was not to expire at ${at}`];
    this.#unindex(key);
    this.data.delete(key);
    return [];
  }
}

export function differences(what: string, was: Stored | undefined, should: Stored | undefined): string[] {
  const isSame =
    was?.version === should?.version && was?.value === should?.value && was?.expiresAt === should?.expiresAt;
  return isSame ? [] : [`${what} = ${storedText(was)}, not ${storedText(should)}`];
}

function entriesText(entries: readonly Entry[]): string {
  return entries.map(({ key, stored }) => `${key} = ${storedText(stored)}`).join(" ") || "nothing";
}

function storedText(stored: Stored | undefined): string {
  if (!stored) return "nothing";
  return `${stored.value}@${stored.version}${stored.expiresAt === undefined ? "" : ` until ${stored.expiresAt}`}`;
}

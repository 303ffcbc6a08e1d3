/** The writes of a transaction function, and how its own reads see them. */

import { isUint8Array } from "node:util/types";
import { fileKey, pathIn } from "../../actors/data/file.js";
import { compareKeys, isHiddenKey, isWithin, type RangeQuery } from "../../actors/data/key-order.js";
import { isDeletion, isReading, type Lifetime, lifetimeOf, writeOf } from "../../actors/data/operations.js";
import type { ClientOperation as CoreOperation, Value as CoreValue } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import type { FileOperation } from "../api/files.js";
import { LIMITS } from "../api/limits.js";
import type { Check, Key, Operation, Value } from "../api/operations.js";
import type { ScanPage } from "../api/reads.js";
import { shownEntry, shownKey } from "../encoding/user-keys.js";
import { copyOf, decodeValue, Encoded, encodeValue } from "../encoding/values.js";
import type { OnRollback } from "../participants/sql-branch/undo-log.js";
import { compact } from "../support/defined-properties.js";
import { hasField, isFileOperation } from "../validation/file-operations.js";
import { checkKey } from "../validation/keys.js";
import { nextAfter } from "../validation/reads.js";
import { TransactionSize } from "../validation/transaction-size.js";
import { asArgument, checkChecks, checkOperations, checkRange, requireCount } from "../validation/transactions.js";

/** Only files are copied. */
type KeyOperation = Exclude<CoreOperation, { op: "copy" }>;

/** The method of an attempt behind `putUpdated`. It is a symbol, because applications get the attempt itself as `t`. */
export const PUT_UPDATED: unique symbol = Symbol("putUpdated");

/** Puts the result of an update into a key that `t` has read. The key keeps its expiry, and gets `ttlMs` only if it is absent. */
export function putUpdated(t: object, key: Key, value: unknown, ttlMs: number | undefined): void {
  (t as { [PUT_UPDATED](key: Key, value: unknown, ttlMs: number | undefined): void })[PUT_UPDATED](key, value, ttlMs);
}

export class Draft {
  readonly #operations = new Map<string, KeyOperation>();
  readonly #files = new Map<string, FileOperation>();
  readonly #total = new TransactionSize();
  readonly #onRollback: OnRollback;
  #checks = 0;

  constructor(onRollback: OnRollback) {
    this.#onRollback = onRollback;
  }

  /** Adds an operation: the last one on a key counts, and sums add up. Throws `too-large` as soon as the transaction exceeds a limit. */
  write(operation: Operation): void {
    if (isFileOperation(operation)) {
      this.#change(this.#files, operation.path, copyOf(operation));
      return;
    }
    for (const checked of asArguments(() => checkOperations([operation])) as KeyOperation[]) {
      const before = this.#operations.get(checked.key);
      const merged = before ? after(before, checked) : checked;
      if (!before) requireCount(this.#operations.size + 1, "operations");
      this.#change(this.#operations, checked.key, merged);
    }
  }

  #change<One extends KeyOperation | FileOperation>(all: Map<string, One>, name: string, operation?: One): void {
    const set = (one: One | undefined): void => {
      this.#total.replace(weighed(all.get(name)), weighed(one));
      if (one) all.set(name, one);
      else all.delete(name);
    };
    const before = all.get(name);
    set(operation);
    // Ayes writes its hidden keys after the function has returned, so they belong to none of its savepoints.
    if (!isHiddenKey(name)) this.#onRollback(() => set(before));
  }

  /** Validates a check, and counts it towards the size of the transaction. */
  reserve(check: Check): void {
    requireCount(this.#checks + 1, "checks", LIMITS.checks);
    for (const checked of asArguments(() => checkChecks([check]))) this.#total.add(checked);
    this.#checks += 1;
  }

  forgetFile(path: string): void {
    this.#change(this.#files, path);
  }

  /** Whether the key exists after these writes. Undefined if they do not touch it. */
  leavesValue(key: string): boolean | undefined {
    const operation = this.#operations.get(key);
    return operation && !isDeletion(operation);
  }

  get bytes(): number {
    return this.#total.bytes;
  }

  get size(): number {
    return this.#operations.size + this.#files.size;
  }

  operations(): Operation[] {
    const keys = [...this.#operations.values()].map((operation): Operation => {
      return shownEntry("value" in operation ? { ...operation, value: new Encoded(operation.value) } : operation);
    });
    return [...keys, ...this.#files.values()];
  }

  /** The operation on a file, if there is one. */
  file(path: string): FileOperation | undefined {
    return this.#files.get(path);
  }

  has(key: string): boolean {
    return this.#operations.has(key);
  }

  /** Whether it writes this key, or the file whose row has this key. */
  writes(key: string): boolean {
    const path = pathIn(key);
    return path === undefined ? this.has(key) : this.#files.has(path);
  }

  /** The written keys, and those of the rows of the written files. */
  keys(): string[] {
    return [...this.#operations.keys(), ...[...this.#files.keys()].map(fileKey)];
  }

  /** Whether the new value of a key is known without reading it. */
  settles(key: string): boolean {
    const operation = this.#operations.get(key);
    return operation !== undefined && !isReading(operation);
  }

  /** The value of a key after these writes. */
  see(key: string, value: Value | undefined): Value | undefined {
    const operation = this.#operations.get(key);
    if (!operation) return value;
    const stored = resolve(operation, value === undefined ? undefined : encodeValue(value));
    return stored === undefined ? undefined : decodeValue(stored);
  }

  /** The lifetime of a key after these writes, or undefined if the key is then absent. `stored` is the same before them. */
  lifetime(key: string, stored: Lifetime | undefined): Lifetime | undefined {
    const operation = this.#operations.get(key);
    if (!operation) return stored;
    return isDeletion(operation) ? undefined : lifetimeOf(operation, stored);
  }

  /** Adds these writes to a page of their range. It stays within its limit, so the next page may begin earlier. */
  overlay(page: ScanPage, asked: RangeQuery): ScanPage {
    const range = checkRange(page.range);
    const written = [...this.#operations.keys()].filter((key) => isWithin(key, range));
    if (written.length === 0) return page;
    const entries = new Map(page.entries.map((entry) => [checkKey(entry.key), entry]));
    for (const key of written) {
      const value = asked.bare ? this.#nothingAt(key) : this.see(key, entries.get(key)?.value);
      if (value === undefined) entries.delete(key);
      else entries.set(key, { key: shownKey(key), value, version: "" });
    }
    const sign = asked.reverse ? -1 : 1;
    const inOrder = [...entries].sort(([left], [right]) => sign * compareKeys(left, right));
    const shown = inOrder.slice(0, asked.limit);
    const last = shown.length < inOrder.length ? shown.at(-1) : undefined;
    return { ...page, entries: shown.map(([, entry]) => entry), ...(last && { next: nextAfter(asked, last[0]) }) };
  }

  /** What stands in place of its value where only keys are read. */
  #nothingAt(key: string): null | undefined {
    return this.leavesValue(key) === false ? undefined : null;
  }
}

function asArguments<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw asArgument(error);
  }
}

/** Stands for a file operation in the size of a transaction. The commit counts its row, which is somewhat larger. */
function weighed(operation: KeyOperation | FileOperation | undefined): CoreOperation | undefined {
  if (!operation || !("path" in operation)) return operation;
  const content = hasField(operation, "content") ? operation.content : "";
  return {
    op: "put",
    key: String(operation.path),
    value: typeof content === "string" || isUint8Array(content) ? content : "",
  };
}

/** Merges two operations on one key. The lifetime of an addition counts only if no earlier operation has created the key. */
function after(before: KeyOperation, next: KeyOperation): KeyOperation {
  if (!isReading(next)) return next;
  // Only sums can be merged without the stored value. Another kind that reads does not compile here until it has a rule.
  if (isReading(before)) return { ...before, delta: Number(resolve(next, String(before.delta))) };
  const value = resolve(next, resolve(before, undefined)) as CoreValue;
  const { ttlMs, expiresAt } = before.op === "put" ? before : next;
  return { op: "put", key: next.key, value, ...compact({ ttlMs, expiresAt }) };
}

function resolve(operation: KeyOperation, stored: CoreValue | undefined): CoreValue | undefined {
  const write = writeOf(operation, "", () => stored);
  if ("code" in write) throw new AyesError(write.code, write.detail);
  return write.value;
}

/** Adds up the size of a transaction entry by entry, so that one beyond the limit is refused before all of it is in memory. */

import { payloadOf } from "../../actors/data/operations.js";
import type { Check, Operation } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import { inUnits } from "../support/text.js";

type Entry = Operation | Check;

export class TransactionSize {
  #bytes = 0;
  #operations = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** Throws `too-large`. */
  add(entry: Entry): void {
    this.replace(undefined, entry);
  }

  /** Throws `too-large`, and then counts neither change. */
  replace(before: Entry | undefined, after: Entry | undefined): void {
    const bytes = this.#bytes - bytesOf(before) + bytesOf(after);
    const operations = this.#operations - operationsIn(before) + operationsIn(after);
    const overhead = Math.max(0, operations - LIMITS.lightOperations) * LIMITS.extraBytes;
    if (bytes + overhead > LIMITS.transactionBytes) throw tooLarge(bytes + overhead, overhead);
    this.#bytes = bytes;
    this.#operations = operations;
  }
}

export function bytesOfEntries(entries: readonly Entry[]): number {
  return entries.reduce((sum, entry) => sum + bytesOf(entry), 0);
}

function operationsIn(entry: Entry | undefined): number {
  return entry && "op" in entry ? 1 : 0;
}

function bytesOf(entry: Entry | undefined): number {
  if (!entry) return 0;
  const key = "key" in entry ? entry.key : `${entry.range.start ?? ""}${entry.range.end ?? ""}`;
  const value = "op" in entry ? payloadOf(entry) : "value" in entry ? entry.value : undefined;
  return Buffer.byteLength(key) + (value === undefined ? 0 : Buffer.byteLength(value));
}

function tooLarge(total: number, overhead: number): AyesError {
  const limit = LIMITS.transactionBytes;
  const including = `, including ${overhead} bytes of overhead for the operations after the first ${LIMITS.lightOperations}`;
  const size = `at least ${total} bytes of keys and values${overhead > 0 ? including : ""}`;
  return new AyesError("too-large", `the transaction has ${size}; the limit is ${limit} (${inUnits(limit)})`);
}

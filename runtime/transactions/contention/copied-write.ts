/** Copies a write at the call, because the caller may change its values and buffers while the write waits or is retried. */

import { isUint8Array } from "node:util/types";
import type { Value as CoreValue } from "../../../actors/transaction.js";
import { LIMITS } from "../../api/limits.js";
import type { Check, Operation, TransactOptions } from "../../api/operations.js";
import { Encoded, encodeValue } from "../../encoding/values.js";
import { copyOfArgument } from "../../support/copied-arguments.js";
import { ENTRY_BYTES } from "../write-budget.js";

/** `size` estimates the memory that it takes. */
export type Write = { operations: Operation[]; options: TransactOptions; size: number };

/** Returns undefined for a write that is not valid or too large. The engine says what is wrong with it. */
export function copiedWrite(operations: readonly Operation[], options: TransactOptions = {}): Write | undefined {
  let room = LIMITS.transactionBytes;
  let overhead = 0;
  const copyOfValue = (value: unknown): CoreValue => {
    const encoded = encodeValue(value);
    room -= encoded.length;
    if (room < 0) throw new RangeError();
    return encoded;
  };
  const copy = <Entry extends Operation | Check>(entry: Entry): Entry => {
    const { key, value, content, range } = entry as Record<string, unknown>;
    overhead += ENTRY_BYTES + (typeof key === "string" ? key.length : 0);
    const copied: Record<string, unknown> = { ...entry };
    if (Array.isArray(key)) copied.key = [...key];
    if (value !== undefined) copied.value = new Encoded(copyOfValue(value));
    if (content !== undefined) copied.content = isUint8Array(content) ? copyOfValue(content) : copyOfArgument(content);
    if (range !== undefined) copied.range = copyOfArgument(range);
    return copied as Entry;
  };
  try {
    if (typeof options !== "object" || Array.isArray(options)) return undefined;
    const copied = { operations: operations.map(copy), options: { ...options }, size: 0 };
    if (options.checks) copied.options.checks = options.checks.map(copy);
    copied.size = LIMITS.transactionBytes - room + overhead;
    return copied;
  } catch {
    return undefined;
  }
}

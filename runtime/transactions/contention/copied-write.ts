/** Copies a write at the call, because the caller may change its values and buffers while the write waits or is retried. */

import { isUint8Array } from "node:util/types";
import type { Value as CoreValue } from "../../../actors/transaction.js";
import { LIMITS } from "../../api/limits.js";
import type { Check, Operation, TransactOptions } from "../../api/operations.js";
import { Encoded, encodeValue } from "../../encoding/values.js";
import { copyOfArgument } from "../../support/copied-arguments.js";

export type Write = { operations: Operation[]; options: TransactOptions };

/** Returns undefined for a write that is not valid or too large. The engine says what is wrong with it. */
export function copiedWrite(operations: readonly Operation[], options: TransactOptions = {}): Write | undefined {
  let room = LIMITS.transactionBytes;
  const copyOfValue = (value: unknown): CoreValue => {
    const encoded = encodeValue(value);
    room -= encoded.length;
    if (room < 0) throw new RangeError();
    return encoded;
  };
  const copy = <Entry extends Operation | Check>(entry: Entry): Entry => {
    const { key, value, content, range } = entry as Record<string, unknown>;
    return {
      ...entry,
      ...(Array.isArray(key) && { key: [...key] }),
      ...(typeof value === "object" && value !== null && { value: new Encoded(copyOfValue(value)) }),
      ...(content !== undefined && { content: isUint8Array(content) ? copyOfValue(content) : copyOfArgument(content) }),
      ...(range !== undefined && { range: copyOfArgument(range) }),
    };
  };
  try {
    if (typeof options !== "object" || Array.isArray(options)) return undefined;
    const { checks } = options;
    return { operations: operations.map(copy), options: { ...options, ...(checks && { checks: checks.map(copy) }) } };
  } catch {
    return undefined;
  }
}

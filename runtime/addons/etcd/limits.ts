/** Refuses what etcd cannot do in one transaction, before any store has promised. */

import { pathIn } from "../../../actors/data/file.js";
import { isDeletion, payloadOf } from "../../../actors/data/operations.js";
import { AyesError } from "../../api/errors.js";
import { keysToRead } from "../../engines/files/layout.js";
import type { CheckedTransaction } from "../../validation/transactions.js";

/** Conditions, and steps, that etcd takes in one transaction. */
export const STEPS_MOST = 128;
/** Bytes of a request: 1.5 MiB, less what a transaction has beside keys and values. */
const BYTES_MOST = 1_500 * 1024;

export function requireFit({ operations, checks }: Pick<CheckedTransaction, "operations" | "checks">): void {
  // The outcome is one more step.
  const steps = 1 + operations.reduce((sum, operation) => sum + (isDeletion(operation) ? 2 : 1), 0);
  // The program's own entry and that of the outcome are two more; a key that an operation reads is checked, too.
  const reads = keysToRead(operations).length;
  const conditions = 2 + reads + checks.reduce((sum, { is }) => sum + (is === "rangeUnchanged" ? 2 : 1), 0);
  if (Math.max(steps, conditions) > STEPS_MOST) {
    const detail = `the transaction needs ${steps} operations and ${conditions} comparisons, and etcd allows ${STEPS_MOST} of each`;
    const ofFiles = operations.some(({ key }) => pathIn(key) !== undefined) ? ", and a file up to six times" : "";
    throw new AyesError("too-large", `${detail} (a delete and a range check count twice${ofFiles})`);
  }
  const bytes = operations.reduce((sum, operation) => sum + sizeOf(operation), 0);
  if (bytes > BYTES_MOST) {
    throw new AyesError("too-large", `the transaction has ${bytes} bytes, and the limit for etcd is ${BYTES_MOST}`);
  }
}

function sizeOf(operation: CheckedTransaction["operations"][number]): number {
  const value = payloadOf(operation) ?? "";
  const bytes = typeof value === "string" ? Buffer.byteLength(value) : Math.ceil((value.length * 4) / 3);
  return bytes + 2 * Buffer.byteLength(operation.key) + 100;
}

/** Keys that programs write through calls of their own: jobs, and answers of transactions. No scan and no other watch shows them. */

import { HIDDEN_ROWS, OWN } from "../../actors/data/key-order.js";
import { decodeComposite, encodeComposite, type KeyPart } from "../api/composite-keys.js";
import { LIMITS } from "../api/limits.js";

/** The prefix of the rows in which a cluster keeps the versions of its attached folders. */
export const FOLDER_ROWS: string = `${OWN}folder/`;

/** The key of these parts, and the prefix of all hidden keys that begin with them. */
export function hiddenKey(parts: readonly KeyPart[]): string {
  return HIDDEN_ROWS + encodeComposite(parts);
}

const RECORDS = ["id", "answer"].map((kind) => hiddenKey([kind]));

/** Whether a key is an idempotency record (`engines/idempotency.ts`). */
export function isRecordKey(key: unknown): boolean {
  return typeof key === "string" && RECORDS.some((prefix) => key.startsWith(prefix));
}

const MARKS = hiddenKey(["collection"]);

/** The key that marks a name as that of a nested collection (`transactions/nested-collections.ts`). Undefined if it would be too long. */
export function collectionMark(name: string): string | undefined {
  const mark = hiddenKey(["collection", name]);
  return Buffer.byteLength(mark) > LIMITS.keyBytes ? undefined : mark;
}

/** The name of the collection, if this key is its mark. */
export function markedCollection(key: string): string | undefined {
  const parts = key.startsWith(MARKS) ? hiddenParts(key) : [];
  return parts.length === 2 && typeof parts[1] === "string" ? parts[1] : undefined;
}

/** The parts of a hidden key. */
export function hiddenParts(key: string): readonly KeyPart[] {
  return decodeComposite(key.slice(HIDDEN_ROWS.length)) ?? [];
}

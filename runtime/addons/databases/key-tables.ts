/** What the key tables have in common in all databases. */

import type { Key } from "../../../actors/transaction.js";

export const KEYS_TABLE = "ayes_keys";
export const CHANGES_TABLE = "ayes_changes";
/** How long a change is kept for watches. */
export const KEPT_MS = 60 * 60 * 1000;

/** A key from its digits of base 16. */
export function keyIn(hex: unknown): Key {
  return Buffer.from(String(hex), "hex").toString();
}

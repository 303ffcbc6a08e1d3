/** What the key tables have in common in all databases. */

import type { Key } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { ADAPTERS } from "../built-in-adapters.js";

export const KEYS_TABLE = "ayes_keys";
export const CHANGES_TABLE = "ayes_changes";
/** How long a change is kept for watches. */
export const KEPT_MS = 60 * 60 * 1000;

/** Refuses a database that speaks the protocol of a supported one, and would give wrong answers about keys. */
export function unsupported(database: string, reason: string): AyesError {
  const next = `Nothing was written. Keep keys and jobs in a cluster, in etcd, or in ${ADAPTERS.products}`;
  return new AyesError("invalid", `${database} cannot hold keys or jobs, because ${reason}. ${next}`);
}

/** A key from its digits of base 16. */
export function keyIn(hex: unknown): Key {
  return Buffer.from(String(hex), "hex").toString();
}

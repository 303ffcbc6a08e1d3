/** The rights of a token: a role, and perhaps only some keys. */

import type { Key } from "../../api/composite-keys.js";

/** Each role includes those before it. */
export const ROLES = ["reader", "client", "admin"] as const;
export type Role = (typeof ROLES)[number];

/** With prefixes the cluster looks as if it had only keys and files that begin with one of them. */
export type Grant = { readonly role: Role; readonly prefixes?: readonly Key[] };

/** The rights of every caller when there are no tokens. */
export const EVERYTHING: Grant = { role: "admin" };

/**
 * An option of `open` that allows faults to the process that has opened the cluster. Unlike `chaos`, it changes no default, and the status
 * does not offer faults to clients. A server checks its own `chaos` for each of their calls.
 */
export const OWNER_FAULTS: unique symbol = Symbol("owner faults");

export function includes(role: Role, needed: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(needed);
}

/** The rights of a token: a role, and perhaps only some keys. */

import type { Key } from "../../api/composite-keys.js";

/** Each role includes those before it. */
export const ROLES = ["reader", "client", "admin"] as const;
export type Role = (typeof ROLES)[number];

/** With prefixes the cluster looks as if it had only keys and files that begin with one of them. */
export type Grant = { readonly role: Role; readonly prefixes?: readonly Key[] };

/** The rights of every caller when there are no tokens. */
export const EVERYTHING: Grant = { role: "admin" };

export function includes(role: Role, needed: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(needed);
}

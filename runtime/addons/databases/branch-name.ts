/**
 * Names of branches in databases: `ayes:SCOPE:OWNER:TXN:STORE`. By them a program finds what another one has promised, and
 * leaves alone all that is not ours. A server that lists the prepared transactions of all its databases together gets
 * `ayes:SCOPE:OWNER:TXN:DATABASE:STORE`.
 */

import { createHash } from "node:crypto";
import type { BranchId } from "../../api/participants.js";

/** A branch, with the connection that promised it: a short random name, under which that connection holds a lock. */
export type NamedBranch = BranchId & { owner: string; databaseTag?: string };

const NAME =
  /^ayes:([\w-]{1,16}):([\w-]{1,6}):([0-9A-HJKMNP-TV-Z]{26})(?::([\w-]{8}))?:([A-Za-z0-9][A-Za-z0-9._-]{0,63})$/;

/** Stands for a database in the name of a branch. XA has room for eight more characters. */
export function tagOf(database: string): string {
  return createHash("sha256").update(database).digest("base64url").slice(0, 8);
}

export function nameOf({ scope, owner, txn, databaseTag, store }: NamedBranch): string {
  return ["ayes", scope, owner, txn, ...(databaseTag ? [databaseTag] : []), store].join(":");
}

/** The branch of this name; undefined when it is not one of ours. */
export function branchIn(name: string): NamedBranch | undefined {
  const [, scope, owner, txn, databaseTag, store] = NAME.exec(name) ?? [];
  if (scope === undefined || owner === undefined || txn === undefined || store === undefined) return undefined;
  return { scope, owner, txn, store, ...(databaseTag && { databaseTag }) };
}

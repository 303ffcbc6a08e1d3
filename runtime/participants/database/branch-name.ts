/**
 * Names of branches in databases: `ayes:SCOPE:OWNER:TXN:STORE`. By them a program finds what another one has promised, and
 * leaves alone all that is not ours.
 */

import type { BranchId } from "../../api/participants.js";

/** A branch, with the connection that promised it: a short random name, under which that connection holds a lock. */
export type NamedBranch = BranchId & { owner: string };

const NAME = /^ayes:([\w-]{1,16}):([\w-]{1,6}):([0-9A-HJKMNP-TV-Z]{26}):([A-Za-z0-9][A-Za-z0-9._-]{0,63})$/;

export function nameOf({ scope, owner, txn, store }: NamedBranch): string {
  return ["ayes", scope, owner, txn, store].join(":");
}

/** The branch of this name; undefined when it is not one of ours. */
export function branchIn(name: string): NamedBranch | undefined {
  const [, scope, owner, txn, store] = NAME.exec(name) ?? [];
  if (scope === undefined || owner === undefined || txn === undefined || store === undefined) return undefined;
  return { scope, owner, txn, store };
}

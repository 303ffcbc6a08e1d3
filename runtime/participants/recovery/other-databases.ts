/**
 * Prepared transactions that a server lists for a database which this process was not given. If they have our scope, either this
 * installation is a copy of theirs, or the database has been renamed. Only an operator knows which, so recovery never resolves them.
 */

import type { PreparedBranch } from "../../api/participants.js";

export const OTHER_DATABASE = "it was prepared through a pool with another default database on the same server";

export const FOR_OTHER_DATABASE =
  "If this installation is a copy, or another application uses that database, leave the transaction to that application. If the database was renamed, call `doubt.resolve()` in this application, which accepts only the outcome in the decision log";

/** Whether no participant has listed the branch as its own. Several participants can be databases of one server. */
export function isInOtherDatabase(
  { txn, store, isElsewhere }: PreparedBranch,
  all: readonly PreparedBranch[],
): boolean {
  return isElsewhere === true && !all.some((other) => !other.isElsewhere && other.txn === txn && other.store === store);
}

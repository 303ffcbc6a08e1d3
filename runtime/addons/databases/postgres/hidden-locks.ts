/** Finds the locks that a stored function has taken, which the text of a statement does not show. */

import type { AdapterBranch } from "../../../participants/sql-branch/branch.js";
import { OURS } from "./prepared-transactions.js";

const TABLE_LOCKS = "'ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock'";
/** The check of a foreign key takes the first as `FOR UPDATE` does, and a change of the schema takes the second. So they count only after a routine. */
const AMBIGUOUS_LOCKS = "'RowShareLock', 'AccessExclusiveLock'";

/** Whether the branch holds such a lock, or is on a standby, which has no serializable transactions. */
export async function needsOwnLevel(branch: Pick<AdapterBranch<unknown>, "ask" | "gate">): Promise<boolean> {
  const { hasCalled, functions } = branch.gate.rows;
  const hasRunRoutine = `${hasCalled || functions.has("_")} or exists (select from pg_proc
    where proname = any ('{${[...functions].map((name) => `"${name}"`)}}') and provolatile = 'v' and pronamespace <> 'pg_catalog'::regnamespace)`;
  const rows = await branch.ask([
    `select 1 as one where pg_is_in_recovery() or exists (select from pg_locks where pid = pg_backend_pid()
      and (locktype = 'advisory' and classid <> ${OURS}
        or locktype = 'relation' and (mode in (${TABLE_LOCKS}) or mode in (${AMBIGUOUS_LOCKS}) and (${hasRunRoutine}))))`,
  ]);
  return rows.length > 0;
}

/** The statements that prepare, list and resolve transactions. The rules for statements in connection.ts apply. */

import type { Ending } from "../../../api/participants.js";
import { type NamedBranch, nameOf } from "../branch-name.js";
import { HAS_STANDBY, onPrimary } from "./connection.js";

/** Marks our advisory locks: "ayes" in ASCII. */
const OURS = 0x61796573;

/** Has a connection hold the lock of its number, once, as long as it lives. */
export function hold(connection: number): string {
  return `case when exists (select from pg_locks where pid = pg_backend_pid() and locktype = 'advisory' and classid = ${OURS})
    then true else pg_try_advisory_lock_shared(${OURS}, ${connection}) end as held`;
}

/** Tells others that this connection will not resolve its prepared transactions. */
export function letGo(connection: number): string {
  return `select pg_advisory_unlock_shared(${OURS}, ${connection}) as held`;
}

/** The owner in the name of a branch: the number of its connection. */
export function ownerOf(connection: number): string {
  return connection.toString(16);
}

export function prepare(branch: NamedBranch): string {
  return `prepare transaction '${nameOf(branch)}'`;
}

export function finish(branch: NamedBranch, ending: Ending): string {
  return `${ending === "committed" ? "commit" : "rollback"} prepared '${nameOf(branch)}'`;
}

/** In `pg_prepared_xacts`: only the role that has prepared a transaction, or a superuser, may finish it. */
export const IS_FOREIGN = "owner <> current_user and current_setting('is_superuser') = 'off'";

// Three plain statements: for a joined one the planner would expect so many rows that it compiles it, which takes a second.

/** Lists the prepared transactions of a scope, or all of ours. A `delicate` one needs `finishIn`. */
export function listPrepared(scope?: string): string {
  const prefix = scope === undefined ? "ayes:" : `ayes:${scope}:`;
  return onPrimary(`select gid, (extract(epoch from prepared) * 1000)::text as since, owner::text, transaction::text as xid,
      (${IS_FOREIGN} or ${HAS_STANDBY})::text as delicate
    from pg_prepared_xacts where database = current_database() and starts_with(gid, '${prefix}')`);
}

export const ANY_PREPARED = "select gid from pg_prepared_xacts where database = current_database() limit 1";

/** Lists the connections that hold the lock of their number. */
export const HOLDERS = `select l.objid::text as connection,
    concat_ws(' ', nullif(a.application_name, ''), 'process ' || l.pid, a.client_addr) as name
  from pg_locks l left join pg_stat_activity a on a.pid = l.pid
  where l.locktype = 'advisory' and l.classid = ${OURS} and l.objsubid = 2 and l.granted`;

/** Lists the tables that prepared transactions have changed. */
export const CHANGED_TABLES = `select x.transactionid::text as xid, t.relation::regclass::text as name
  from pg_locks x join pg_locks t on t.virtualtransaction = x.virtualtransaction and t.pid is null
  join pg_class c on c.oid = t.relation and c.relkind in ('r', 'p')
  where x.locktype = 'transactionid' and x.pid is null and t.mode <> 'AccessShareLock'`;

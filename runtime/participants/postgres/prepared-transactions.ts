/**
 * Statements that branches and recovery have in common. Each is a single one: some libraries take no more at a time. The names
 * of columns are single words: some libraries turn `two_words` into `twoWords`. Booleans are selected as text, because the
 * application can replace the parser of any other type.
 */

import type { Ending } from "../../api/participants.js";
import { type NamedBranch, nameOf } from "../database/branch-name.js";
import { lockMsOf } from "../database/lock-timeout.js";

/** Marks our advisory locks: "ayes" in ASCII. */
const OURS = 0x61796573;
/** Numbers a connection by its process and by the start of the server, which may give a process the same id again. */
const CONNECTION = `((pg_backend_pid()::bigint * 1000003
  + (extract(epoch from pg_postmaster_start_time()) * 1000000)::bigint) % 16777216)::int::text`;
/** A program that has stopped loses its locks this long after its transaction was to end. */
const STOPPED_MS = 5000;

/**
 * True on a primary, and an error on a standby. A standby can lag, and lists no prepared transactions until it is promoted. As a
 * subquery it is evaluated even when the statement finds no rows.
 */
const IS_PRIMARY = "(select case when pg_is_in_recovery() then pg_current_xact_id() is not null else true end)";

/** The same query, which fails on a standby. */
export function onPrimary(query: string): string {
  return `select * from (${query}) primary_only where ${IS_PRIMARY}`;
}

/** Closes the connection that runs it, if that leads to a standby. Most libraries offer no other way to drop a connection. */
export const LEAVE_STANDBY = "select pg_terminate_backend(pg_backend_pid())::text as ended where pg_is_in_recovery()";

/** What is set for one transaction alone. */
export type Settings = Readonly<Record<string, string | number>>;

export function settingsOf(txn: string, leftMs: number): Settings {
  return {
    lock_timeout: lockMsOf(leftMs),
    statement_timeout: leftMs,
    idle_in_transaction_session_timeout: leftMs + STOPPED_MS,
    "ayes.txn": txn,
  };
}

/** The first statement of a transaction: it sets all, and numbers the connection. */
export function opening(settings: Settings): string {
  const set = Object.entries(settings).map(([name, value]) => `set_config('${name}', '${value}', true)`);
  return `select ${CONNECTION} as connection, concat(${set.join(", ")}) as settings where ${IS_PRIMARY}`;
}

/** The same in a third of the time, as several statements, for a connection whose number is known. */
export function shortOpening(settings: Settings): string[] {
  return Object.entries(settings).map(([name, value]) => `set local ${name} = '${value}'`);
}

/** True, and has the commit wait for its flush: a decision that a power cut takes back would leave other stores alone. */
export const FLUSHED = `coalesce(case current_setting('synchronous_commit')
  when 'off' then set_config('synchronous_commit', 'on', true) end, '') is not null`;

/** Ends the sessions that wait in a transaction for their program, and have run a statement last that begins like this. */
export function endIdle(statement: string): string {
  return `select pg_terminate_backend(pid) as ended from pg_stat_activity
    where state = 'idle in transaction' and starts_with(query, '${statement.replaceAll("'", "''")}')`;
}

/** Tells what a transaction has done. Fails after a failed statement, also when the function has caught the error. */
export function examination(txn: string): string {
  return `select (coalesce(current_setting('ayes.txn', true), '') = '${txn}')::text as ours,
    (pg_current_xact_id_if_assigned() is not null)::text as written`;
}

/** Has a connection hold the lock of its number, once, as long as it lives. */
export function hold(connection: number): string {
  return `case when exists (select from pg_locks where pid = pg_backend_pid() and locktype = 'advisory' and classid = ${OURS})
    then true else pg_try_advisory_lock_shared(${OURS}, ${connection}) end as held`;
}

/** Tells others that this connection ends none of its promises any more. */
export function letGo(connection: number): string {
  return `select pg_advisory_unlock_shared(${OURS}, ${connection}) as held`;
}

/** The owner in the name of a branch: the number of its connection. */
export function ownerOf(connection: number): string {
  return connection.toString(16);
}

export function promise(branch: NamedBranch): string {
  return `prepare transaction '${nameOf(branch)}'`;
}

export function finish(branch: NamedBranch, ending: Ending): string {
  return `${ending === "committed" ? "commit" : "rollback"} prepared '${nameOf(branch)}'`;
}

// Three plain statements: for a joined one the planner would expect so many rows that it compiles it, which takes a second.

/** Lists the promises of a scope, or all of ours. */
export function promises(scope?: string): string {
  const prefix = scope === undefined ? "ayes:" : `ayes:${scope}:`;
  return onPrimary(`select gid, (extract(epoch from prepared) * 1000)::text as since, owner::text, transaction::text as xid
    from pg_prepared_xacts where database = current_database() and starts_with(gid, '${prefix}')`);
}

export const ANY_PROMISE = "select gid from pg_prepared_xacts where database = current_database() limit 1";

/** Lists the connections that hold the lock of their number. */
export const HOLDERS = `select l.objid::text as connection,
    concat_ws(' ', nullif(a.application_name, ''), 'process ' || l.pid, a.client_addr) as name
  from pg_locks l left join pg_stat_activity a on a.pid = l.pid
  where l.locktype = 'advisory' and l.classid = ${OURS} and l.objsubid = 2 and l.granted`;

/** Lists the tables that promises have changed. */
export const CHANGED_TABLES = `select x.transactionid::text as xid, t.relation::regclass::text as name
  from pg_locks x join pg_locks t on t.virtualtransaction = x.virtualtransaction and t.pid is null
  join pg_class c on c.oid = t.relation and c.relkind in ('r', 'p')
  where x.locktype = 'transactionid' and x.pid is null and t.mode <> 'AccessShareLock'`;

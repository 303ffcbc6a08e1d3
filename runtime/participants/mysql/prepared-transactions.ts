/** The statements of a branch, in as few round trips as the server allows. */

import { AyesError } from "../../api/errors.js";
import type { BranchOptions, Ending } from "../../api/participants.js";
import { branchIn, type NamedBranch, nameOf } from "../database/branch-name.js";
import { lockMsOf } from "../database/lock-timeout.js";
import { type Connection, ON_PRIMARY } from "./connection.js";
import type { DriverConnection } from "./drivers/pools.js";

/** Marks our branches among those of others: "Ayes". */
export const FORMAT_ID = 0x41796573;

/** The lock that a connection keeps for as long as it lives: by it others find the one that has promised. */
export function lockOf({ scope, owner }: NamedBranch): string {
  return `ayes:${scope}:${owner}`;
}

/** The branch's name, as XA has it. */
export function xidOf(branch: NamedBranch): string {
  const name = nameOf(branch);
  if (branchIn(name) === undefined)
    throw new AyesError("invalid", `${JSON.stringify(name)} is not a valid name for an XA transaction`);
  return `'${name.slice(0, name.lastIndexOf(":"))}', '${branch.store}', ${FORMAT_ID}`;
}

/** What a session has written so far, with what its stored functions wrote. MySQL also counts tables of its own there. */
const WRITES = `(select sum(variable_value) from information_schema.session_status
  where variable_name in ('HANDLER_WRITE', 'HANDLER_UPDATE', 'HANDLER_DELETE'))`;

/** Settings of a session for the time of a branch. */
function limitsOf({ isMariadb }: Connection, deadlineMs: number): [name: string, value: number][] {
  const milliseconds = Math.max(1, Math.ceil(deadlineMs));
  const seconds = Math.ceil(milliseconds / 1000);
  const locks: [string, number] = ["innodb_lock_wait_timeout", Math.ceil(lockMsOf(milliseconds) / 1000)];
  // The last setting closes the connection of a frozen process, which releases its locks.
  // MySQL's limit for statements covers only queries, so the wait for the lock of a table needs its own.
  if (!isMariadb) {
    return [locks, ["max_execution_time", milliseconds], ["lock_wait_timeout", seconds], ["wait_timeout", seconds]];
  }
  return [locks, ["max_statement_time", milliseconds / 1000], ["idle_transaction_timeout", seconds]];
}

/** Sets what no statement may take longer than. What the session had is kept beside it. */
export function limit(connection: Connection, deadlineMs: number): string {
  const limits = limitsOf(connection, deadlineMs);
  const kept = limits.map(([name]) => `@ayes_${name} = @@${name}`);
  return `set ${[...kept, ...limits.map(([name, value]) => `${name} = ${value}`)].join(", ")}`;
}

/** Puts back what the session had, for the next user of the connection. */
export function unlimit(connection: Connection): string {
  const settings = limitsOf(connection, 0).map(([name]) => `${name} = @ayes_${name}`);
  return `set ${settings.join(", ")}`;
}

/** Begins a branch. With XA, the server itself refuses to end it by COMMIT, BEGIN, or a change of a table's definition. */
export async function begin(
  connection: Connection,
  branch: NamedBranch,
  { isolation, deadlineMs }: BranchOptions,
): Promise<void> {
  const lock = `'${lockOf(branch)}'`;
  const hold = `set @ayes_lock = if(is_used_lock(${lock}) <=> connection_id(), 1, get_lock(${lock}, 0)), @ayes_writes = null`;
  const isolate = isolation ? [`set transaction isolation level ${isolation}`] : [];
  await connection.send([hold, limit(connection, deadlineMs), ...isolate, `xa start ${xidOf(branch)}`]);
  if (!connection.isMariadb) return;
  connection.guarded.noteBeforeReading(() => connection.ask(`set @ayes_writes = ${WRITES}`));
}

/** Promises, or ends a branch that has certainly written nothing. */
export async function promise(connection: Connection, branch: NamedBranch): Promise<"prepared" | "unchanged"> {
  const { writes } = connection.guarded;
  if (writes === "nothing") {
    await rollBack(connection, branch);
    return "unchanged";
  }
  const xid = xidOf(branch);
  const prepare = `xa prepare ${xid}`;
  const vote = `if @ayes_writes = ${WRITES} then xa commit ${xid} one phase; select 'unchanged';
    else ${ON_PRIMARY}; ${prepare}; select 'promised'; end if`;
  const texts = [
    ...(writes === "counted" ? [] : [ON_PRIMARY]),
    `xa end ${xid}`,
    writes === "counted" ? vote : prepare,
    unlimit(connection),
  ];
  const [row] = await connection.send(texts);
  return row?.[0] === "unchanged" ? "unchanged" : "prepared";
}

/** Rolls back a branch that has not promised. After a deadlock the server refuses `xa end`, and needs none. */
export async function rollBack(connection: Connection, branch: NamedBranch): Promise<void> {
  const end = `xa end ${xidOf(branch)}`;
  const quietly = `begin declare continue handler for sqlexception begin end; ${end}; end`;
  if (!connection.isMariadb) await connection.ask(end).catch(() => undefined);
  const first = connection.isMariadb ? [quietly] : [];
  await connection.send([...first, `xa rollback ${xidOf(branch)}`, unlimit(connection)]);
}

export async function end(connection: DriverConnection, branch: NamedBranch, ending: Ending): Promise<void> {
  await connection.ask(`xa ${ending === "committed" ? "commit" : "rollback"} ${xidOf(branch)}`);
}

/** The XA statements that begin, prepare and end a branch, in as few round trips as the server allows. */

import { AyesError } from "../../../api/errors.js";
import type { BranchOptions, Ending } from "../../../api/participants.js";
import { branchIn, type NamedBranch, nameOf } from "../branch-name.js";
import type { Connection } from "./connection.js";
import type { DriverConnection } from "./drivers/pools.js";
import { numberOf } from "./errors.js";
import { limit, ON_PRIMARY, unlimit } from "./session.js";

/** Marks our branches among those of others: "Ayes". */
export const FORMAT_ID = 0x41796573;

/** The lock that a connection keeps for as long as it lives: by it others find the connection that has prepared a branch. */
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

/** Begins a branch. With XA, the server itself refuses to end it by COMMIT, BEGIN, or a change of a table's definition. */
export async function begin(
  connection: Connection,
  branch: NamedBranch,
  { isolation, deadlineMs, lockMs }: BranchOptions,
): Promise<void> {
  const lock = `'${lockOf(branch)}'`;
  const hold = `set @ayes_lock = if(is_used_lock(${lock}) <=> connection_id(), 1, get_lock(${lock}, 0)), @ayes_writes = null`;
  const isolate = isolation ? [`set transaction isolation level ${isolation}`] : [];
  connection.guarded.noteDeadline(deadlineMs);
  await connection.send([hold, limit(connection, deadlineMs, lockMs), ...isolate, `xa start ${xidOf(branch)}`]);
  if (!connection.isMariadb) return;
  connection.guarded.noteBeforeReading(() => connection.ask(`set @ayes_writes = ${WRITES}`));
}

/** Prepares, or ends a branch that has certainly written nothing. */
export async function prepare(connection: Connection, branch: NamedBranch): Promise<"prepared" | "unchanged"> {
  const { writes } = connection.guarded;
  if (writes === "nothing") {
    await rollBack(connection, branch);
    return "unchanged";
  }
  const xid = xidOf(branch);
  const xaPrepare = `xa prepare ${xid}`;
  const vote = `if @ayes_writes = ${WRITES} then xa commit ${xid} one phase; select 'unchanged';
    else ${ON_PRIMARY}; ${xaPrepare}; select 'promised'; end if`;
  const texts = [
    ...(writes === "counted" ? [] : [ON_PRIMARY]),
    `xa end ${xid}`,
    writes === "counted" ? vote : xaPrepare,
    unlimit(connection),
  ];
  const [row] = await connection.send(texts);
  return row?.[0] === "unchanged" ? "unchanged" : "prepared";
}

/** Rolls back a branch that is not prepared. After a deadlock the server refuses `xa end`, and needs none. */
export async function rollBack(connection: Connection, branch: NamedBranch): Promise<void> {
  const rest = [`xa rollback ${xidOf(branch)}`, unlimit(connection)];
  await connection.send([`xa end ${xidOf(branch)}`, ...rest]).catch((error: unknown) => {
    if (numberOf(error) === undefined) throw error;
    return connection.send(rest);
  });
}

export async function end(connection: DriverConnection, branch: NamedBranch, ending: Ending): Promise<void> {
  await connection.ask(`xa ${ending === "committed" ? "commit" : "rollback"} ${xidOf(branch)}`);
}

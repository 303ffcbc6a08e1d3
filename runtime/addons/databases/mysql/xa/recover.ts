/** Lists and resolves prepared transactions over any connection, also those of other processes. */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError } from "../../../../api/errors.js";
import type { BranchId, Ending, PreparedBranch } from "../../../../api/participants.js";
import { backoffMs } from "../../../../async/backoff.js";
import { timeOf } from "../../../../encoding/ids.js";
import { compact } from "../../../../support/defined-properties.js";
import { branchIn, type NamedBranch } from "../../branch-name.js";
import type { Connection } from "../connection.js";
import type { DriverConnection } from "../drivers/pools.js";
import { numberOf, SERVER_ERRORS } from "../errors.js";
import { end, FORMAT_ID, lockOf } from "../prepared-transactions.js";

/** How long a server may take to let go of a branch whose connection was closed. */
const PATIENCE_MS = 5000;

/** XA RECOVER lists the whole server. A name of 0.7.0 or earlier has no tag, and counts as that of every database. */
export async function preparedIn(connection: Connection, scope?: string): Promise<PreparedBranch[]> {
  const branches = await listed(connection, scope);
  const holders = await holdersOf(connection, branches);
  return branches.map(({ owner, databaseTag = connection.databaseTag, ...branch }) => {
    const holder = holders.get(owner);
    return {
      ...branch,
      since: timeOf(branch.txn) ?? 0,
      isHeld: holder !== undefined,
      ...compact({ owner: holder?.owner }),
      ...(databaseTag !== connection.databaseTag && { isElsewhere: true }),
    };
  });
}

/**
 * Resolves a prepared transaction, and waits until the server lists it no more: its errors do not tell "ended" from "taken". Resolves
 * with whether the server has acknowledged our statement.
 */
export async function resolvePrepared(connection: DriverConnection, id: BranchId, ending: Ending): Promise<boolean> {
  let isAcknowledged = false;
  const giveUpAt = performance.now() + PATIENCE_MS;
  for (let attempt = 1; ; attempt += 1) {
    const left = (await listed(connection, id.scope)).filter(({ txn, store }) => txn === id.txn && store === id.store);
    if (left.length === 0) return isAcknowledged;
    if (performance.now() > giveUpAt) {
      throw new AyesError(
        "in-doubt",
        `database ${JSON.stringify(id.store)} did not release prepared transaction ${id.txn} within ${PATIENCE_MS} ms`,
      );
    }
    for (const branch of left) isAcknowledged = await endOne(connection, branch, ending);
    await sleep(backoffMs({ firstMs: 1, maxMs: 100 }, attempt));
  }
}

async function endOne(connection: DriverConnection, branch: NamedBranch, ending: Ending): Promise<boolean> {
  try {
    await end(connection, branch, ending);
    return true;
  } catch (error) {
    const number = numberOf(error);
    if (number === undefined || number === SERVER_ERRORS.readOnly) throw error;
    // Any other answer of the server is one of a branch that has ended meanwhile, or has only read.
    if (number !== SERVER_ERRORS.unknownXid) return false;
    // Only the connection that prepared it can end it, and it does not.
    const holder = (await holdersOf(connection, [branch])).get(branch.owner);
    if (holder) await connection.ask(`kill ${holder.id}`).catch(ignoreGone);
    return false;
  }
}

function ignoreGone(error: unknown): void {
  if (numberOf(error) !== SERVER_ERRORS.noSuchThread) throw error;
}

export async function listed(connection: DriverConnection, scope: string | undefined): Promise<NamedBranch[]> {
  const rows = await connection.ask("xa recover");
  return rows.flatMap(([format, length, , data]) => {
    const name = String(data);
    const branch = branchIn(`${name.slice(0, Number(length))}:${name.slice(Number(length))}`);
    return Number(format) === FORMAT_ID && branch && (scope === undefined || branch.scope === scope) ? [branch] : [];
  });
}

type Holder = { id: number; owner: string };

/** The connections that are still there of those that have prepared, by the name of the owner. */
async function holdersOf(connection: DriverConnection, branches: readonly NamedBranch[]): Promise<Map<string, Holder>> {
  if (branches.length === 0) return new Map();
  const asked = branches.map((branch) => `select '${branch.owner}' as owner, is_used_lock('${lockOf(branch)}') as id`);
  const rows = await connection.ask(`select held.owner, held.id, list.user, list.host
    from (${asked.join(" union all ")}) as held left join information_schema.processlist as list on list.id = held.id
    where held.id is not null`);
  return new Map(
    rows.map(([owner, id, user, host]) => {
      const who = user === null ? "another user" : `${user} at ${host}`;
      return [String(owner), { id: Number(id), owner: `${who}, connection ${id}` }];
    }),
  );
}

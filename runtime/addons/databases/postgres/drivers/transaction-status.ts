/** Finds out whether a connection has an open transaction, and ends one of Ayes that the library has failed to end. */

import { call, hasAll, objectAt, propertyAt } from "../../library-objects.js";
import { FAILED_BEFORE, messageOf, stateOf } from "../errors.js";
import { isPgPool } from "./pg-pool-errors.js";

type Run = (text: string) => Promise<readonly object[]>;

/** What `pg` says when its `query_timeout` expires. If the statement was still in the client's queue, it is never sent. */
export const READ_TIMEOUT: RegExp = /Query read timeout/;

/** The last status of each client whose version lacks `getTransactionStatus`. */
const statuses = new WeakMap<object, string | undefined>();
const openLoans = new WeakMap<object, number>();

/**
 * The server's status for a client of `pg`, which is "I" outside of a transaction. It is undefined while a statement runs, for
 * `pg-native`, and for an older client until its next answer.
 */
export function statusOf(client: object): unknown {
  const connection = objectAt(client, "connection");
  const isReady = propertyAt(client, "readyForQuery") === true;
  if (hasAll(client, ["getTransactionStatus"])) return isReady ? call(client, "getTransactionStatus") : undefined;
  if (!statuses.has(client) && hasAll(connection, ["prependListener"])) {
    statuses.set(client, undefined);
    call(connection, "prependListener", "readyForQuery", ({ status }: { status: string }) => {
      statuses.set(client, status);
    });
  }
  return isReady ? statuses.get(client) : undefined;
}

/**
 * Counts how often a pool of `pg` has lent a client that may have had an open transaction. For any other object the count is NaN, which
 * differs from every count.
 */
export function countOpenLoans(pool: unknown): number {
  if (!isPgPool(pool) || !hasAll(pool, ["on"])) return Number.NaN;
  if (!openLoans.has(pool)) {
    openLoans.set(pool, 0);
    // A new client has no status yet when the pool lends it.
    const unused = new WeakSet<object>();
    call(pool, "on", "connect", (client: object) => unused.add(client));
    call(pool, "on", "acquire", (client: object) => {
      const isNew = unused.delete(client);
      if (statusOf(client) !== "I" && !isNew) openLoans.set(pool, countOpenLoans(pool) + 1);
    });
  }
  return Number(openLoans.get(pool));
}

/**
 * Asks the server, for a library that does not show the status. A simple query that begins its own transaction has that transaction's
 * time. Otherwise a second query decides, because only within a transaction does it see the first query's setting.
 * The clock of PGlite has whole milliseconds, so equal times prove nothing there.
 * Concurrent probes can share one connection, so the setting of any probe counts. It is local, and ends with its transaction.
 */
export async function probeTransaction(run: Run): Promise<boolean> {
  const isFineClock = "to_char(now(), 'US') not like '%000' or to_char(clock_timestamp(), 'US') not like '%000'";
  const mark = `select (now() = statement_timestamp() and (${isFineClock}) and txid_current_if_assigned() is null)::text as alone,
    set_config('ayes.open', 'on', true) as mark`;
  try {
    const [marked] = await run(mark);
    if (propertyAt(marked, "alone") === "true") return false;
    const [seen] = await run("select current_setting('ayes.open', true) as mark");
    return Boolean(propertyAt(seen, "mark"));
  } catch (error) {
    if (stateOf(error) === FAILED_BEFORE) return true;
    throw error;
  }
}

/**
 * Repeats a rollback until the server has answered or the connection is lost, for a library that cannot close a connection. In the
 * pool, the next commit on that connection would store the aborted rows. Each attempt lasts as long as `query_timeout`.
 */
export async function confirmRollback(rollBack: () => unknown): Promise<void> {
  try {
    await rollBack();
  } catch (error) {
    if (READ_TIMEOUT.test(messageOf(error))) return confirmRollback(rollBack);
  }
}

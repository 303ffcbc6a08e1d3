/** Finds what keeps a PostgreSQL from taking part, or from preparing, or weakens its durability, and says what to change. */

import type { Finding } from "../../../api/participants.js";
import type { Database } from "./connection.js";

/** Whether the database prepares transactions, or is the deciding database. */
export type Role = "prepares" | "decides";

const SETTINGS = `select current_setting('server_version_num') as version, pg_is_in_recovery()::text as standby,
  current_setting('max_prepared_transactions') as promises, current_setting('fsync') as fsync,
  current_setting('synchronous_commit') as synchronous, version() as product`;
const OLDEST = 130_000;

/** Tells PGlite by `version()`. Its older releases name only their compiler. */
export function isPglite(version: string): boolean {
  return /PGlite|emscripten/i.test(version);
}

/** What a server has to change, as the answer to `SETTINGS` tells. */
export async function findingsOf(database: Database<unknown>, role: Role): Promise<Finding[]> {
  const { rows } = await database.run(SETTINGS);
  // The pool's role must be known before the application can leave another role on a connection.
  await database.facts.get();
  const { version, standby, promises, fsync, synchronous, product } = rows[0] ?? {};
  const pglite = isPglite(String(product));
  const { remedy } = database.spares();
  const findings: (Finding | false)[] = [
    Number(version) < OLDEST && {
      prevents: true,
      says: "the database runs a PostgreSQL version older than 13",
      next: "upgrade to PostgreSQL 13 or later",
    },
    standby === "true" && {
      prevents: true,
      says: "the database is a read-only standby server",
      next: "connect to the primary server",
    },
    standby !== "true" && (await database.isShared?.()) === true && SHARED,
    role === "prepares" && Number(promises) === 0 && (pglite ? PGLITE_CANNOT_PROMISE : CANNOT_PROMISE),
    role === "prepares" && (await database.isMultiplexed?.()) === true && OWNERS_UNKNOWN,
    fsync === "off" && (pglite ? PGLITE_NEVER_FLUSHES : NEVER_FLUSHES),
    synchronous === "off" && COMMITS_UNFLUSHED,
    remedy !== undefined && !pglite && { ...HIDDEN_CONNECTIONS, next: remedy },
  ];
  return findings.filter((finding) => finding !== false);
}

/** Why a library over a single client, or an open transaction, cannot take part. */
export const SHARED: Finding = {
  prevents: true,
  says: "the client uses a single shared connection, so unrelated statements would commit or roll back with the transactions of Ayes",
  next: "pass a client that is backed by a connection pool, not a single connection or an open transaction",
};
const HIDDEN_CONNECTIONS: Omit<Finding, "next"> = {
  prevents: false,
  isAboutClient: true,
  says: "the database has a client library that hides its connections, so Ayes cannot close a connection that stops answering. After a failover, such connections can fill the pool for many minutes",
};
const CANNOT_PROMISE: Finding = {
  prevents: true,
  mayDecide: true,
  says: "the database cannot prepare transactions, because max_prepared_transactions is 0",
  next: "set max_prepared_transactions = 100 and restart PostgreSQL",
};
const PGLITE_CANNOT_PROMISE: Finding = {
  prevents: true,
  mayDecide: true,
  says: "the database cannot prepare transactions, because max_prepared_transactions is 0",
  next: 'open PGlite with new PGlite(folder, { startParams: [...PGlite.defaultStartParams, "-c", "max_prepared_transactions=100"] })',
};
const OWNERS_UNKNOWN: Finding = {
  prevents: true,
  mayDecide: true,
  says: "the database is behind a pooler in transaction mode, so Ayes cannot tell whether the process that prepared a transaction is still alive",
  next: "connect to PostgreSQL directly, or switch the pooler to session mode (PgBouncer: pool_mode = session)",
};
const NEVER_FLUSHES: Finding = {
  prevents: false,
  says: "the database does not flush commits to disk (fsync = off). Commits survive a crash of the application or of PostgreSQL, but not a power failure",
  next: "set fsync = on and reload the configuration",
};
const PGLITE_NEVER_FLUSHES: Finding = {
  prevents: false,
  says: "the database is a PGlite, which does not flush commits to disk. Commits survive a crash of the process, but not a power failure",
  next: "use a PostgreSQL server if you need that durability",
};
const COMMITS_UNFLUSHED: Finding = {
  prevents: false,
  says: "the database acknowledges commits before they are flushed to disk (synchronous_commit = off). Ayes still flushes transactions that span several participants, but others can be lost in a power failure",
  next: "set synchronous_commit = on and reload the configuration",
};

/** Finds what keeps a PostgreSQL from taking part, or from promising, or weakens its word, and says what to change. */

import type { Finding } from "../../api/participant-api.js";
import type { Database } from "./session.js";

/** Whether it promises, or decides for all. */
export type Role = "promises" | "decides";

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
  const { version, standby, promises, fsync, synchronous, product } = rows[0] ?? {};
  const pglite = isPglite(String(product));
  const findings: (Finding | false)[] = [
    Number(version) < OLDEST && {
      prevents: true,
      says: "this PostgreSQL is older than 13",
      next: "use a newer one",
    },
    standby === "true" && {
      prevents: true,
      says: "this PostgreSQL is a standby, which only reads",
      next: "connect to the primary server",
    },
    standby !== "true" && (await database.isShared?.()) === true && SHARED,
    role === "promises" && Number(promises) === 0 && (pglite ? PGLITE_CANNOT_PROMISE : CANNOT_PROMISE),
    role === "promises" && (await database.isMultiplexed?.()) === true && OWNERS_UNKNOWN,
    fsync === "off" && (pglite ? PGLITE_NEVER_FLUSHES : NEVER_FLUSHES),
    synchronous === "off" && COMMITS_UNFLUSHED,
  ];
  return findings.filter((finding) => finding !== false);
}

/** Why a library over a single client, or an open transaction, cannot take part. */
export const SHARED: Finding = {
  prevents: true,
  says: "this object sends all statements over one shared connection, so other statements would commit or roll back with our transactions",
  next: "create it over a pool, and pass that object instead of one of its transactions",
};
const CANNOT_PROMISE: Finding = {
  prevents: true,
  mayDecide: true,
  says: "this PostgreSQL cannot prepare transactions: max_prepared_transactions is 0",
  next: "set max_prepared_transactions = 100 and restart PostgreSQL",
};
const PGLITE_CANNOT_PROMISE: Finding = {
  prevents: true,
  mayDecide: true,
  says: "this PGlite cannot prepare transactions: max_prepared_transactions is 0",
  next: 'open it with new PGlite(folder, { startParams: [...PGlite.defaultStartParams, "-c", "max_prepared_transactions=100"] })',
};
const OWNERS_UNKNOWN: Finding = {
  prevents: true,
  mayDecide: true,
  says: "a pooler gives each transaction any of its connections to this PostgreSQL: what a program has promised that died would look as if it were alive",
  next: "connect to PostgreSQL itself, or let the pooler keep a connection for each client (PgBouncer: pool_mode = session)",
};
const NEVER_FLUSHES: Finding = {
  prevents: false,
  says: "this PostgreSQL does not flush what it commits (fsync = off): it keeps its word when a program or the server is killed, not after a power cut",
  next: "set fsync = on and reload its settings",
};
const PGLITE_NEVER_FLUSHES: Finding = {
  prevents: false,
  says: "PGlite does not flush what it commits: it keeps its word when the program is killed, not after a power cut",
  next: "use a PostgreSQL server where that matters",
};
const COMMITS_UNFLUSHED: Finding = {
  prevents: false,
  says: "this PostgreSQL acknowledges commits before they are flushed (synchronous_commit = off): transactions with other stores are flushed all the same, all others may be lost in a power cut",
  next: "set synchronous_commit = on and reload its settings",
};

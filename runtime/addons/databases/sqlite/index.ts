/** A file of SQLite as a store that takes part in transactions. It cannot promise, so it decides in those that use it. */

import { type Decider, STORE_RULES } from "../../../api/participants.js";
import { requireOptions } from "../../../validation/options.js";
import { refuseSchema } from "../layout.js";
import { SqliteFile } from "./connection.js";
import { SqliteDecider } from "./decider.js";
import { openerOf, type SqliteDatabase } from "./drivers/opener.js";

export type { SqliteDatabase, SqliteStatement } from "./drivers/opener.js";

/** The same type, which is that of the arguments alone: where all stores fit, it would be unknown. */
type Given<Type> = [Type][Type extends unknown ? 0 : never];

/**
 * Wraps an SQLite file so that it can take part in transactions. Ayes opens the file with the SQLite library that the application
 * has loaded, or else with `better-sqlite3` or `node:sqlite`, and switches it to WAL mode. If the application has loaded several
 * libraries, pass a function instead of the path.
 * SQLite cannot prepare transactions, so it is the deciding database
 * of each transaction that uses it. A transaction can include only one such database.
 *
 * @param file The path of the database file.
 * @param lay Wraps the connection, for example in Drizzle or Kysely. `t.join` resolves with its result. Default: the connection.
 */
export function sqlite<Handle = SqliteDatabase>(file: string, lay?: (db: never) => Handle): Decider<Given<Handle>>;
/**
 * Wraps an SQLite file so that it can take part in transactions, with connections that you open yourself.
 *
 * @param open Opens a `better-sqlite3` or `node:sqlite` connection to the file. Each call must return a new connection.
 * @param lay Wraps the connection, for example in Drizzle or Kysely. `t.join` resolves with its result. Default: the connection.
 */
export function sqlite<Db extends object, Handle = Db>(
  open: () => Db,
  lay?: (db: Db) => Handle,
): Decider<Given<Handle>>;
export function sqlite(file: unknown, lay: unknown = asItIs): Decider<unknown> {
  refuseSchema("sqlite", Object(lay), "Ayes keeps its tables in the file that you pass");
  if (typeof lay !== "function") requireOptions("sqlite", Object(lay), STORE_RULES);
  const laid = typeof lay === "function" ? (db: object): unknown => lay(db) : asItIs;
  return new SqliteDecider(new SqliteFile(openerOf(file)), laid);
}

function asItIs(db: object): object {
  return db;
}

/** The client libraries for SQLite. Ayes opens connections of its own by the function that it is given. */

import { type SqliteDatabase, sqlite } from "../../runtime/client.js";
import { type Client, type ClientOptions, load } from "./client.js";
import { type Drizzle, drizzleOver, drizzleStatements, plainStatements } from "./query-builders.js";

type Opens = new (file: string) => SqliteDatabase;

const WITHOUT_POOL = {
  occupy: () => Promise.reject(new Error("SQLite has no pool to exhaust")),
  close: () => undefined,
};

export function openBetterSqlite(file: string): SqliteDatabase {
  return new (load<Opens>("better-sqlite3"))(file);
}

function plainClient(open: () => SqliteDatabase): Client<SqliteDatabase> {
  return {
    ...WITHOUT_POOL,
    ...plainStatements<SqliteDatabase>("question marks", (tx, text, values) => tx.prepare(text).run(...values)),
    store: () => sqlite(open),
  };
}

export function betterSqliteClient({ address }: ClientOptions): Client<SqliteDatabase> {
  return plainClient(() => openBetterSqlite(address.database));
}

export function nodeSqliteClient({ address }: ClientOptions): Client<SqliteDatabase> {
  return plainClient(() => new (load<{ DatabaseSync: Opens }>("node:sqlite").DatabaseSync)(address.database));
}

export function drizzleOverSqliteClient({ address }: ClientOptions): Client<Drizzle> {
  const open = () => openBetterSqlite(address.database);
  return {
    ...WITHOUT_POOL,
    ...drizzleStatements<Drizzle>("sqlite", (tx) => tx),
    store: () => sqlite(open, (db) => drizzleOver("better-sqlite3", db)),
  };
}

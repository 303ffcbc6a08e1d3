/** The client libraries for SQLite. Ayes opens connections of its own by the function that it is given, and the application has one more. */

import { type SqliteDatabase, sqlite } from "../../runtime/client.js";
import { byHand, type Client, type ClientOptions, load, type Row, type Step, withTransact } from "./client.js";
import { type Drizzle, drizzleOver, drizzleStatements, plainStatements } from "./query-builders.js";

type BetterSqlite = SqliteDatabase & { transaction(work: () => void): () => void };
type Opens<Db> = new (file: string) => Db;

const occupy = () => Promise.reject(new Error("SQLite has no pool to exhaust"));
const PLAIN = plainStatements<SqliteDatabase>("question marks", (tx, text, values) => tx.prepare(text).run(...values));

export function openBetterSqlite(file: string): BetterSqlite {
  return new (load<Opens<BetterSqlite>>("better-sqlite3"))(file);
}

export function betterSqliteClient({ address }: ClientOptions): Client<SqliteDatabase> {
  const open = () => openBetterSqlite(address.database);
  const db = open();
  const transact = (row: Row, steps: readonly Step[]) =>
    db.transaction(() => {
      PLAIN.insert(db, row);
      for (const step of steps) step(db);
    })();
  return { ...PLAIN, transact, occupy, store: (release) => (release?.sqlite ?? sqlite)(open), close: () => db.close() };
}

export function nodeSqliteClient({ address }: ClientOptions): Client<SqliteDatabase> {
  const open = () => new (load<{ DatabaseSync: Opens<SqliteDatabase> }>("node:sqlite").DatabaseSync)(address.database);
  const db = open();
  db.exec("pragma busy_timeout = 5000");
  const begin = (work: (tx: SqliteDatabase) => Promise<void>) =>
    byHand(
      (text) => db.exec(text),
      () => work(db),
      "begin immediate",
    );
  return {
    ...withTransact(begin, PLAIN),
    occupy,
    store: (release) => (release?.sqlite ?? sqlite)(open),
    close: () => db.close(),
  };
}

export function drizzleOverSqliteClient({ address }: ClientOptions): Client<Drizzle> {
  const open = () => openBetterSqlite(address.database);
  const db = open();
  const statements = drizzleStatements<Drizzle>("sqlite", (tx) => tx);
  const transact = (row: Row, steps: readonly Step[]) =>
    drizzleOver("better-sqlite3", db).transaction((tx) => {
      (statements.insert(tx, row) as { run(): unknown }).run();
      for (const step of steps) step(tx);
    });
  const store: Client["store"] = (release) =>
    (release?.sqlite ?? sqlite)(open, (opened) => drizzleOver("better-sqlite3", opened));
  return { ...statements, transact, occupy, store, close: () => db.close() };
}

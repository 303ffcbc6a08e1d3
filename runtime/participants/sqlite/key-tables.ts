/** Keys in tables of a file of SQLite. Who writes has the lock of the file, so it needs no others, and its numbers have no gaps. */

import type { Dialect, KeyTables, Row } from "../database/adapter.js";
import { CHANGES_TABLE, KEYS_TABLE } from "../database/key-tables.js";
import { insert, insertOrReplace } from "../database/statements.js";
import type { SqliteFile } from "./connection.js";
import type { SqliteDatabase } from "./drivers/opener.js";

const PLACE = "main.";
const NOW = "cast((julianday('now') - 2440587.5) * 86400000 as integer)";

const DIALECT: Dialect = {
  now: NOW,
  // With row ids: without them, each search reads whole values to compare their keys.
  create: (place) => [
    `create table ${place}${KEYS_TABLE}
      (encoded blob not null primary key, name text not null, value text, bytes blob, version text not null, expires integer)`,
    `create index ${place}${KEYS_TABLE}_expires on ${KEYS_TABLE} (expires) where expires is not null`,
    `create table ${place}${CHANGES_TABLE}
      (number integer primary key, txn text not null, changes text not null, made integer not null)`,
    `insert into ${place}${CHANGES_TABLE} (txn, changes, made) values ('', '', ${NOW})`,
  ],
  text: (value) => `'${value.replaceAll("'", "''")}'`,
  bytes: (value) => `x'${Buffer.from(value).toString("hex")}'`,
  hex: (column) => `hex(${column})`,
  asText: (expression) => `cast(${expression} as text)`,
  storedText: (column) => column,
  idIn: String,
  onPrimary: (query) => [query],
  size: (column) => `length(cast(${column} as blob))`,
  replace: insertOrReplace,
  insertChange: (table, txn, changes) => [
    `${insert(table, ["txn", "changes", "made"], [`(${DIALECT.text(txn)}, ${DIALECT.text(changes)}, ${NOW})`])} returning number`,
  ],
  lock: () => [],
};

export class SqliteKeys implements KeyTables {
  readonly dialect: Dialect = DIALECT;
  readonly isSingle = true;
  readonly #file: SqliteFile;
  #isMade = false;

  constructor(file: SqliteFile) {
    this.#file = file;
  }

  async ask(statements: readonly string[]): Promise<readonly Row[]> {
    let rows: readonly Row[] = [];
    const run = (db: SqliteDatabase) => {
      rows = rowsOf(db, statements);
    };
    if (statements.every((text) => text.startsWith("select"))) await this.#file.read(run);
    else await this.#file.write(run);
    return rows;
  }

  /** Commits take their numbers under the lock of the file, so none is in flight below a visible number. */
  async waitForWriters(): Promise<boolean> {
    return true;
  }

  async find(): Promise<string | undefined> {
    if (!this.#file.exists) return undefined;
    const rows = await this.ask([
      `select 1 from ${PLACE}sqlite_master where type = 'table' and name = '${KEYS_TABLE}'`,
    ]);
    return rows.length > 0 ? PLACE : undefined;
  }

  async make(): Promise<string> {
    // Finding the tables needs no write lock.
    this.#isMade ||= (await this.find()) !== undefined;
    if (this.#isMade) return PLACE;
    await this.#file.write((db) => {
      const there = `select 1 from ${PLACE}sqlite_master where type = 'table' and name = '${KEYS_TABLE}'`;
      if (db.prepare(there).all().length === 0) for (const text of DIALECT.create(PLACE)) db.exec(text);
    });
    this.#isMade = true;
    return PLACE;
  }
}

/** Runs statements, and gives the rows of the last one that has any. */
export function rowsOf(db: SqliteDatabase, statements: readonly string[]): readonly Row[] {
  let last: readonly Row[] = [];
  for (const text of statements) {
    const statement = db.prepare(text);
    if (!/^select|returning number$/.test(text)) statement.run();
    else {
      const rows = statement.all();
      if (rows.length > 0) last = rows.map((row) => Object.values(row as object));
    }
  }
  return last;
}

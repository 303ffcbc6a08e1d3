/** The key tables of SQLite. */

import type { Statement } from "../../../participants/sql-branch/fragment.js";
import { render } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { Dialect, KeyTables } from "../adapter.js";
import { KEYS_TABLE } from "../key-tables.js";
import { rowsOf, type SqliteFile } from "./connection.js";
import { DIALECT } from "./dialect.js";
import type { SqliteDatabase } from "./drivers/opener.js";
import { CREATE_KEY_TABLES, PLACE } from "./schema.js";

const FIND = `select 1 from ${PLACE}sqlite_master where type = 'table' and name = '${KEYS_TABLE}'`;

export class SqliteKeys implements KeyTables {
  readonly dialect: Dialect = DIALECT;
  readonly isSingle = true;
  readonly #file: SqliteFile;
  #isMade = false;

  constructor(file: SqliteFile) {
    this.#file = file;
  }

  async ask(statements: readonly Statement[]): Promise<readonly Row[]> {
    const run = (db: SqliteDatabase) => rowsOf(db, statements);
    return statements.every((text) => render(text, () => "?").startsWith("select"))
      ? this.#file.read(run)
      : this.#file.write(run);
  }

  /** Commits take their numbers under the lock of the file, so none is in flight below a visible number. */
  async waitForWriters(): Promise<boolean> {
    return true;
  }

  async find(): Promise<string | undefined> {
    return this.#file.exists && (await this.ask([FIND])).length > 0 ? PLACE : undefined;
  }

  async make(): Promise<string> {
    // Finding the tables needs no write lock.
    this.#isMade ||= (await this.find()) !== undefined;
    if (this.#isMade) return PLACE;
    await this.#file.write((db) => {
      if (db.prepare(FIND).all().length === 0) for (const text of CREATE_KEY_TABLES) db.exec(text);
    });
    this.#isMade = true;
    return PLACE;
  }
}

/** The version of the tables in SQLite, and their migration. */

import { AyesError } from "../../../api/errors.js";
import { MIGRATIONS_TABLE } from "../jobs/layout.js";
import {
  type Layout,
  type LayoutState,
  type Migration,
  type MigrationOptions,
  migrationBetween,
  scriptOf,
  stateOf,
} from "../layout.js";
import type { SqliteFile } from "./connection.js";
import type { SqliteDatabase } from "./drivers/opener.js";
import { addColumns } from "./jobs/job-tables.js";
import { jobTablesIn } from "./jobs/schema.js";
import { CREATE_DECISIONS, CREATE_KEY_TABLES, PLACE } from "./schema.js";

export class SqliteLayout implements Layout {
  readonly #file: SqliteFile;

  constructor(file: SqliteFile) {
    this.#file = file;
  }

  async check(): Promise<readonly string[]> {
    if (this.#file.exists) await this.#file.read(stateIn);
    return [];
  }

  async script(options: MigrationOptions): Promise<string> {
    return scriptOf(statementsOf(options));
  }

  async migrate(options: MigrationOptions): Promise<Migration> {
    const statements = statementsOf(options);
    // Writing switches the file to WAL mode.
    await this.check();
    return this.#file.write((db) => {
      const before = stateIn(db);
      for (const statement of statements) db.exec(statement);
      return migrationBetween(before, stateIn(db), options.decisionsOnly ? [] : addColumns(db));
    });
  }
}

function statementsOf({ grant, decisionsOnly }: MigrationOptions): string[] {
  if (grant !== undefined) throw new AyesError("invalid", "SQLite has no roles", { next: "remove --grant" });
  return [CREATE_DECISIONS, ...(decisionsOnly ? [] : [...CREATE_KEY_TABLES, ...jobTablesIn(PLACE)])];
}

function stateIn(db: SqliteDatabase): LayoutState {
  const tables = db.prepare(`select name from ${PLACE}sqlite_master where type = 'table' and name glob 'ayes_*'`).all();
  const names = (tables as { name: string }[]).map(({ name }) => name);
  if (!names.includes(MIGRATIONS_TABLE)) return stateOf(names, undefined);
  const highest = db.prepare(`select max(version) as version from ${PLACE}${MIGRATIONS_TABLE}`).get();
  return stateOf(names, (highest as { version: unknown }).version);
}

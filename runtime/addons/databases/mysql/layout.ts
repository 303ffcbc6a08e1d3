/** The version of the tables in MariaDB and MySQL, and their migration. DDL commits by itself here, so each statement can be repeated. */

import { AyesError } from "../../../api/errors.js";
import { DECISIONS_TABLE } from "../../../participants/decision-rows.js";
import { JOB_TABLES, MIGRATIONS_TABLE, missingColumns } from "../jobs/layout.js";
import {
  LAYOUT_VERSION,
  type Layout,
  type LayoutState,
  type Migration,
  type MigrationOptions,
  migrationBetween,
  scriptOf,
  stateOf,
} from "../layout.js";
import type { Connection, Server } from "./connection.js";
import { explain } from "./errors.js";
import { addColumns } from "./jobs/job-tables.js";
import { ADD_MISSING_COLUMNS, jobTablesIn, listColumnsIn } from "./jobs/schema.js";
import { createKeyTables, decisionTableIn, keyMigration, mayBeMissing, requireSupported, TABLES } from "./schema.js";
import { ON_PRIMARY } from "./session.js";

const ATTEMPTS = 5;

export class MysqlLayout implements Layout {
  readonly #server: Server;

  constructor(server: Server) {
    this.#server = server;
  }

  async check(): Promise<readonly string[]> {
    await this.#server.use(stateIn);
    return [];
  }

  /** The names are not qualified, so the script works in any database. */
  async script(options: MigrationOptions): Promise<string> {
    const keysAndJobs = options.decisionsOnly ? [] : [...keyMigration(""), ...ADD_MISSING_COLUMNS];
    return scriptOf([decisionTableIn(""), ...keysAndJobs, ...granting(options)]);
  }

  async migrate(options: MigrationOptions): Promise<Migration> {
    const before = await this.#server.use(async (connection) => {
      await requireDatabase(connection);
      if (!options.decisionsOnly) await requireSupported(connection);
      return stateIn(connection);
    });
    if (!before.names.includes(DECISIONS_TABLE)) await this.#run([decisionTableIn("")]);
    if (!options.decisionsOnly) {
      // Unlike the script, this does not insert the rows of the locks again, which would wait for every transaction that holds one.
      await this.#retry((connection) => createKeyTables(connection, ""));
      const hasJobs = before.version === LAYOUT_VERSION && JOB_TABLES.every((table) => before.names.includes(table));
      if (!hasJobs) await this.#run(jobTablesIn(""));
    }
    const lacked = options.decisionsOnly
      ? []
      : missingColumns(await this.#server.use((connection) => connection.ask(listColumnsIn(""))));
    if (lacked.length > 0) await this.#retry((connection) => addColumns(connection, ""));
    await this.#run(granting(options));
    return migrationBetween(before, await this.#server.use(stateIn), lacked);
  }

  #run(statements: readonly string[]): Promise<void> {
    return this.#retry(async (connection) => {
      await connection.send([ON_PRIMARY]);
      for (const statement of statements) await connection.ask(statement);
      await connection.send(["commit"]);
    });
  }

  /** Concurrent migrations can deadlock over the rows that both insert. */
  async #retry(work: (connection: Connection) => Promise<void>): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#server.use(work);
      } catch (error) {
        if (explain(error)?.code !== "conflict" || attempt === ATTEMPTS) throw error;
      }
    }
  }
}

function granting({ grant, decisionsOnly }: MigrationOptions): string[] {
  if (grant === undefined) return [];
  const [, user = "", host = "%"] = /^(.*?)(?:@([^@]*))?$/s.exec(grant) ?? [];
  const account = [user, host].map((part) => `\`${part.replace(/^'(.*)'$/s, "$1").replaceAll("`", "``")}\``).join("@");
  const tables = decisionsOnly ? [DECISIONS_TABLE] : TABLES;
  return tables.map((table) => `grant select, insert, update, delete on ${table} to ${account}`);
}

/** A user sees only the tables on which it has a privilege. */
async function stateIn(connection: Connection): Promise<LayoutState> {
  const tables = TABLES.map((table) => `'${table}'`).join(", ");
  const rows = await connection.ask(
    `select table_name from information_schema.tables where table_schema = database() and table_name in (${tables})`,
  );
  const names = rows.map(([name]) => String(name));
  if (!names.includes(MIGRATIONS_TABLE)) return stateOf(names, undefined);
  const highest = ["rollback", `select max(version) from ${MIGRATIONS_TABLE}`, "rollback"];
  const [row] = await connection.send(highest).catch((error: unknown) => {
    if (mayBeMissing(error)) return [];
    throw error;
  });
  return stateOf(names, row?.[0]);
}

async function requireDatabase(connection: Connection): Promise<void> {
  if (typeof (await connection.ask("select database()"))[0]?.[0] === "string") return;
  throw new AyesError("invalid", "the URL names no database", { next: "add the name of the database to the URL" });
}

/** Everything that Ayes creates in MariaDB and MySQL: the decision log, the key tables, and the rows by which keys are locked. */

import { AyesError } from "../../../api/errors.js";
import { unsupported } from "../../../participants/built-in-adapters.js";
import { DECISIONS_TABLE, MissingTable } from "../../../participants/decision-rows.js";
import { JOB_TABLES } from "../jobs/layout.js";
import { CHANGES_TABLE, KEYS_TABLE } from "../key-tables.js";
import { migrationAdvice } from "../layout.js";
import type { Connection } from "./connection.js";
import { LOCKS_TABLE, NOW } from "./dialect.js";
import { numberOf, SERVER_ERRORS } from "./errors.js";
import { jobTablesIn } from "./jobs/schema.js";
import { ON_PRIMARY } from "./session.js";

export const TABLES: readonly string[] = [DECISIONS_TABLE, KEYS_TABLE, CHANGES_TABLE, LOCKS_TABLE, ...JOB_TABLES];
const ADVICE = migrationAdvice("", "an administrator");
const DECISION_COLUMNS =
  "txn varchar(64) character set ascii collate ascii_bin primary key, said text character set ascii not null";
const TEXT = "character set utf8mb4 collate utf8mb4_bin";
/** Rows with several digits make the rows of the locks. */
const DIGITS =
  "(select 0 n union select 1 union select 2 union select 3 union select 4 union select 5 union select 6 union select 7)";

function keyTablesIn(place: string): string[] {
  return [
    `create table if not exists ${place}${KEYS_TABLE} (encoded varbinary(1100) primary key, name text ${TEXT} not null,
      value longtext ${TEXT}, bytes longblob, version varchar(128) ${TEXT} not null, expires bigint, index (expires)) engine = innodb`,
    `create table if not exists ${place}${CHANGES_TABLE} (number bigint auto_increment primary key, txn varchar(128) ${TEXT} not null,
      changes longtext ${TEXT} not null, made bigint not null) engine = innodb`,
    `create table if not exists ${place}${LOCKS_TABLE} (number int primary key) engine = innodb`,
    lockRowsIn(place),
    `insert into ${place}${CHANGES_TABLE} (txn, changes, made)
      select x'', x'', ${NOW} from (select 1) one where not exists (select 1 from ${place}${CHANGES_TABLE})`,
  ];
}

export function lockRowsIn(place: string): string {
  return `insert ignore into ${place}${LOCKS_TABLE} select a.n + 8 * b.n + 64 * c.n + 512 * d.n
      from ${DIGITS} a, ${DIGITS} b, ${DIGITS} c, ${DIGITS} d`;
}

/** Creates all tables but the decision log. */
export function keyMigration(place: string): string[] {
  return [...keyTablesIn(place), ...jobTablesIn(place)];
}

export function decisionTableIn(place: string): string {
  return `create table if not exists ${place}${DECISIONS_TABLE} (${DECISION_COLUMNS}) engine = innodb`;
}

/** The qualifier before the name of a table in this database. */
export function placeOf(database: string): string {
  return `\`${database.replaceAll("`", "``")}\`.`;
}

export async function createDecisionTable(connection: Connection, place: string): Promise<void> {
  const create = decisionTableIn(place);
  await connection.ask(create).catch((error: unknown) => {
    if (!lacksPrivilege(error)) throw error;
    const detail = `the user lacks the privilege to create the table ${DECISIONS_TABLE}`;
    throw new MissingTable(detail, ADVICE + create);
  });
}

/** Creates the tables and rows that are missing. */
export async function createKeyTables(connection: Connection, place: string): Promise<void> {
  const statements = keyTablesIn(place);
  const missing = { nothing: [], rows: statements.filter((text) => text.startsWith("insert")), tables: statements };
  for (const statement of missing[await whatIsMissing(connection, place)]) {
    await connection.send([ON_PRIMARY]);
    await connection.ask(statement).catch((error: unknown) => {
      if (!lacksPrivilege(error)) throw error;
      const detail = "the user lacks the privilege to create the tables for keys and jobs";
      throw new AyesError("invalid", detail, { next: ADVICE + keyMigration(place).join("; ") });
    });
  }
  await connection.send(["commit"]);
}

/**
 * The first change is written last. The migrations of an ORM create the tables without their rows. `create table if not exists`
 * cannot do the checking, because it needs the privilege even for a table that exists.
 */
async function whatIsMissing(connection: Connection, place: string): Promise<"nothing" | "rows" | "tables"> {
  const tables = [CHANGES_TABLE, LOCKS_TABLE, KEYS_TABLE].map((table) => `(select 1 from ${place}${table} limit 1)`);
  try {
    const [row] = await connection.send(["rollback", `select ${tables.join(", ")}`]);
    return row?.[0] && row[1] ? "nothing" : "rows";
  } catch (error) {
    if (mayBeMissing(error)) return "tables";
    throw error;
  }
}

/** A user with privileges on single tables is not told that a table is missing. */
export function mayBeMissing(error: unknown): boolean {
  return numberOf(error) === SERVER_ERRORS.noSuchTable || lacksPrivilege(error);
}

function lacksPrivilege(error: unknown): boolean {
  return SERVER_ERRORS.mayNotCreate.includes(numberOf(error) ?? 0);
}

/** The change feed needs numbers that rise in the order in which they are taken. */
export async function requireSupported(connection: Connection): Promise<void> {
  const [row] = await connection.ask("select @@auto_increment_increment as step, version() as version");
  if (/TiDB/i.test(String(row?.[1]))) {
    throw unsupported("TiDB", "it allocates ids in blocks, and its shared locks can silently lock nothing");
  }
  if (Number(row?.[0]) === 1) return;
  throw new AyesError(
    "invalid",
    `the database cannot hold keys or jobs, because auto_increment_increment is ${row?.[0]}, as in a setup with several primaries`,
    { next: "use a database with a single primary and auto_increment_increment = 1" },
  );
}

/** Creates an empty database with the settings of a configuration, and gives its owner's view of it from outside the application. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createConnection } from "mysql2/promise";
import { Client as PgConnection } from "pg";
import type { Address, Library } from "./client.js";
import type { Configuration, Database, Level, Role, Side } from "./configurations.js";
import { mysql2Client } from "./mysql-clients.js";
import { pgClient, pgliteClient } from "./postgres-clients.js";
import type { Servers } from "./servers.js";
import { betterSqliteClient, openBetterSqlite } from "./sqlite-clients.js";

export type Settings = {
  side: Side;
  database: Database;
  role: Role;
  charset?: Configuration["charset"];
  defaultLevel?: Level | undefined;
  /** Turns on `innodb_snapshot_isolation` in MariaDB. */
  checksSnapshots?: boolean;
};

export type OwnedDatabase = {
  address: Address;
  /** The plain driver for this kind of database. */
  driver: Library;
  query(text: string): Promise<Record<string, unknown>[]>;
  prepared(): Promise<string[]>;
  /** Counts the open transactions of other connections. An embedded database has no such list, and blocks its next writer instead. */
  openTransactions?(): Promise<number>;
  /** Creates a role with the privileges that the manual lists for tables that exist, and returns the name of the role. */
  addClerk?(): Promise<string>;
  close(): Promise<void>;
};

const ORDERS = "create table orders (id varchar(40) primary key, item varchar(40) not null)";
const DELIVERIES = "create table deliveries (id varchar(40) references orders (id) deferrable initially deferred)";
const FOUR = "select, insert, update, delete";
const PREPARED = "select gid from pg_prepared_xacts where database = current_database()";
const OPEN_IN_POSTGRES = "select 1 from pg_stat_activity where datname = current_database() and state like 'idle in%'";
const OPEN_IN_INNODB = `select 1 from information_schema.innodb_trx
  join information_schema.processlist on id = trx_mysql_thread_id where db = database()`;
/** InnoDB refreshes its list of transactions only if nobody has read the list for 100 ms. */
const INNODB_CACHE_MS = 110;

export function createDatabase(servers: Servers, settings: Settings): Promise<OwnedDatabase> {
  const { database } = settings;
  if (database === "PostgreSQL") return createPostgres(servers, settings);
  if (database === "PGlite") return createPglite(settings);
  return database === "SQLite" ? createSqlite() : createMysql(servers, database, settings);
}

async function createPostgres(servers: Servers, { role, charset, defaultLevel }: Settings): Promise<OwnedDatabase> {
  const { options } = await servers.postgres(role !== "cannot prepare");
  const name = servers.newName();
  const admin = new PgConnection(options);
  await admin.connect();
  await admin.query(
    `create database ${name} template template0 encoding '${charset === "latin1 database" ? "LATIN1" : "UTF8"}'`,
  );
  if (defaultLevel) await admin.query(`alter database ${name} set default_transaction_isolation = '${defaultLevel}'`);
  const address = { ...options, database: name };
  // The test's own reads must not take part in the serializable transactions of the application.
  const owner = new PgConnection({ ...address, options: "-c default_transaction_isolation=read\\ committed" });
  await owner.connect();
  await owner.query(`${ORDERS}; ${DELIVERIES}`);
  const query = async (text: string) => (await owner.query(text)).rows;
  const prepared = async () => (await query(PREPARED)).map(({ gid }) => String(gid));
  return {
    address,
    driver: pgClient,
    query,
    prepared,
    openTransactions: async () => (await query(OPEN_IN_POSTGRES)).length,
    async addClerk() {
      await owner.query(`create role ${name} login; revoke create on schema public from public;
        revoke temporary on database ${name} from public; grant usage on schema public to ${name};
        grant ${FOUR} on all tables in schema public to ${name}; grant usage on all sequences in schema public to ${name}`);
      return name;
    },
    async close() {
      for (const gid of await prepared()) await query(`rollback prepared ${owner.escapeLiteral(gid)}`);
      await owner.end();
      await admin.query(`drop database ${name} with (force)`);
      await admin.end();
    },
  };
}

async function createMysql(servers: Servers, kind: "MariaDB" | "MySQL", settings: Settings): Promise<OwnedDatabase> {
  const { side, role, charset, defaultLevel = "repeatable read" } = settings;
  const { options } = await servers.mysql(kind, side);
  const name = servers.newName();
  const owner = await createConnection({ ...options, multipleStatements: true });
  await owner.query(`create database ${name} character set ${charset === "latin1 database" ? "latin1" : "utf8mb4"};
    use ${name}; ${ORDERS}; set global transaction isolation level ${defaultLevel};
    set session transaction isolation level read committed`);
  const query = async (text: string) => (await owner.query(text))[0] as Record<string, unknown>[];
  if (kind === "MariaDB") await query(`set global innodb_snapshot_isolation = ${settings.checksSnapshots ?? false}`);
  const recover = kind === "MariaDB" ? "xa recover format = 'SQL'" : "xa recover";
  // MySQL cannot prepare for a user without XA_RECOVER_ADMIN, even if that user owns the database.
  const user = kind === "MySQL" && role === "cannot prepare" ? `${name}_owner` : options.user;
  if (user !== options.user) await query(`create user ${user}@localhost; grant all on ${name}.* to ${user}@localhost`);
  // The list is of the whole server, so what an earlier configuration has left behind is not held against this one.
  const earlier = (await query(recover)).map(({ data }) => String(data));
  return {
    address: { ...options, user, database: name },
    driver: mysql2Client,
    query,
    prepared: async () => (await query(recover)).map(({ data }) => String(data)).filter((id) => !earlier.includes(id)),
    async openTransactions() {
      await sleep(INNODB_CACHE_MS);
      return (await query(OPEN_IN_INNODB)).length;
    },
    async addClerk() {
      await query(`create user ${name}@localhost; grant ${FOUR} on ${name}.* to ${name}@localhost`);
      if (kind === "MySQL" && role === "prepares") await query(`grant XA_RECOVER_ADMIN on *.* to ${name}@localhost`);
      return name;
    },
    close: () => owner.end(),
  };
}

async function createPglite({ role, defaultLevel }: Settings): Promise<OwnedDatabase> {
  const { PGlite } = await import("@electric-sql/pglite");
  const { newPglite } = await import("../servers/pglite-folder.js");
  const prepares = role === "cannot prepare" ? [] : ["-c", "max_prepared_transactions=10"];
  const db = await newPglite({ startParams: [...PGlite.defaultStartParams, ...prepares] });
  await db.exec(`${ORDERS}; ${DELIVERIES}`);
  if (defaultLevel) await db.exec(`set default_transaction_isolation = '${defaultLevel}'`);
  const query = async (text: string) => (await db.query<Record<string, unknown>>(text)).rows;
  return {
    address: { user: "", database: "" },
    driver: (options) => pgliteClient(db, options),
    query,
    prepared: async () => (await query(PREPARED)).map(({ gid }) => String(gid)),
    close: () => db.close(),
  };
}

async function createSqlite(): Promise<OwnedDatabase> {
  const folder = mkdtempSync(join(tmpdir(), "ayes-sqlite-"));
  const file = join(folder, "shop.db");
  const owner = openBetterSqlite(file);
  owner.exec(`${ORDERS}; ${DELIVERIES}`);
  return {
    address: { user: "", database: file },
    driver: betterSqliteClient,
    async query(text) {
      if (text.startsWith("select")) return owner.prepare(text).all() as Record<string, unknown>[];
      owner.exec(text);
      return [];
    },
    prepared: async () => [],
    async close() {
      owner.close();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** Finds what keeps a server of MariaDB or MySQL from taking part, or weakens its promises, and says what to change. */

import type { Finding } from "../../../api/participants.js";
import type { Server } from "./connection.js";
import type { DriverConnection } from "./drivers/pools.js";
import { numberOf, SERVER_ERRORS } from "./errors.js";

/** The first versions whose promises outlive their connection. */
const OLDEST = { mariadb: [10, 5], mysql: [8, 0] } as const;
const SETTINGS = ["version", "innodb_flush_log_at_trx_commit", "log_bin", "sync_binlog", "wsrep_on"] as const;
/** Tables that are named; more are counted. */
const NAMED_MOST = 5;

type Settings = Partial<Record<(typeof SETTINGS)[number], string>>;

export function findingsOf(server: Server, role: "prepares" | "decides"): Promise<Finding[]> {
  return server.use((connection) => findingsIn(server, connection, role));
}

async function findingsIn(
  server: Server,
  connection: DriverConnection,
  role: "prepares" | "decides",
): Promise<Finding[]> {
  const names = SETTINGS.map((name) => `'${name}'`).join(", ");
  const rows = await connection.ask(`show global variables where variable_name in (${names})`);
  const settings = Object.fromEntries(rows.map(([name, value]) => [String(name), String(value)])) as Settings;
  const found = [flushOf(settings), logOf(settings), await tablesOf(server, connection), await formatOf(connection)];
  if (role === "prepares") {
    found.push(ageOf(settings), clusterOf(settings), replicasOf(settings), await rightsOf(connection));
  }
  return found.filter((finding) => finding !== undefined);
}

export const RESETS: Finding = {
  prevents: true,
  mayDecide: true,
  says: "the pool resets connections when they are released, which makes MariaDB lose prepared transactions",
  next: "create the pool without resetOnRelease (mysql2) or resetAfterUse (mariadb)",
};

function ageOf({ version = "" }: Settings): Finding | undefined {
  const isMariadb = /mariadb/i.test(version);
  const [major, minor] = OLDEST[isMariadb ? "mariadb" : "mysql"];
  const [ownMajor = 0, ownMinor = 0] = version.split(".").map((part) => Number.parseInt(part, 10));
  if (ownMajor > major || (ownMajor === major && ownMinor >= minor)) return undefined;
  const says = `the database runs version ${version}, which loses a prepared transaction when its connection closes`;
  return {
    prevents: true,
    mayDecide: true,
    says,
    next: `upgrade to ${isMariadb ? "MariaDB" : "MySQL"} ${major}.${minor} or later`,
  };
}

function clusterOf({ wsrep_on }: Settings): Finding | undefined {
  if (wsrep_on !== "ON") return undefined;
  const says = "the database cannot prepare transactions, because Galera clusters do not support XA";
  return { prevents: true, mayDecide: true, says, next: "use a server without Galera (wsrep_on = OFF)" };
}

/** 3 flushes as well. */
function flushOf({ innodb_flush_log_at_trx_commit: value = "1" }: Settings): Finding | undefined {
  if (value === "1" || value === "3") return undefined;
  const says = `the database does not flush commits to disk (innodb_flush_log_at_trx_commit = ${value}), so a power failure can lose them`;
  return {
    prevents: false,
    says,
    next: "set innodb_flush_log_at_trx_commit = 1, both with SET GLOBAL and in the configuration file",
  };
}

/** With a binary log, a commit is as safe as that log. */
function logOf({ log_bin, sync_binlog = "1" }: Settings): Finding | undefined {
  if (log_bin !== "ON" || sync_binlog === "1") return undefined;
  const says = `the database does not flush its binary log to disk (sync_binlog = ${sync_binlog}), so a power failure can lose commits`;
  return { prevents: false, says, next: "set sync_binlog = 1, both with SET GLOBAL and in the configuration file" };
}

/** MySQL writes a promise into both of its logs, or into none. */
function replicasOf({ version = "", log_bin }: Settings): Finding | undefined {
  if (log_bin !== "ON" || !/mariadb/i.test(version)) return undefined;
  const says =
    "the database has a binary log. If MariaDB crashes while it prepares, commits or rolls back an XA transaction, replication can stop";
  const next =
    "check the replicas after a crash. To avoid the risk, use mysql(pool, { decides: true }) or disable the binary log";
  return { prevents: false, says, next };
}

/** A pool can set this for its own sessions. It prevents nothing, because a database that holds no keys or jobs can work with it. */
async function formatOf(connection: DriverConnection): Promise<Finding | undefined> {
  const rows = await connection.ask(
    "show session variables where variable_name in ('log_bin', 'sql_log_bin', 'binlog_format')",
  );
  const session: Record<string, string> = Object.fromEntries(rows.map((row) => row.map(String)));
  if (session.log_bin !== "ON" || session.sql_log_bin === "OFF" || session.binlog_format !== "STATEMENT")
    return undefined;
  return {
    prevents: false,
    says: "the database has binlog_format = STATEMENT, with which InnoDB refuses writes in read committed. Ayes cannot write keys or run jobs in this database",
    next: "set binlog_format = ROW, both with SET GLOBAL and in the configuration file",
  };
}

async function rightsOf(connection: DriverConnection): Promise<Finding | undefined> {
  try {
    await connection.ask("xa recover");
    return undefined;
  } catch (error) {
    if (!SERVER_ERRORS.mayNotRecover.includes(numberOf(error) ?? 0)) throw error;
    const [row] = await connection.ask("select current_user()");
    const next = `grant XA_RECOVER_ADMIN on *.* to ${row?.[0]}`;
    return {
      prevents: true,
      mayDecide: true,
      says: "the user lacks the privilege to list prepared transactions (XA RECOVER)",
      next,
    };
  }
}

async function tablesOf(server: Server, connection: DriverConnection): Promise<Finding | undefined> {
  const rows = await connection.ask(`select tables.table_name, tables.engine from information_schema.tables as tables
    join information_schema.engines as engines on engines.engine = tables.engine
    where tables.table_schema = database() and tables.table_type = 'BASE TABLE' and engines.transactions = 'NO'`);
  server.nonTransactionalTables = new Set(rows.map(([name]) => String(name).toLowerCase()));
  if (rows.length === 0) return undefined;
  const named = rows.slice(0, NAMED_MOST).map(([name, engine]) => `${name} (${engine})`);
  const more = rows.length > NAMED_MOST ? ` and ${rows.length - NAMED_MOST} more` : "";
  const says = `the database has non-transactional tables, whose changes cannot be rolled back: ${named.join(", ")}${more}`;
  return {
    prevents: false,
    says,
    next: "if transactions write to these tables, convert them with ALTER TABLE ... ENGINE = InnoDB",
  };
}

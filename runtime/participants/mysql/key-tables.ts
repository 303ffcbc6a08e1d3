/**
 * Keys in tables of MariaDB and MySQL. A key that is absent has no row to lock, so each is locked by one of many rows that stay, and the
 * first of these is the order of commits.
 */

import { Hash } from "../../../actors/data/hash.js";
import { AyesError, type Why } from "../../api/errors.js";
import { propertyOf } from "../../support/thrown-values.js";
import type { Dialect, KeyTables, PacketLimit, Row, Run } from "../database/adapter.js";
import { CHANGES_TABLE, KEYS_TABLE, unsupported } from "../database/key-tables.js";
import { insert, plainText } from "../database/statements.js";
import { reasonIn } from "../error-causes.js";
import { type Connection, ON_PRIMARY, type Server } from "./connection.js";
import { explain, numberOf, SERVER_ERRORS } from "./errors.js";

const LOCKS_TABLE = "ayes_locks";
const LOCKS = 4096;
/** Rows with several digits make the rows of the locks. */
const DIGITS =
  "(select 0 n union select 1 union select 2 union select 3 union select 4 union select 5 union select 6 union select 7)";
const NOW = "(timestampdiff(microsecond, '1970-01-01', utc_timestamp(3)) div 1000)";
const TEXT = "character set utf8mb4 collate utf8mb4_bin";

/** Fails with the error of a subquery that has several rows. MySQL cannot raise an error outside of stored programs. */
const FAILURE = "(select 1 union all select 2)";
/** From this many changes on, it is cheaper to ask whether any transaction is prepared than to scan them. */
const LONG_SCAN = 10_000;
const READ_COMMITTED = ["set transaction isolation level read committed", "start transaction"];

const DIALECT: Dialect = {
  now: NOW,
  canReadUncommitted: true,
  create: (place) => [
    `create table if not exists ${place}${KEYS_TABLE} (encoded varbinary(1100) primary key, name text ${TEXT} not null,
      value longtext ${TEXT}, bytes longblob, version varchar(128) ${TEXT} not null, expires bigint, index (expires)) engine = innodb`,
    `create table if not exists ${place}${CHANGES_TABLE} (number bigint auto_increment primary key, txn varchar(128) ${TEXT} not null,
      changes longtext ${TEXT} not null, made bigint not null) engine = innodb`,
    `create table if not exists ${place}${LOCKS_TABLE} (number int primary key) engine = innodb`,
    lockRowsIn(place),
    `insert into ${place}${CHANGES_TABLE} (txn, changes, made)
      select '', '', ${NOW} from (select 1) one where not exists (select 1 from ${place}${CHANGES_TABLE})`,
  ],
  text: (value) => plainText(value) ?? `convert(${bytesOf(Buffer.from(value))} using utf8mb4)`,
  bytes: bytesOf,
  hex: (column) => `hex(${column})`,
  asText: (expression) => `cast(${expression} as char)`,
  storedText: (column) => `cast(${column} as binary)`,
  idIn: String,
  onPrimary: (query) => [ON_PRIMARY, query],
  size: (column) => `octet_length(${column})`,
  replace: (table, columns, rows) => {
    const set = columns.slice(1).map((column) => `${column} = values(${column})`);
    return `${insert(table, columns, rows)} on duplicate key update ${set.join(", ")}`;
  },
  insertChange: (table, txn, changes) => [
    insert(table, ["txn", "changes", "made"], [`(${DIALECT.text(txn)}, ${DIALECT.text(changes)}, ${NOW})`]),
    "select last_insert_id() as number",
  ],
  lock: ({ written, read, isAlone }, place) => {
    const among = (numbers: readonly number[], how: string) => {
      const rows = `${place}${LOCKS_TABLE} where number in (${numbers.join(", ")}) order by number ${how}`;
      // A row that is missing would lock nothing.
      const locked = `select if(count(*) = ${numbers.length}, 1, ${FAILURE}) from (select number from ${rows}) l`;
      return numbers.length === 0 ? [] : [`set @ayes_locked = (${locked})`];
    };
    if (isAlone) return among([0], "for update");
    const own = new Set(written.map(numberIn));
    const others = new Set(read.map(numberIn).filter((number) => !own.has(number)));
    return [...among([0, ...others], "lock in share mode"), ...among([...own], "for update")];
  },
  occupy: (table, keys) => {
    const rows = keys.map((key) => `(${bytesOf(Buffer.from(key))}, '', '', 0)`);
    return `${insert(table, ["encoded", "name", "version", "expires"], rows)} on duplicate key update expires = expires`;
  },
  latest: "lock in share mode",
};

export class MysqlKeys implements KeyTables {
  readonly dialect: Dialect = DIALECT;
  packetLimit: PacketLimit | undefined;
  readonly #server: Server;
  readonly #place: () => Promise<string>;
  #making: Promise<string> | undefined;
  #readsUncommitted = false;
  #refilling: Promise<void> | undefined;
  /** Why the rows of the locks could not be inserted again. */
  #refillFailure: unknown;

  /** `place` tells the database, and makes it ready to decide. */
  constructor(server: Server, place: () => Promise<string>) {
    this.#server = server;
    this.#place = place;
  }

  /** Without `autocommit`, a connection goes on showing the moment of its first read until that is undone. */
  ask(statements: readonly string[]): Promise<readonly Row[]> {
    return this.#server.use((connection) => {
      if (this.#readsUncommitted) return connection.send(["rollback", ...READ_COMMITTED, ...statements, "commit"]);
      const isReading = statements.every((text) => text === ON_PRIMARY || text.startsWith("select"));
      return connection.send(
        isReading ? ["rollback", ...statements] : ["rollback", ON_PRIMARY, ...statements, "commit"],
      );
    });
  }

  /**
   * In read committed, a locking query releases each row that does not match. So it waits for every lock in turn and holds almost none.
   * A transaction that was prepared before a restart has lost its lock rows, and still holds its change.
   */
  async waitForWriters({ first, last }: Run): Promise<boolean> {
    const place = await this.make();
    const locks = `select number from ${place}${LOCKS_TABLE} where number + 0 < 0 lock in share mode`;
    const changes = `select number from ${place}${CHANGES_TABLE} where number > ${first} and number < ${last} and made < 0 lock in share mode`;
    const limit = "set @ayes_wait = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = 1";
    const restore = "set innodb_lock_wait_timeout = @ayes_wait";
    try {
      await this.#server.use(async (connection) => {
        const isScanned = last - first < LONG_SCAN || (await mayHavePrepared(connection));
        const queries = isScanned ? [locks, changes] : [locks];
        await connection.send(["rollback", ON_PRIMARY, limit, ...READ_COMMITTED, ...queries, "commit", restore]);
      });
      return true;
    } catch (error) {
      // These are deadlocks, and the timeouts of locks and of statements.
      if (explain(error)?.code === "conflict") return false;
      throw error;
    }
  }

  /** Explains an error of our own statements. Missing lock rows are inserted again, and the transaction is retried. */
  explain(error: unknown): Why | undefined {
    if (!this.#making || !isOfLocks(error)) return undefined;
    this.#refilling ??= this.#refill().finally(() => {
      this.#refilling = undefined;
    });
    const detail = `rows of the table ${LOCKS_TABLE} are missing`;
    if (this.#refillFailure === undefined)
      return { code: "conflict", detail: `${detail}, and are being inserted again` };
    return {
      code: "store-refused",
      detail: `${detail}, and Ayes could not insert them: ${reasonIn(this.#refillFailure)}`,
      next: `run this SQL as an administrator: ${lockRowsIn("")}`,
    };
  }

  async #refill(): Promise<void> {
    try {
      await this.ask([lockRowsIn(await this.make())]);
      this.#refillFailure = undefined;
    } catch (error) {
      this.#refillFailure = error;
    }
  }

  refresh(): Promise<void> {
    return this.#server.use((connection) => this.#readSettings(connection));
  }

  async migration(): Promise<string> {
    const [row] = await this.ask(["select database()"]);
    return DIALECT.create(`\`${String(row?.[0]).replaceAll("`", "``")}\`.`).join("; ");
  }

  async find(): Promise<string | undefined> {
    const rows = await this.ask([
      `select 1 as one from information_schema.tables where table_schema = database() and table_name = '${KEYS_TABLE}'`,
    ]);
    return rows.length > 0 ? "" : undefined;
  }

  make(): Promise<string> {
    this.#making ??= this.#make().catch((error: unknown) => {
      this.#making = undefined;
      throw error;
    });
    return this.#making;
  }

  async #make(): Promise<string> {
    await this.#server.use(async (connection) => {
      await requireSupported(connection);
      await this.#readSettings(connection);
    });
    const place = await this.#place();
    const statements = DIALECT.create(place);
    await this.#server.use(async (connection) => {
      const missing = { nothing: [], rows: statements.filter((text) => text.startsWith("insert")), tables: statements };
      for (const statement of missing[await whatIsMissing(connection, place)]) {
        await connection.send([ON_PRIMARY]);
        await connection.ask(statement).catch((error) => explainRights(error, statements));
      }
      await connection.send(["commit"]);
    });
    return place;
  }

  async #readSettings(connection: Connection): Promise<void> {
    const names = "'max_allowed_packet', 'tx_isolation', 'transaction_isolation'";
    const settings = await connection.ask(`show session variables where variable_name in (${names})`);
    const setting = "max_allowed_packet";
    this.packetLimit = { setting, bytes: Number(settings.find(([name]) => name === setting)?.[1]) };
    this.#readsUncommitted = settings.some(([, value]) => value === "READ-UNCOMMITTED");
  }
}

/** A user of MySQL may lack the privilege to ask. */
function mayHavePrepared(connection: Connection): Promise<boolean> {
  return connection.ask("xa recover").then(
    (rows) => rows.length > 0,
    () => true,
  );
}

function lockRowsIn(place: string): string {
  return `insert ignore into ${place}${LOCKS_TABLE} select a.n + 8 * b.n + 64 * c.n + 512 * d.n
      from ${DIGITS} a, ${DIGITS} b, ${DIGITS} c, ${DIGITS} d`;
}

/** The application's own statements can fail with the same number, so the text of the statement must be ours. */
function isOfLocks(error: unknown): boolean {
  return (
    numberOf(error) === SERVER_ERRORS.severalRows && String(propertyOf(error, "statement")).includes("@ayes_locked")
  );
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
    if ([SERVER_ERRORS.noSuchTable, ...SERVER_ERRORS.mayNotCreate].includes(numberOf(error) ?? 0)) return "tables";
    throw error;
  }
}

/** The change feed needs numbers that rise in the order in which they are taken. */
async function requireSupported(connection: Connection): Promise<void> {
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

function explainRights(error: unknown, statements: readonly string[]): never {
  if (!SERVER_ERRORS.mayNotCreate.includes(numberOf(error) ?? 0)) throw error;
  const detail = "the user lacks the privilege to create the tables for keys and jobs";
  throw new AyesError("invalid", detail, { next: `run this SQL as an administrator: ${statements.join("; ")}` });
}

function bytesOf(value: Uint8Array): string {
  return `x'${Buffer.from(value).toString("hex")}'`;
}

/** The row by which a key is locked. Two keys may have the same. */
function numberIn(key: string): number {
  return 1 + (new Hash().text(key).digest() % (LOCKS - 1));
}

/**
 * Keys in tables of MariaDB and MySQL. A key that is absent has no row to lock, so each is locked by one of many rows that stay, and the
 * first of these is the order of commits.
 */

import { Hash } from "../../../actors/hash.js";
import { AyesError } from "../../api/errors.js";
import { insert, plainText } from "../keys/statements.js";
import { CHANGES_TABLE, type Dialect, KEYS_TABLE, type KeyTables, type Row } from "../keys/tables.js";
import { numberOf, SERVER_ERRORS } from "./failures.js";
import type { Connection, Server } from "./server.js";

const LOCKS_TABLE = "ayes_locks";
const LOCKS = 4096;
/** Rows with several digits make the rows of the locks. */
const DIGITS =
  "(select 0 n union select 1 union select 2 union select 3 union select 4 union select 5 union select 6 union select 7)";
const NOW = "(timestampdiff(microsecond, '1970-01-01', utc_timestamp(3)) div 1000)";
const TEXT = "character set utf8mb4 collate utf8mb4_bin";

const DIALECT: Dialect = {
  now: NOW,
  create: (place) => [
    `create table if not exists ${place}${KEYS_TABLE} (encoded varbinary(1100) primary key, name text ${TEXT} not null,
      value longtext ${TEXT}, bytes longblob, version varchar(128) ${TEXT} not null, expires bigint, index (expires)) engine = innodb`,
    `create table if not exists ${place}${CHANGES_TABLE} (number bigint auto_increment primary key, txn varchar(128) ${TEXT} not null,
      changes longtext ${TEXT} not null, made bigint not null) engine = innodb`,
    `create table if not exists ${place}${LOCKS_TABLE} (number int primary key) engine = innodb`,
    `insert ignore into ${place}${LOCKS_TABLE} select a.n + 8 * b.n + 64 * c.n + 512 * d.n
      from ${DIGITS} a, ${DIGITS} b, ${DIGITS} c, ${DIGITS} d`,
    `insert into ${place}${CHANGES_TABLE} (txn, changes, made)
      select '', '', ${NOW} from (select 1) one where not exists (select 1 from ${place}${CHANGES_TABLE})`,
  ],
  text: (value) => plainText(value) ?? `convert(${bytesOf(Buffer.from(value))} using utf8mb4)`,
  bytes: bytesOf,
  hex: (column) => `hex(${column})`,
  asText: (expression) => `cast(${expression} as char)`,
  size: (column) => `octet_length(${column})`,
  replace: (table, columns, rows) => {
    const set = columns.slice(1).map((column) => `${column} = values(${column})`);
    return `${insert(table, columns, rows)} on duplicate key update ${set.join(", ")}`;
  },
  // MySQL takes the first part for a comment, and waits as long as the server says.
  insertMissing: (...row) =>
    `/*M! set statement innodb_lock_wait_timeout = 1 for */ ${insert(...row).replace("insert", "insert ignore")}`,
  insertChange: (table, txn, changes) => [
    insert(table, ["txn", "changes", "made"], [`(${DIALECT.text(txn)}, ${DIALECT.text(changes)}, ${NOW})`]),
    "select last_insert_id() as number",
  ],
  lock: ({ written, read, isAlone }, place) => {
    const among = (numbers: readonly number[], how: string) => {
      const rows = `${place}${LOCKS_TABLE} where number in (${numbers.join(", ")}) order by number ${how}`;
      return numbers.length === 0 ? [] : [`set @ayes_locked = (select count(*) from (select number from ${rows}) l)`];
    };
    if (isAlone) return among([0], "for update");
    const own = new Set(written.map(numberIn));
    const others = new Set(read.map(numberIn).filter((number) => !own.has(number)));
    return [...among([0, ...others], "lock in share mode"), ...among([...own], "for update")];
  },
  latest: "lock in share mode",
};

export class MysqlKeys implements KeyTables {
  readonly dialect: Dialect = DIALECT;
  readonly #server: Server;
  readonly #place: () => Promise<string>;
  #making: Promise<string> | undefined;
  #mostBytes: number | undefined;

  /** `place` tells the database, and makes it ready to decide. */
  constructor(server: Server, place: () => Promise<string>) {
    this.#server = server;
    this.#place = place;
  }

  /** Without `autocommit`, a connection goes on showing the moment of its first read until that is undone. */
  ask(statements: readonly string[]): Promise<readonly Row[]> {
    return this.#server.use((connection) => {
      const isReading = statements.every((text) => text.startsWith("select"));
      return connection.send(["rollback", ...statements, ...(isReading ? [] : ["commit"])]);
    });
  }

  get mostBytes(): number | undefined {
    return this.#mostBytes;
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
    const place = await this.#place();
    const statements = DIALECT.create(place);
    await this.#server.use(async (connection) => {
      await requireOwnNumbers(connection);
      this.#mostBytes = Number((await connection.ask("select @@max_allowed_packet"))[0]?.[0]);
      for (const statement of (await areMade(connection, place)) ? [] : statements)
        await connection.ask(statement).catch((error) => explainRights(error, statements));
      await connection.ask("commit");
    });
    return place;
  }
}

/** The first change is written last. Asked first, since `create table if not exists` needs the right to create one that exists, too. */
async function areMade(connection: Connection, place: string): Promise<boolean> {
  try {
    return (await connection.send(["rollback", `select 1 as one from ${place}${CHANGES_TABLE} limit 1`])).length > 0;
  } catch (error) {
    if ([SERVER_ERRORS.noSuchTable, ...SERVER_ERRORS.mayNotCreate].includes(numberOf(error) ?? 0)) return false;
    throw error;
  }
}

/** Nodes of a cluster of servers number their rows apart, and out of order. */
async function requireOwnNumbers(connection: Connection): Promise<void> {
  const [row] = await connection.ask("select @@auto_increment_increment as step");
  if (Number(row?.[0]) === 1) return;
  throw new AyesError(
    "invalid",
    "a database with several writing servers keeps no keys: auto_increment_increment has to be 1",
  );
}

function explainRights(error: unknown, statements: readonly string[]): never {
  if (!SERVER_ERRORS.mayNotCreate.includes(numberOf(error) ?? 0)) throw error;
  const detail = `its user may not create the tables of keys; let an administrator run: ${statements.join("; ")}`;
  throw new AyesError("invalid", detail);
}

function bytesOf(value: Uint8Array): string {
  return `x'${Buffer.from(value).toString("hex")}'`;
}

/** The row by which a key is locked. Two keys may have the same. */
function numberIn(key: string): number {
  return 1 + (new Hash().text(key).digest() % (LOCKS - 1));
}

/** Keys in tables of PostgreSQL and PGlite. */

import { Hash } from "../../../actors/hash.js";
import { AyesError } from "../../api/errors.js";
import { LATE, within } from "../commit.js";
import { insertOrReplace, plainText } from "../keys/statements.js";
import {
  CHANGES_TABLE,
  type Dialect,
  KEYS_TABLE,
  type KeyTables,
  type Listening,
  type Row,
  type WriteKeys,
} from "../keys/tables.js";
import { beginIn } from "./begin.js";
import { explain, messageOf } from "./failures.js";
import { KEY_LOCKS, KeyFunction, NOW, ORDER_LOCKS } from "./key-function.js";
import { type Answer, type Database, grantOn } from "./session.js";

const MAKE_MS = 10_000;
/** The channel on which programs say that they have committed keys. */
const NEWS = "ayes_changes";
const HEARD_MS = 1000;
/** How long to wait for a change that is being written: one that a store has promised may take for ever. */
const FILL_MS = 100;

const DIALECT: Dialect = {
  now: NOW,
  isBehind: "current_setting('transaction_isolation') <> 'read committed'",
  create: (place) => [
    `create table if not exists ${place}${KEYS_TABLE}
      (encoded bytea primary key, name text not null, value text, bytes bytea, version text not null, expires bigint)`,
    `create index if not exists ${KEYS_TABLE}_expires on ${place}${KEYS_TABLE} (expires) where expires is not null`,
    `create table if not exists ${place}${CHANGES_TABLE}
      (number bigserial primary key, txn text not null, changes text not null, made bigint not null)`,
    // What comes before the first number that is there is over.
    `insert into ${place}${CHANGES_TABLE} (txn, changes, made) values ('', '', ${NOW})`,
  ],
  text: (value) => plainText(value) ?? `convert_from(${bytesOf(Buffer.from(value))}, 'UTF8')`,
  bytes: bytesOf,
  among: (values) => {
    const list = values.map((value) => Buffer.from(value).toString("hex")).join(",");
    return `= any(array(select decode(digits, 'hex') from unnest('{${list}}'::text[]) digits))`;
  },
  hex: (column) => `encode(${column}, 'hex')`,
  asText: (expression) => `${expression}::text`,
  size: (column) => `octet_length(${column})`,
  replace: insertOrReplace,
  insertMissing: (table, columns, rows) => `insert into ${table} (${columns.join(", ")})
    select * from (values ${rows.join(", ")}) v where set_config('lock_timeout', '${FILL_MS}', true) is not null on conflict do nothing`,
  insertChange: (table, txn, changes) => [
    `insert into ${table} (txn, changes, made) values (${DIALECT.text(txn)}, ${DIALECT.text(changes)}, ${NOW}) returning number::text as number`,
  ],
  lock: ({ written, read, isAlone }) => {
    const locks = new Map<number, string>();
    if (!isAlone) for (const key of read) locks.set(numberOf(key), "_shared");
    if (!isAlone) for (const key of written) locks.set(numberOf(key), "");
    const sorted = [...locks].sort(([one], [other]) => one - other);
    return [
      locking([
        `pg_advisory_xact_lock${isAlone ? "" : "_shared"}(${ORDER_LOCKS}, 0)`,
        ...sorted.map(([number, how]) => `pg_advisory_xact_lock${how}(${KEY_LOCKS}, ${number})`),
      ]),
    ];
  },
};

/** `place` tells the schema, and makes the database ready to decide. */
export class PostgresKeys implements KeyTables {
  readonly dialect: Dialect = DIALECT;
  readonly isSingle: boolean;
  readonly #database: Database<unknown>;
  readonly #place: () => Promise<string>;
  #making: Promise<string> | undefined;
  #write: WriteKeys | undefined;

  constructor(database: Database<unknown>, place: () => Promise<string>) {
    this.#database = database;
    this.#place = place;
    this.isSingle = database.isSingle ?? false;
  }

  readonly ask = async (statements: readonly string[]): Promise<readonly Row[]> => {
    let rows: readonly Row[] = [];
    for (const statement of statements) rows = rowsOf(await this.#database.run(statement));
    return rows;
  };

  async tell(): Promise<void> {
    if (!this.isSingle) await this.#database.run(`notify ${NEWS}`);
  }

  /** A pooler may keep the news to itself: so it listens only if it hears itself. */
  async listen(hear: () => void): Promise<Listening | undefined> {
    let wasHeard = () => {};
    const heard = new Promise<void>((resolve) => {
      wasHeard = resolve;
    });
    const listening = await this.#database.listen?.(NEWS, () => {
      wasHeard();
      hear();
    });
    if (!listening) return undefined;
    await this.tell();
    if ((await within(HEARD_MS, heard)) !== LATE) return listening;
    listening.close();
    return undefined;
  }

  async find(): Promise<string | undefined> {
    const [row] = await this.ask([
      `select format('%I.', n.nspname) as place from pg_class c join pg_namespace n on n.oid = c.relnamespace
        where c.oid = to_regclass('${KEYS_TABLE}')`,
    ]);
    return row && String(row[0]);
  }

  get write(): WriteKeys | undefined {
    return this.#write;
  }

  make(): Promise<string> {
    this.#making ??= this.#prepare().catch((error: unknown) => {
      this.#making = undefined;
      throw error;
    });
    return this.#making;
  }

  async #prepare(): Promise<string> {
    const place = await this.#make();
    const places = { keys: place, decisions: await this.#place() };
    const own = await KeyFunction.in(this.#database, places, DIALECT.text);
    this.#write = own && ((txn, written, locks) => own.call(txn, written, locks && numbersOf(locks.written)));
    return place;
  }

  async #make(): Promise<string> {
    const found = await this.find();
    if (found !== undefined) return found;
    const place = await this.#place();
    const statements = DIALECT.create(place);
    try {
      await this.#create(statements);
      return place;
    } catch (error) {
      if (explain(error)) throw error;
      const tables = await grantOn(this.#database, `${place}${KEYS_TABLE}, ${place}${CHANGES_TABLE}`);
      const sequence = await grantOn(this.#database, `sequence ${place}${CHANGES_TABLE}_number_seq`);
      const texts = [...statements, tables, sequence].join("; ");
      const detail = `PostgreSQL keeps no keys without their tables: ${messageOf(error)}; run this as the owner of their schema: ${texts}`;
      throw new AyesError("invalid", detail);
    }
  }

  /** One program after the other, and all tables or none. */
  async #create(statements: readonly string[]): Promise<void> {
    const options = { deadlineMs: MAKE_MS, isolation: "read committed" } as const;
    const { session } = await beginIn(this.#database, "make", options);
    try {
      await session.run(locking([`pg_advisory_xact_lock(${ORDER_LOCKS}, 1)`]));
      for (const statement of statements) await session.run(statement);
      await session.commit();
    } catch (error) {
      await session.rollback();
      throw error;
    }
  }
}

/** The values of the rows of an answer, in the order of their columns. */
export function rowsOf({ rows }: Answer): readonly Row[] {
  return rows.map((row) => Object.values(row));
}

function bytesOf(value: Uint8Array): string {
  return `decode('${Buffer.from(value).toString("hex")}', 'hex')`;
}

/** Takes locks one after the other, and gives no row: Prisma cannot read what these functions return. */
function locking(locks: readonly string[]): string {
  return `select 1 as locked where ${locks.map((lock) => `${lock} is null`).join(" or ")}`;
}

/** The locks of these keys, in the order in which all take them. */
function numbersOf(keys: readonly string[]): number[] {
  return keys.map(numberOf).sort((one, other) => one - other);
}

/** The lock of a key. Two keys may have the same. */
function numberOf(key: string): number {
  return new Hash().text(key).digest() % 2 ** 31;
}

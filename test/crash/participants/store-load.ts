/**
 * What the transactions of the kill loops write: an entry in every store, and one more in its counter. So a transaction that is
 * there in one store and not in another one is seen, and one that has left a lock behind, too.
 */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { PGlite } from "@electric-sql/pglite";
import { createPool, type PoolOptions } from "mysql2/promise";
import { Pool, type PoolConfig } from "pg";
import { mysql, pglite, postgres, type SqliteDatabase, type Stores, sqlite } from "../../../runtime/client.js";
import { ObjectStore, type Objects } from "../../examples/object-store.js";
import { compilePgliteCheaply } from "../../servers/pglite-flags.js";
import { openSqlite } from "../../servers/sqlite-file.js";

/** Where the stores of a program are, by name. The one that `decides` does so for all. */
export type Places = {
  orders?: PoolConfig;
  stock?: PoolOptions;
  /** Folder of a PGlite. */
  notes?: string;
  /** A file of SQLite. It always decides. */
  till?: string;
  /** Folder of an object store. */
  pictures?: string;
  decides?: "orders" | "stock" | "till" | "notes";
};

/** The texts of a store by number, and the sum of its counters if it has some. */
export type Contents = { entries: [number, string][]; count?: number };

/** A store with what the load needs of it. */
export type Loaded = {
  store: Stores[string];
  /** Makes its tables. What is promised may have locked them. */
  prepare(): Promise<void>;
  /** Writes an entry in a transaction. */
  write(handle: unknown, worker: number, number: number): Promise<unknown>;
  /** All entries from this number on. */
  read(from: number): Promise<Contents>;
  close(): Promise<unknown>;
};

type Runs = { query(text: string): Promise<unknown> };

export const WORKERS = 2;
/** Programs that run at the same time: each worker of each has a counter of its own. */
export const SEATS = 10;
const TABLES = [
  "create table if not exists entries (number int primary key, text varchar(100))",
  "create table if not exists counters (worker int primary key, value int)",
  ...Array.from({ length: SEATS * WORKERS }, (_, worker) => {
    const isNew = `not exists (select * from counters where worker = ${worker})`;
    return `insert into counters select ${worker}, 0 from (select 1 as one) as single where ${isNew}`;
  }),
];

export function textOf(number: number): string {
  return `the entry of transaction ${number}`;
}

/** The name of an entry that is a file. */
export function nameOf(number: number): string {
  return `entry-${String(number).padStart(9, "0")}`;
}

export function numberOf(name: string): number {
  return Number(name.slice("entry-".length));
}

export async function openStores({
  orders,
  stock,
  notes,
  till,
  pictures,
  decides,
}: Places): Promise<Map<string, Loaded>> {
  const all = new Map<string, Loaded>();
  if (orders) {
    const pool = new Pool(orders);
    pool.on("error", () => undefined);
    const store = decides === "orders" ? postgres(pool, { decides: true }) : postgres(pool);
    all.set(
      "orders",
      tables(store, pool, () => pool.end()),
    );
  }
  if (stock) {
    const pool = createPool(stock);
    const store = decides === "stock" ? mysql(pool, { decides: true }) : mysql(pool);
    all.set(
      "stock",
      tables(store, pool, () => pool.end()),
    );
  }
  if (notes !== undefined) {
    const promising = { startParams: [...PGlite.defaultStartParams, "-c", "max_prepared_transactions=10"] };
    compilePgliteCheaply();
    const db = await PGlite.create(notes, decides === "notes" ? {} : promising);
    all.set(
      "notes",
      tables(pglite(db), db, () => db.close()),
    );
  }
  if (till !== undefined) {
    const db = openSqlite(till);
    db.exec("pragma busy_timeout = 5000");
    const store = sqlite(() => openSqlite(till), runsOver);
    all.set(
      "till",
      tables(store, runsOver(db), async () => db.close()),
    );
  }
  if (pictures !== undefined) all.set("pictures", objects(pictures));
  return all;
}

/** The same calls as those of the other databases. */
function runsOver(db: SqliteDatabase): Runs {
  return {
    async query(text) {
      const statement = db.prepare(text);
      return { rows: text.startsWith("select") ? statement.all() : [statement.run()] };
    },
  };
}

function tables(store: Stores[string], plain: Runs, close: () => Promise<unknown>): Loaded {
  return {
    store,
    prepare: async () => {
      for (const text of TABLES) await plain.query(text);
    },
    write: async (handle, worker, number) => {
      const transaction = handle as Runs;
      await transaction.query(`insert into entries values (${number}, '${textOf(number)}')`);
      await transaction.query(`update counters set value = value + 1 where worker = ${worker}`);
    },
    read: async (from) => {
      const query = `select number, text from entries where number >= ${from}`;
      const entries = await rowsOf<{ number: number; text: string }>(plain, query);
      const [sum] = await rowsOf<{ total: unknown }>(plain, "select sum(value) as total from counters");
      return { entries: entries.map(({ number, text }) => [number, text]), count: Number(sum?.total) };
    },
    close,
  };
}

/** Drivers answer with an object that has the rows, or with a list of rows and columns. */
async function rowsOf<Row>(plain: Runs, text: string): Promise<Row[]> {
  const answer = (await plain.query(text)) as { rows: Row[] } | [Row[], unknown];
  return Array.isArray(answer) ? answer[0] : answer.rows;
}

function objects(dir: string): Loaded {
  const store = new ObjectStore(dir);
  return {
    store,
    prepare: async () => undefined,
    write: (handle, _, number) => (handle as Objects).put(nameOf(number), textOf(number)),
    read: async (from) => ({ entries: filesIn(store.objects, from) }),
    close: async () => undefined,
  };
}

/** Entries as files of a folder. */
export function filesIn(dir: string, from: number): Contents["entries"] {
  const names = readdirSync(dir).filter((name) => name >= nameOf(from));
  return names.map((name) => [numberOf(name), readFileSync(join(dir, name), "utf8")]);
}

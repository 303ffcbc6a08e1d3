/** Each client library over a pool that the application uses too, in the oldest and in the latest version. */

import { createRequire } from "node:module";
import { mysql, postgres, type Stores } from "../../../runtime/client.js";
import { ROOT } from "../../documents/pages.js";
import type { Address } from "../client.js";

export type Untyped = ReturnType<typeof JSON.parse>;
type Query = (text: string) => Promise<unknown>;

/** `limit.ms` is the client's timeout for a statement. A test shortens it only while it waits for a timeout. */
export type Setup = { load: NodeJS.Require; isOldest: boolean; address: Address; max: number; limit: { ms: number } };

export type SharedPool = {
  db: Untyped;
  adapter: Stores[string];
  /** Runs a statement on what `t.join` returns. */
  run(tx: Untyped, text: string): Promise<unknown>;
  /** Lends a connection to `work`, and releases it in whatever state it has afterwards. */
  borrow(work: (query: Query) => Promise<unknown>): Promise<unknown>;
  close(): unknown;
};

/** What becomes of a transaction that the application has left open. With "ended", the driver ends it before Ayes sees it. */
export type Fate = "kept" | "rolled back" | "ended";
type Row = { server: "PostgreSQL" | "MariaDB"; fate: Fate; open(setup: Setup): SharedPool | Promise<SharedPool> };

export const NO_LIMIT_MS = 600_000;
const ignore = () => undefined;
const query: SharedPool["run"] = (tx, text) => tx.query(text);

function borrowing(take: () => Promise<Untyped>, release = (taken: Untyped) => taken.release(), run = query) {
  return async (work: (query: Query) => Promise<unknown>) => {
    const taken = await take();
    return work((text) => run(taken, text)).finally(() => release(taken));
  };
}

/** `pg` passes the option to `setTimeout` for each statement, which converts it to a number. No idle client is closed. */
function pgOptions({ address, limit }: Setup): object {
  return { ...address, idleTimeoutMillis: NO_LIMIT_MS, query_timeout: { valueOf: () => limit.ms } };
}

function overPg(setup: Setup, wrap: (pool: Untyped) => Untyped, run = query, namesPool = false): SharedPool {
  const pool = new (setup.load("pg").Pool)({ ...pgOptions(setup), max: setup.max });
  pool.on("error", ignore).on("connect", (client: Untyped) => client.on("error", ignore));
  const db = wrap(pool);
  const adapter = postgres(db, namesPool ? { pool } : {}) as Untyped;
  return { db, adapter, run, borrow: borrowing(() => pool.connect()), close: () => pool.end() };
}

function overPostgresJs({ load, address, max, limit }: Setup, wrap: (sql: Untyped) => Untyped, run: SharedPool["run"]) {
  const sql = (load("postgres").default ?? load("postgres"))({ ...address, max, onnotice: ignore });
  if ("query_timeout" in sql.options)
    Object.defineProperty(sql.options, "query_timeout", { get: () => limit.ms / 1000 });
  const db = wrap(sql);
  const borrow = borrowing(() => sql.reserve(), undefined, unsafe);
  return { db, adapter: postgres(db) as Untyped, run, borrow, close: () => sql.end({ timeout: 0 }) };
}

const unsafe: SharedPool["run"] = async (tx, text) => await tx.unsafe(text);
const raw: SharedPool["run"] = async (tx, text) => await tx.$executeRawUnsafe(text);
const execute: SharedPool["run"] = async (tx, text) => await tx.execute(text);

function kysely(setup: Setup, namesPool: boolean): SharedPool {
  const { Kysely, PostgresDialect, sql } = setup.load("kysely");
  const wrap = (pool: object) => new Kysely({ dialect: new PostgresDialect({ pool }) });
  return overPg(setup, wrap, (tx, text) => sql.raw(text).execute(tx), namesPool);
}

function knex(setup: Setup): SharedPool {
  const options = {
    client: "pg",
    connection: pgOptions(setup),
    pool: { min: 0, max: setup.max, idleTimeoutMillis: NO_LIMIT_MS },
  };
  const db = setup.load("knex")({ ...options, log: { warn: ignore } });
  const borrow = borrowing(
    () => db.client.acquireConnection(),
    (client) => db.client.releaseConnection(client),
  );
  const run: SharedPool["run"] = async (tx, text) => await tx.raw(text);
  return { db, adapter: postgres(db) as Untyped, run, borrow, close: () => db.destroy() };
}

async function typeorm(setup: Setup, isSubclass = false): Promise<SharedPool> {
  const { DataSource } = setup.load("typeorm");
  class Subclass extends DataSource {
    transaction(...given: unknown[]) {
      return super.transaction(...given);
    }
  }
  const extra = { ...pgOptions(setup), max: setup.max };
  // TypeORM needs a newer `pg` than Ayes does.
  const options = { type: "postgres", driver: { Pool: (await import("pg")).Pool }, extra };
  const db = await new (isSubclass ? (Subclass as Untyped) : DataSource)(options).initialize();
  const borrow = borrowing(() => db.driver.master.connect());
  return { db, adapter: postgres(db) as Untyped, run: query, borrow, close: () => db.destroy() };
}

/** With `isHidden`, Ayes does not see the pool, as if Prisma had created it. Prisma 5 always hides it. */
function prisma(setup: Setup, isHidden: boolean): SharedPool {
  const { load, isOldest } = setup;
  const { PrismaClient } = load(isOldest ? "./node_modules/.prisma/client/wasm.js" : "@prisma/client");
  const wrap = (pool: object) => {
    const factory = new (load("@prisma/adapter-pg").PrismaPg)(pool);
    const hiding = { provider: "postgres", adapterName: "other", connect: () => factory.connect() };
    return new PrismaClient({ adapter: isHidden && !isOldest ? hiding : factory });
  };
  return overPg(setup, wrap, raw, isOldest && !isHidden);
}

function ofMysql(pool: Untyped, { limit }: Setup, given = pool): SharedPool {
  const run: SharedPool["run"] = (tx, sql) => (given === pool ? tx : tx.promise()).query({ sql, timeout: limit.ms });
  const borrow = borrowing(() => pool.getConnection());
  return { db: given, adapter: mysql(given) as Untyped, run, borrow, close: () => pool.end() };
}

function mariadb(setup: Setup, noControlAfterUse: boolean): SharedPool {
  const patience = { connectTimeout: 60_000, acquireTimeout: 60_000 };
  const options = { ...setup.address, ...patience, connectionLimit: setup.max, resetAfterUse: false };
  return ofMysql(setup.load("mariadb").createPool({ ...options, noControlAfterUse }), setup);
}

function rowsOf(isOldest: boolean): Record<string, Row> {
  const on = (fate: Fate, open: Row["open"], server: Row["server"] = "PostgreSQL"): Row => ({ server, fate, open });
  const drizzle = (setup: Setup, driver: string) => (client: object) =>
    setup.load(`drizzle-orm/${driver}`).drizzle(client);
  const ofDrizzle =
    ({ load }: Setup): SharedPool["run"] =>
    (tx, text) =>
      execute(tx, load("drizzle-orm").sql.raw(text));
  const mysql2 = ({ load, address, max }: Setup) => load("mysql2").createPool({ ...address, connectionLimit: max });
  const inPostgresJs = isOldest ? "rolled back" : "ended";
  return {
    pg: on("kept", (setup) => overPg(setup, (pool) => pool)),
    "postgres.js": on(inPostgresJs, (setup) => overPostgresJs(setup, (sql) => sql, unsafe)),
    "Drizzle over pg": on("kept", (setup) => overPg(setup, drizzle(setup, "node-postgres"), ofDrizzle(setup))),
    "Drizzle over postgres.js": on(inPostgresJs, (setup) =>
      overPostgresJs(setup, drizzle(setup, "postgres-js"), ofDrizzle(setup)),
    ),
    ...(!isOldest && {
      "Drizzle 1": on("kept", (setup) =>
        overPg(setup, (client) => setup.load("drizzle-orm-1/node-postgres").drizzle({ client }), execute),
      ),
    }),
    Kysely: on("kept", (setup) => kysely(setup, false)),
    "Kysely with its pool": on("kept", (setup) => kysely(setup, true)),
    Knex: on("kept", knex),
    TypeORM: on("kept", (setup) => typeorm(setup)),
    "a subclass of TypeORM": on("rolled back", (setup) => typeorm(setup, true)),
    Prisma: on("rolled back", (setup) => prisma(setup, false)),
    "Prisma with a hidden pool": on("rolled back", (setup) => prisma(setup, true)),
    mysql2: on("kept", (setup) => ofMysql(mysql2(setup).promise(), setup), "MariaDB"),
    "mysql2 with callbacks": on(
      "kept",
      (setup) => {
        const pool = mysql2(setup);
        return ofMysql(pool.promise(), setup, pool);
      },
      "MariaDB",
    ),
    mariadb: on("ended", (setup) => mariadb(setup, false), "MariaDB"),
    "mariadb without control": on("kept", (setup) => mariadb(setup, true), "MariaDB"),
  };
}

export const ROWS = Object.entries({ oldest: "test/oldest", latest: "test/examples/projects" }).flatMap(
  ([version, folder]) => {
    const [load, isOldest] = [createRequire(`${ROOT}/${folder}/package.json`), version === "oldest"];
    return Object.entries(rowsOf(isOldest)).map(([library, row]) => ({
      ...row,
      library,
      name: `${library}, ${version}`,
      open: async (address: Address, max: number, limit = { ms: NO_LIMIT_MS }) =>
        row.open({ load, isOldest, address, max, limit }),
    }));
  },
);

export const latest = (library: string) => ROWS.findLast((row) => row.library === library) as (typeof ROWS)[number];

/** Every library that the manual names, behind one interface: its adapter, and a transaction that the library itself begins. */

import { PGlite } from "@electric-sql/pglite";
import { PrismaMariaDb } from "@prisma/adapter-mariadb";
import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { mysql, pglite, postgres, type Stores, sqlite } from "ayes";
import Sqlite from "better-sqlite3";
import { sql as drizzleSql } from "drizzle-orm";
import { drizzle as drizzleOverMysql } from "drizzle-orm/mysql2";
import { drizzle } from "drizzle-orm/node-postgres";
import { drizzle as drizzleOverPglite } from "drizzle-orm/pglite";
import { drizzle as drizzleOverPostgresJs } from "drizzle-orm/postgres-js";
import knex from "knex";
import { CamelCasePlugin, Kysely, sql as kyselySql, MysqlDialect, PostgresDialect, SqliteDialect } from "kysely";
import { createPool as mariadbPool } from "mariadb";
import { createPool as callbackPool } from "mysql2";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import connectTo from "postgres";
import { type Options, Sequelize, type Transaction } from "sequelize";
import { PrismaClient as PrismaOnMariadb } from "shop-prisma-client";
import { DataSource } from "typeorm";
import { onTestFinished } from "vitest";

export type Tx = { handle: object; run(text: string): PromiseLike<unknown> };
export type Library = {
  adapter: Stores[string];
  /** The pool or the root object, which is not a transaction. */
  root: object;
  /** Commits if `work` resolves, and rolls back if it rejects. */
  transaction(work: (tx: Tx) => Promise<unknown>): Promise<unknown>;
};

type PostgresOptions = { host: string; user: string; database: string };
type MysqlOptions = { socketPath: string; user: string; database: string };
export type Open<Options> = (options: Options, poolSize: number) => Library | Promise<Library>;
type Libraries<Options> = Record<string, Open<Options>>;
type Queries = { query(text: string): Promise<unknown> };

const ignore = () => undefined;

export function closing<Db>(db: Db, close: (db: Db) => unknown): Db {
  onTestFinished(async () => void (await close(db)));
  return db;
}

function pgPool(options: PostgresOptions, max: number): Pool {
  const pool = new Pool({ ...options, max }).on("error", ignore).on("connect", (client) => client.on("error", ignore));
  return closing(pool, () => pool.end());
}

/** `handleOf` chooses the form of the connection that the application passes. */
function byHand<Connection extends Queries & { release(): unknown }>(
  connect: () => Promise<Connection>,
  handleOf: (connection: Connection) => object = (connection) => connection,
): Library["transaction"] {
  return async (work) => {
    const connection = await connect();
    try {
      await connection.query("begin");
      await work({ handle: handleOf(connection), run: (text) => connection.query(text) });
      await connection.query("commit");
    } catch (error) {
      await connection.query("rollback");
      throw error;
    } finally {
      await connection.release();
    }
  };
}

type Drizzle = {
  transaction(work: (tx: Drizzle) => Promise<unknown>): Promise<unknown>;
  execute(query: object): unknown;
};

function ofDrizzle(adapter: Stores[string], root: object): Library {
  const txOf = (handle: Drizzle): Tx => ({ handle, run: async (text) => handle.execute(drizzleSql.raw(text)) });
  return { adapter, root, transaction: (work) => (root as Drizzle).transaction((tx) => work(txOf(tx))) };
}

function kyselyTx(handle: Kysely<object>): Tx {
  return { handle, run: (text) => kyselySql.raw(text).execute(handle) };
}

function ofKysely(adapter: Stores[string], root: Kysely<object>): Library {
  return { adapter, root, transaction: (work) => root.transaction().execute((trx) => work(kyselyTx(trx))) };
}

function ofPrisma(root: PrismaClient, adapter: Stores[string] = postgres(root)): Library {
  closing(root, () => root.$disconnect());
  const limits = { timeout: 60_000, maxWait: 60_000 };
  return {
    adapter,
    root,
    transaction: (work) =>
      root.$transaction((handle) => work({ handle, run: (text) => handle.$executeRawUnsafe(text) }), limits),
  };
}

async function dataSource({ user: username, ...options }: PostgresOptions, poolSize: number): Promise<DataSource> {
  const source = await new DataSource({ type: "postgres", username, poolSize, ...options }).initialize();
  return closing(source, () => source.destroy());
}

function inQueryRunner(root: DataSource): Library["transaction"] {
  return async (work) => {
    const handle = root.createQueryRunner();
    await handle.startTransaction();
    await work({ handle, run: (text) => handle.query(text) })
      .then(
        () => handle.commitTransaction(),
        (error) => handle.rollbackTransaction().then(() => Promise.reject(error)),
      )
      .finally(() => handle.release());
  };
}

function postgresJs(options: PostgresOptions, max: number) {
  return closing(connectTo({ ...options, max, onnotice: ignore }), (sql) => sql.end());
}

export const ON_POSTGRES: Libraries<PostgresOptions> = {
  pg(options, size) {
    const root = pgPool(options, size);
    return { adapter: postgres(root), root, transaction: byHand(() => root.connect()) };
  },
  "postgres.js"(options, size) {
    const root = postgresJs(options, size);
    return {
      adapter: postgres(root),
      root,
      transaction: (work) => root.begin((handle) => work({ handle, run: (text) => handle.unsafe(text) })),
    };
  },
  Drizzle(options, size) {
    const root = drizzle(pgPool(options, size));
    return ofDrizzle(postgres(root), root);
  },
  "Drizzle over postgres.js"(options, size) {
    const root = drizzleOverPostgresJs(postgresJs(options, size));
    return ofDrizzle(postgres(root), root);
  },
  Kysely(options, size) {
    const dialect = new PostgresDialect({ pool: pgPool(options, size) });
    const root = new Kysely<object>({ dialect, plugins: [new CamelCasePlugin()] });
    return ofKysely(postgres(root), root);
  },
  "a controlled transaction of Kysely, with the pool in join"(options, size) {
    const pool = pgPool(options, size);
    const root = new Kysely<object>({ dialect: new PostgresDialect({ pool }) });
    const transaction: Library["transaction"] = async (work) => {
      const trx = await root.startTransaction().execute();
      await work(kyselyTx(trx)).catch(async (error) => {
        await trx.rollback().execute();
        throw error;
      });
      await trx.commit().execute();
    };
    return { adapter: postgres(pool), root, transaction };
  },
  Knex(connection, max) {
    const settings = { client: "pg", connection, pool: { min: 0, max }, log: { warn: ignore } };
    const root = closing(knex(settings), (db) => db.destroy());
    return {
      adapter: postgres(root),
      root,
      transaction: (work) => root.transaction((handle) => work({ handle, run: (text) => handle.raw(text) })),
    };
  },
  async TypeORM(options, size) {
    const source = await dataSource(options, size);
    return {
      adapter: postgres(source),
      root: source.manager,
      transaction: (work) => source.transaction((handle) => work({ handle, run: (text) => handle.query(text) })),
    };
  },
  async "a QueryRunner of TypeORM"(options, size) {
    const root = await dataSource(options, size);
    return { adapter: postgres(root), root, transaction: inQueryRunner(root) };
  },
  Prisma: (options, max) => ofPrisma(new PrismaClient({ adapter: new PrismaPg({ ...options, max }) })),
  "an extended Prisma client over a pool"(options, size) {
    const client = new PrismaClient({ adapter: new PrismaPg(pgPool(options, size)) });
    return ofPrisma(client.$extends({ client: { $shop: () => "tea" } }) as object as PrismaClient);
  },
};

export const ON_MYSQL: Libraries<MysqlOptions> = {
  mysql2(options, connectionLimit) {
    const root = closing(createPool({ ...options, connectionLimit, namedPlaceholders: true }), (pool) => pool.end());
    return { adapter: mysql(root), root, transaction: byHand(() => root.getConnection()) };
  },
  "mysql2 with callbacks"(options, connectionLimit) {
    const root = closing(callbackPool({ ...options, connectionLimit }), (pool) => pool.promise().end());
    const transaction = byHand(
      () => root.promise().getConnection(),
      ({ connection }) => connection,
    );
    return { adapter: mysql(root), root, transaction };
  },
  mariadb(options, connectionLimit) {
    const root = closing(mariadbPool({ ...options, connectionLimit }), (pool) => pool.end());
    return { adapter: mysql(root), root, transaction: byHand(() => root.getConnection()) };
  },
  Drizzle(options, connectionLimit) {
    const pool = closing(createPool({ ...options, connectionLimit }), (pool) => pool.end());
    return ofDrizzle(mysql(pool), drizzleOverMysql(pool));
  },
  Kysely(options, connectionLimit) {
    const pool = closing(callbackPool({ ...options, connectionLimit }), (pool) => pool.promise().end());
    return ofKysely(mysql(pool), new Kysely<object>({ dialect: new MysqlDialect({ pool }) }));
  },
};

function ofSequelize(adapter: Stores[string], options: Options): Library {
  const root = closing(new Sequelize({ ...options, logging: false }), (db) => db.close());
  const txOf = (transaction: Transaction): Tx => ({
    handle: transaction,
    run: (text) => root.query(text, { transaction }),
  });
  return { adapter, root, transaction: (work) => root.transaction((transaction) => work(txOf(transaction))) };
}

function plainMysql(options: MysqlOptions, connectionLimit: number): Stores[string] {
  return mysql(closing(createPool({ ...options, connectionLimit }), (pool) => pool.end()));
}

/** Ayes takes only the transactions of these libraries, so their adapter has a plain pool. */
export const sequelizeOnPostgres: Open<PostgresOptions> = ({ user, ...options }, max) =>
  ofSequelize(postgres(pgPool({ ...options, user }, max)), {
    ...options,
    dialect: "postgres",
    username: user,
    pool: { max },
  });

export const BESIDE_MYSQL: Libraries<MysqlOptions> = {
  Sequelize(options, max) {
    const { user: username, database, socketPath } = options;
    const settings = { username, database, dialectOptions: { socketPath }, pool: { max } };
    return ofSequelize(plainMysql(options, max), { ...settings, dialect: "mysql" });
  },
  Knex(connection, max) {
    const root = closing(knex({ client: "mysql2", connection, pool: { min: 0, max } }), (db) => db.destroy());
    return {
      adapter: plainMysql(connection, max),
      root,
      transaction: (work) => root.transaction((handle) => work({ handle, run: (text) => handle.raw(text) })),
    };
  },
  async "a QueryRunner of TypeORM"(options, poolSize) {
    const { user: username, ...address } = options;
    const root = await new DataSource({ type: "mysql", username, poolSize, ...address }).initialize();
    closing(root, () => root.destroy());
    return { adapter: plainMysql(options, poolSize), root, transaction: inQueryRunner(root) };
  },
  Prisma(options, connectionLimit) {
    const adapter = new PrismaMariaDb({ ...options, connectionLimit, connectTimeout: 60_000, acquireTimeout: 60_000 });
    return ofPrisma(new PrismaOnMariadb({ adapter }) as object as PrismaClient, plainMysql(options, connectionLimit));
  },
};

/** These take the path of an SQLite file, which PGlite does not use. Synchronous transactions have tests of their own. */
export const EMBEDDED: Libraries<string> = {
  PGlite() {
    const root = closing(new PGlite(), (db) => db.close());
    return {
      adapter: pglite(root),
      root,
      transaction: (work) => root.transaction((handle) => work({ handle, run: (text) => handle.exec(text) })),
    };
  },
  "Drizzle over PGlite"() {
    const client = closing(new PGlite(), (db) => db.close());
    return ofDrizzle(pglite(client), drizzleOverPglite(client));
  },
  "Kysely over better-sqlite3"(file) {
    const root = new Kysely<object>({ dialect: new SqliteDialect({ database: new Sqlite(file) }) });
    return ofKysely(
      sqlite(file),
      closing(root, (db) => db.destroy()),
    );
  },
};

/** Each library that takes part in transactions, as programs use it: how it writes a row, sends a text, and ends a transaction. */

import { PGlite } from "@electric-sql/pglite";
import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { type CustomParticipant, type Decider, mysql, pglite, postgres } from "ayes";
import { sql } from "drizzle-orm";
import { mysqlTable, varchar } from "drizzle-orm/mysql-core";
import { drizzle as drizzleOverMysql2 } from "drizzle-orm/mysql2";
import { drizzle } from "drizzle-orm/node-postgres";
import { pgTable, text } from "drizzle-orm/pg-core";
import { drizzle as drizzleOverPostgresJs } from "drizzle-orm/postgres-js";
import knex from "knex";
import { Kysely, sql as kyselySql, MysqlDialect, type MysqlPool, PostgresDialect } from "kysely";
import { createPool as createMariadbPool } from "mariadb";
import { createPool as createCallbackPool, type PoolConnection } from "mysql2";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import connectTo from "postgres";
import { DataSource, EntitySchema } from "typeorm";

export type Places = {
  postgres: { host: string; port?: number; user: string; database: string };
  mariadb: { socketPath: string; user: string; database: string };
};

type Store<Tx> = CustomParticipant<Tx> | Decider<Tx>;
type Opened<Tx> = {
  store: Store<Tx>;
  close(): unknown;
  /** The only way to look from outside, where the program has the database for itself. */
  ask?(text: string): Promise<unknown[]>;
  /** Statements of others, over all connections of the pool: some libraries put new ones in the place of those that are lost. */
  others?(): Promise<unknown>;
};

export type Library<Tx> = {
  at: keyof Places | "pglite";
  open(places: Places, decides: boolean): Promise<Opened<Tx>> | Opened<Tx>;
  write(tx: Tx, id: string): PromiseLike<unknown>;
  run(tx: Tx, text: string): PromiseLike<unknown>;
  /** Its own methods that end a transaction. */
  ends?(tx: Tx): readonly (() => unknown)[];
};

type Row = { id: string; item: string };
type Tables = { orders: Row };

const item = "tea";
/** postgres.js 3 would wait for ever after a lost connection. */
const SOON = { timeout: 1 };
const orders = pgTable("orders", { id: text("id").primaryKey(), item: text("item").notNull() });
const mysqlOrders = mysqlTable("orders", { id: varchar("id", { length: 99 }), item: varchar("item", { length: 9 }) });
const Order = new EntitySchema<Row>({
  name: "orders",
  columns: { id: { type: "text", primary: true }, item: { type: "text" } },
});
const PREPARED = { startParams: [...PGlite.defaultStartParams, "-c", "max_prepared_transactions=10"] };

/** Kysely hides its pool. Without the option `pool`, the application must listen for the errors of lost connections. */
function calmPool(options: Places["postgres"]): Pool {
  const pool = new Pool(options);
  pool.on("error", () => undefined);
  pool.on("connect", (client) => client.on("error", () => undefined));
  return pool;
}

function poolOf(connection: PoolConnection): MysqlPool {
  return { getConnection: (take) => take(undefined, connection), end: (done) => done(undefined) };
}

/** Keeps the types of one library within its entry. */
function library<Tx>(one: Library<Tx>): Library<never> {
  return one as unknown as Library<never>;
}

export const LIBRARIES: Readonly<Record<string, Library<never>>> = {
  pg: library({
    at: "postgres",
    open: (places, decides) => {
      const pool = new Pool(places.postgres);
      return { store: decides ? postgres(pool, { decides }) : postgres(pool), close: () => pool.end() };
    },
    write: (client, id) => client.query("insert into orders values ($1, $2)", [id, item]),
    run: (client, text) => client.query(text),
  }),
  TypeORM: library({
    at: "postgres",
    open: async (places, decides) => {
      const { user: username, ...address } = places.postgres;
      const db = await new DataSource({ type: "postgres", ...address, username, entities: [Order] }).initialize();
      return { store: decides ? postgres(db, { decides }) : postgres(db), close: () => db.destroy() };
    },
    write: (manager, id) => manager.getRepository(Order).insert({ id, item }),
    run: (manager, text) => manager.query(text),
    ends: ({ queryRunner }) => [() => queryRunner?.commitTransaction(), () => queryRunner?.rollbackTransaction()],
  }),
  Knex: library({
    at: "postgres",
    open: (places, decides) => {
      const db = knex({ client: "pg", connection: places.postgres });
      return { store: decides ? postgres(db, { decides }) : postgres(db), close: () => db.destroy() };
    },
    write: (trx, id) => trx<Row>("orders").insert({ id, item }),
    run: (trx, text) => trx.raw(text),
    ends: (trx) => [() => trx.commit(), () => trx.rollback()],
  }),
  Kysely: library({
    at: "postgres",
    open: (places, decides) => {
      const db = new Kysely<Tables>({ dialect: new PostgresDialect({ pool: calmPool(places.postgres) }) });
      return { store: decides ? postgres(db, { decides }) : postgres(db), close: () => db.destroy() };
    },
    write: (trx, id) => trx.insertInto("orders").values({ id, item }).execute(),
    run: (trx, text) => kyselySql.raw(text).execute(trx),
  }),
  Prisma: library({
    at: "postgres",
    open: (places, decides) => {
      const db = new PrismaClient({ adapter: new PrismaPg(places.postgres) });
      return { store: decides ? postgres(db, { decides }) : postgres(db), close: () => db.$disconnect() };
    },
    write: (tx, id) => tx.orders.create({ data: { id, item } }),
    run: (tx, text) => tx.$executeRawUnsafe(text),
  }),
  Drizzle: library({
    at: "postgres",
    open: (places, decides) => {
      const db = drizzle(new Pool(places.postgres));
      return { store: decides ? postgres(db, { decides }) : postgres(db), close: () => db.$client.end() };
    },
    write: (tx, id) => tx.insert(orders).values({ id, item }),
    run: (tx, text) => tx.execute(sql.raw(text)),
  }),
  "Drizzle over postgres.js": library({
    at: "postgres",
    open: (places, decides) => {
      const db = drizzleOverPostgresJs(connectTo(places.postgres));
      return { store: decides ? postgres(db, { decides }) : postgres(db), close: () => db.$client.end(SOON) };
    },
    write: (tx, id) => tx.insert(orders).values({ id, item }),
    run: (tx, text) => tx.execute(sql.raw(text)),
  }),
  "postgres.js": library({
    at: "postgres",
    open: (places, decides) => {
      const db = connectTo(places.postgres);
      const others = () => Promise.all(Array.from({ length: 10 }, () => db`select pg_sleep(0.01)`));
      return { store: decides ? postgres(db, { decides }) : postgres(db), close: () => db.end(SOON), others };
    },
    write: (tx, id) => tx`insert into orders ${tx({ id, item })}`,
    run: (tx, text) => tx.unsafe(text),
    ends: (tx) => [() => tx.prepare("mine")],
  }),
  PGlite: library({
    at: "pglite",
    open: async (_places, decides) => {
      const db = await PGlite.create(PREPARED);
      await db.exec("create table orders (id text primary key, item text not null)");
      const ask = async (text: string) => (await db.query(text)).rows;
      return { store: decides ? pglite(db, { decides }) : pglite(db), close: () => db.close(), ask };
    },
    write: (tx, id) => tx.query("insert into orders values ($1, $2)", [id, item]),
    run: (tx, text) => tx.exec(text),
    ends: (tx) => [() => tx.rollback(), () => tx.sql`commit`],
  }),
  mysql2: library({
    at: "mariadb",
    open: (places, decides) => {
      const pool = createPool(places.mariadb);
      return { store: decides ? mysql(pool, { decides }) : mysql(pool), close: () => pool.end() };
    },
    write: (connection, id) => connection.query("insert into orders values (?, ?)", [id, item]),
    run: (connection, text) => connection.query(text),
    ends: (connection) => [() => connection.commit(), () => connection.rollback()],
  }),
  "prepared statements of mysql2": library({
    at: "mariadb",
    open: (places, decides) => {
      const pool = createPool(places.mariadb);
      return { store: decides ? mysql(pool, { decides }) : mysql(pool), close: () => pool.end() };
    },
    write: async (connection, id) => {
      const statement = await connection.prepare("insert into orders values (?, ?)");
      return statement.execute([id, item]);
    },
    run: (connection, text) => connection.execute(text),
  }),
  mariadb: library({
    at: "mariadb",
    open: (places, decides) => {
      const pool = createMariadbPool(places.mariadb);
      return { store: decides ? mysql(pool, { decides }) : mysql(pool), close: () => pool.end() };
    },
    write: (connection, id) => connection.query("insert into orders values (?, ?)", [id, item]),
    run: (connection, text) => connection.query(text),
    ends: (connection) => [() => connection.commit(), () => connection.rollback()],
  }),
  "Drizzle over mysql2": library({
    at: "mariadb",
    open: (places, decides) => {
      const pool = createPool(places.mariadb);
      return { store: decides ? mysql(pool, { decides }) : mysql(pool), close: () => pool.end() };
    },
    write: (connection, id) => drizzleOverMysql2(connection).insert(mysqlOrders).values({ id, item }),
    run: (connection, text) => drizzleOverMysql2(connection).execute(sql.raw(text)),
  }),
  "Kysely over mysql2": library({
    at: "mariadb",
    open: (places, decides) => {
      const pool = createCallbackPool(places.mariadb);
      return { store: decides ? mysql(pool, { decides }) : mysql(pool), close: () => pool.promise().end() };
    },
    write: (connection, id) => kyselyOver(connection).insertInto("orders").values({ id, item }).execute(),
    run: (connection, text) => kyselySql.raw(text).execute(kyselyOver(connection)),
  }),
  "Kysely with the option pool": library({
    at: "postgres",
    open: (places, decides) => {
      const pool = new Pool(places.postgres);
      const db = new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) });
      return { store: decides ? postgres(db, { decides, pool }) : postgres(db, { pool }), close: () => db.destroy() };
    },
    write: (trx, id) => trx.insertInto("orders").values({ id, item }).execute(),
    run: (trx, text) => kyselySql.raw(text).execute(trx),
  }),
};

function kyselyOver(connection: PoolConnection): Kysely<Tables> {
  return new Kysely<Tables>({ dialect: new MysqlDialect({ pool: poolOf(connection) }) });
}

/** Transactions, workers and watches of each library behind PgBouncer, in transaction mode and in session mode. */

import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { type CustomParticipant, join, postgres } from "ayes";
import { sql as drizzleSql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import knex from "knex";
import { Kysely, PostgresDialect, sql } from "kysely";
import { Pool } from "pg";
import connectTo from "postgres";
import { DataSource } from "typeorm";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { sample } from "../../../sample.js";
import { NO_PGBOUNCER, PgBouncerServer } from "../../../servers/pgbouncer-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { ORDERS, POLLING, TIMEOUT_MS } from "../harness.js";

type Options = PgBouncerServer["options"];
type Library = { db: CustomParticipant<unknown>; insert(tx: unknown, id: string): PromiseLike<unknown> };

const COUNT = 30;
const INSERT = "insert into orders values ($1, 'tea')";

function library<Tx>(db: CustomParticipant<Tx>, insert: (tx: Tx, id: string) => PromiseLike<unknown>): Library {
  return { db, insert } as Library;
}

function closing<Db>(db: Db, close: (db: Db) => Promise<unknown>): Db {
  onTestFinished(async () => void (await close(db)));
  return db;
}

const poolOf = (options: Omit<Options, "port">) => closing(new Pool(options), (pool) => pool.end());

const LIBRARIES: Record<string, (options: Options) => Library | Promise<Library>> = {
  pg: (options) => library(postgres(poolOf(options)), (tx, id) => tx.query(INSERT, [id])),
  "postgres.js": (options) =>
    library(
      postgres(closing(connectTo({ ...options, prepare: false }), (db) => db.end())),
      (tx, id) => tx`insert into orders values (${id}, 'tea')`,
    ),
  Prisma: (options) =>
    library(
      postgres(closing(new PrismaClient({ adapter: new PrismaPg(options) }), (db) => db.$disconnect())),
      (tx, id) => tx.orders.create({ data: { id, item: "tea" } }),
    ),
  Drizzle: (options) =>
    library(postgres(drizzle(poolOf(options))), (tx, id) =>
      tx.execute(drizzleSql`insert into orders values (${id}, 'tea')`),
    ),
  Kysely: (options) =>
    library(postgres(new Kysely({ dialect: new PostgresDialect({ pool: poolOf(options) }) })), (tx, id) =>
      sql`insert into orders values (${id}, 'tea')`.execute(tx),
    ),
  Knex: (connection) =>
    library(postgres(closing(knex({ client: "pg", connection }), (db) => db.destroy())), (tx, id) =>
      tx("orders").insert({ id, item: "tea" }),
    ),
  TypeORM: async ({ user: username, ...options }) => {
    const source = await new DataSource({ type: "postgres", username, ...options }).initialize();
    return library(postgres(closing(source, (db) => db.destroy())), (tx, id) => tx.query(INSERT, [id]));
  },
};

describe.skipIf(NO_POSTGRES || NO_PGBOUNCER).for(["transaction", "session"] as const)(
  "PgBouncer in %s mode",
  (mode) => {
    let server: PostgresServer;
    let pooler: PgBouncerServer;
    beforeAll(async () => {
      server = await PostgresServer.start();
      pooler = await PgBouncerServer.start(server, mode);
      const direct = new Pool(server.options);
      await direct.query(ORDERS);
      await direct.end();
    }, TIMEOUT_MS);
    afterAll(async () => {
      await pooler?.stop();
      await server?.stop();
    });

    // Under every seed, each library meets one of the two modes.
    const libraries = sample(Object.entries(LIBRARIES), { first: mode === "transaction" ? 0 : 1 });
    test.for(libraries)("%s", { timeout: TIMEOUT_MS }, async ([name, open]) => {
      const { db, insert } = await open(pooler.options);
      await using sender = await join({ db });
      await using receiver = await join({ db: (await open(pooler.options)).db });
      receiver.work(name, (job) => job.transaction((t) => t.add(`${name}/bills`, 1)));
      const watch = receiver.watch({ prefix: `${name}/sold` });
      await watch.started;

      const place = (id: string) =>
        sender.transaction(
          async (t) => {
            await insert(await t.join("db"), id);
            t.add(`${name}/sold`, 1);
            t.send(name, id);
          },
          { id, deadlineMs: TIMEOUT_MS / 2 },
        );
      const numbers = Array.from({ length: COUNT }, (_, index) => index + 1);
      await Promise.all(numbers.map((number) => place(`${name}-${number}`)));
      await place(`${name}-1`);

      const watched: unknown[] = [];
      for await (const { changes } of watch) if (watched.push(changes[0]?.value) === COUNT) break;
      expect(watched, "the watch reports each commit in order").toEqual(numbers);
      await expect.poll(async () => (await receiver.get(`${name}/bills`)).value, POLLING).toBe(COUNT);
      await Promise.all([sender.close(), receiver.close()]);
      const direct = poolOf(server.options);
      expect((await direct.query("select from orders where id like $1", [`${name}-%`])).rowCount).toBe(COUNT);
      const locks = await direct.query("select from pg_locks where locktype = 'advisory'");
      expect(locks.rowCount, "no advisory lock stays on a server connection").toBe(0);
    });

    test("a pooled database can prepare only in session mode", { timeout: TIMEOUT_MS }, async () => {
      const other = await PostgresServer.start({ max_prepared_transactions: 0 });
      onTestFinished(() => other.stop());
      const stores = { pooled: postgres(poolOf(pooler.options)), other: postgres(poolOf(other.options)) };
      const both = async () => {
        await using app = await join(stores);
        await app.transaction(async (t) => {
          await (await t.join("other")).query(ORDERS);
          await (await t.join("pooled")).query(INSERT, ["both"]);
        });
      };
      if (mode === "session") await both();
      else await expect(both()).rejects.toMatchObject({ code: "invalid" });
    });
  },
);

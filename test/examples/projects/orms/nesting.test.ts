/** A transaction that an ORM begins on what `t.join` returns is a savepoint. */

import { setTimeout as sleep } from "node:timers/promises";
import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { type CustomParticipant, join, postgres } from "ayes";
import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import knex from "knex";
import { Kysely, PostgresDialect } from "kysely";
import { Pool } from "pg";
import { DataSource } from "typeorm";
import { describe, expect, onTestFinished, test } from "vitest";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { type Database, ORDERS, TIMEOUT_MS, usePostgres } from "../harness.js";

/** Runs a statement in a nested transaction, and calls `then` before that transaction ends. */
type Nest<Tx> = (db: Tx, statement: string, then: () => unknown) => Promise<unknown>;

async function expectSavepoints<Tx>(database: Database, db: CustomParticipant<Tx>, nest: Nest<Tx>): Promise<void> {
  await using app = await join({ db });
  const insert = (id: string) => `insert into orders values ('${id}', 'tea')`;
  const fail = () => {
    throw new Error("inner failure");
  };
  await app.transaction(async (t) => {
    const tx = await t.join("db");
    await nest(tx, insert("kept"), () => undefined);
    await expect(nest(tx, insert("rolled back"), fail)).rejects.toThrow("inner failure");
  });
  const aborted = app.transaction(async (t) => {
    await nest(await t.join("db"), insert("aborted"), () => undefined);
    t.abort("outer failure");
  });
  await expect(aborted).rejects.toMatchObject({ code: "declined" });
  const withPayment = (end: () => void) =>
    app.transaction(async (t) => {
      const tx = await t.join("db");
      const answer = Promise.withResolvers<string>();
      const pay = async () => t.put("receipt", await answer.promise);
      const redeem = async () => {
        t.put("coupon", "used");
        answer.resolve("paid");
        await answer.promise;
        end();
      };
      await Promise.all([pay(), nest(tx, "select 1", redeem).catch(() => undefined)]);
    });
  await expect(withPayment(fail)).rejects.toThrow("in parallel");
  await withPayment(() => undefined);
  await app.transaction(async (t) => {
    const tx = await t.join("db");
    const reading = t.get("receipt");
    const redeemLater = () =>
      sleep(5)
        .then(() => t.put("coupon", "undone"))
        .then(fail);
    await Promise.all([reading, nest(tx, insert("undone"), redeemLater).catch(() => undefined)]);
  });
  expect(await app.read(["receipt", "coupon"])).toMatchObject([{ value: "paid" }, { value: "used" }]);
  expect(await database.query("select id from orders")).toEqual([{ id: "kept" }]);
}

describe.skipIf(NO_POSTGRES)("nested transactions", { timeout: TIMEOUT_MS }, () => {
  const createDatabase = usePostgres();

  test("Prisma", async () => {
    const database = await createDatabase(ORDERS);
    const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: database.url }) });
    onTestFinished(() => prisma.$disconnect());
    await expectSavepoints(database, postgres(prisma), (db, statement, then) =>
      db.$transaction((inner) => inner.$executeRawUnsafe(statement).then(then)),
    );
  });

  test("Drizzle", async () => {
    const database = await createDatabase(ORDERS);
    const pool = new Pool({ connectionString: database.url });
    onTestFinished(() => pool.end());
    await expectSavepoints(database, postgres(drizzle(pool)), (db, statement, then) =>
      db.transaction((inner) => inner.execute(sql.raw(statement)).then(then)),
    );
  });

  test("Knex", async () => {
    const database = await createDatabase(ORDERS);
    const client = knex({ client: "pg", connection: database.url });
    onTestFinished(() => client.destroy());
    await expectSavepoints(database, postgres(client), (db, statement, then) =>
      db.transaction((inner) => inner.raw(statement).then(then)),
    );
  });

  test("TypeORM", async () => {
    const database = await createDatabase(ORDERS);
    const source = await new DataSource({ type: "postgres", url: database.url }).initialize();
    onTestFinished(() => source.destroy());
    await expectSavepoints(database, postgres(source), (db, statement, then) =>
      db.transaction((inner) => inner.query(statement).then(then)),
    );
  });

  test("a savepoint without a callback owns everything until its end", async () => {
    const database = await createDatabase(ORDERS);
    const client = knex({ client: "pg", connection: database.url });
    onTestFinished(() => client.destroy());
    await using app = await join({ db: postgres(client) });
    await app.transaction(async (t) => {
      const db = await t.join("db");
      const nested = await db.transaction();
      await nested("orders").insert({ id: "a", item: "tea" });
      t.put("a", 1);
      await nested.rollback();
      const logged = (text: string) => db.raw(text).then(() => sleep(1));
      await logged("savepoint mine");
      await logged("insert into orders values ('b', 'tea')");
      t.put("b", 1);
      await logged("rollback to savepoint mine");
      t.put("c", 1);
    });
    expect([await app.keys(""), await database.query("select id from orders")]).toEqual([["c"], []]);
  });

  test("a rollback drops no row of parallel code", async () => {
    const client = knex({ client: "pg", connection: (await createDatabase(ORDERS)).url });
    onTestFinished(() => client.destroy());
    await using app = await join({ db: postgres(client) });
    const insert = "insert into orders values ('a', 'tea')";
    for (const text of [insert, `with one as (select 1) ${insert}`]) {
      const ending = app.transaction(async (t) => {
        const db = await t.join("db");
        const begun = Promise.withResolvers<void>();
        const parallel = begun.promise.then(() => db.raw(text));
        const nested = db.transaction(async () => {
          begun.resolve();
          await parallel;
          throw new Error("inner failure");
        });
        await expect(nested).rejects.toThrow("inner failure");
      });
      await expect(ending).rejects.toThrow("in parallel");
    }
    const lazy = app.transaction(async (t) => {
      const db = await t.join("db");
      const failing = () => db.transaction(() => Promise.reject(new Error("inner failure"))).catch(() => undefined);
      await Promise.all([db.raw(insert), failing()]);
    });
    await expect(lazy).rejects.toThrow("in parallel");
  });

  test("a rollback drops no model that parallel code of Prisma has created", async () => {
    const prisma = new PrismaClient({
      adapter: new PrismaPg({ connectionString: (await createDatabase(ORDERS)).url }),
    });
    onTestFinished(() => prisma.$disconnect());
    await using app = await join({ db: postgres(prisma) });
    const ending = app.transaction(async (t) => {
      const db = await t.join("db");
      const begun = Promise.withResolvers<void>();
      const parallel = begun.promise.then(() => db.orders.create({ data: { id: "a", item: "tea" } }));
      const nested = db.$transaction(async () => {
        begun.resolve();
        await parallel;
        throw new Error("inner failure");
      });
      await expect(nested).rejects.toThrow("inner failure");
    });
    await expect(ending).rejects.toThrow("in parallel");
  });

  test("Kysely has none", async () => {
    const pool = new Pool({ connectionString: (await createDatabase()).url });
    onTestFinished(() => pool.end());
    const db = postgres(new Kysely({ dialect: new PostgresDialect({ pool }) }));
    await using app = await join({ db });
    await expect(app.transaction(async (t) => (await t.join("db")).transaction())).rejects.toThrow(/not supported/);
  });
});

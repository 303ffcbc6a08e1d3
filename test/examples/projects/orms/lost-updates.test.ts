/** With default options, concurrent functions that read a row and write it back lose no update, through every library. */

import { join } from "ayes";
import { eq, sql } from "drizzle-orm";
import { pgTable, text } from "drizzle-orm/pg-core";
import { createConnection } from "mysql2/promise";
import { Client } from "pg";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { closing, type Library, ON_MYSQL, ON_POSTGRES } from "../libraries.js";

// biome-ignore lint/suspicious/noExplicitAny: each library has a handle of its own
type Append = (db: any) => Promise<unknown>;
type Judge = { query(text: string): Promise<unknown> };

const CALLERS = 12;
const TABLE = "create table orders (id varchar(9) primary key, item text)";
const READ = "select item from orders where id = 'a'";
const written = (item: string) => `update orders set item = '${item}x' where id = 'a'`;
const orders = pgTable("orders", { id: text().primaryKey(), item: text() });

const withDrizzle: Append = async (db) => {
  const [{ item }] = await db.select().from(orders).where(eq(orders.id, "a"));
  await db.update(orders).set({ item: sql`${`${item}x`}` });
};
const POSTGRES_WAYS: [name: string, library: string, append: Append][] = [
  ["pg", "pg", async (db) => db.query({ text: written((await db.query({ name: "read", text: READ })).rows[0].item) })],
  [
    "postgres.js",
    "postgres.js",
    async (db) => db`update orders set item = ${`${(await db`select item from orders`)[0].item}x`}`,
  ],
  ["Drizzle", "Drizzle", withDrizzle],
  ["Drizzle over postgres.js", "Drizzle over postgres.js", withDrizzle],
  [
    "Kysely",
    "Kysely",
    async (db) => {
      const { item } = await db.selectFrom("orders").select("item").executeTakeFirstOrThrow();
      await db
        .updateTable("orders")
        .set({ item: `${item}x` })
        .execute();
    },
  ],
  ["Knex", "Knex", async (db) => db("orders").update({ item: `${(await db("orders").first()).item}x` })],
  [
    "TypeORM",
    "TypeORM",
    async (db) => {
      const { item } = await db.createQueryBuilder().select("item").from("orders", "orders").getRawOne();
      await db.query(written(item));
    },
  ],
  [
    "Prisma",
    "Prisma",
    async (db) => {
      const { item } = await db.orders.findUniqueOrThrow({ where: { id: "a" } });
      await db.orders.update({ where: { id: "a" }, data: { item: `${item}x` } });
    },
  ],
  [
    "raw queries of Prisma",
    "Prisma",
    async (db) => db.$executeRawUnsafe(written((await db.$queryRaw`select item from orders`)[0].item)),
  ],
];
const MYSQL_WAYS: typeof POSTGRES_WAYS = [
  ["mysql2", "mysql2", async (db) => db.execute(written((await db.execute(READ))[0][0].item))],
  [
    "a statement of mysql2 that is prepared first",
    "mysql2",
    async (db) => (await db.prepare("update orders set item = ?")).execute([`${(await db.query(READ))[0][0].item}x`]),
  ],
  [
    "mariadb",
    "mariadb",
    async (db) => db.batch("update orders set item = ?", [[`${(await db.query(READ))[0].item}x`]]),
  ],
];

async function appendAll(judge: Judge, library: Library | Promise<Library> | undefined, append: Append) {
  await judge.query("delete from orders");
  await judge.query("insert into orders values ('a', '')");
  const { adapter } = (await library) as Library;
  const app = closing(await join({ db: adapter }), (app) => app.close());
  const call = () => app.transaction(async (t) => void (await append(await t.join("db"))), { deadlineMs: 60_000 });
  await Promise.all(Array.from({ length: CALLERS }, call));
}

describe.skipIf(NO_POSTGRES)("PostgreSQL", () => {
  let server: PostgresServer;
  let judge: Client;
  beforeAll(async () => {
    server = await PostgresServer.start();
    judge = new Client(server.options);
    await judge.connect();
    await judge.query(TABLE);
  });
  afterAll(() => judge.end().finally(() => server.stop()));

  test.each(POSTGRES_WAYS)("%s", async (_, library, append) => {
    await appendAll(judge, ON_POSTGRES[library]?.(server.options, 4), append);
    expect((await judge.query(READ)).rows).toEqual([{ item: "x".repeat(CALLERS) }]);
  });
});

describe.skipIf(NO_MARIADB)("MariaDB", () => {
  let server: MariadbServer;
  beforeAll(async () => {
    server = await MariadbServer.start();
  });
  afterAll(() => server.stop());

  test.each(MYSQL_WAYS)("%s", async (_, library, append) => {
    const judge = closing(await createConnection(server.options), (connection) => connection.end());
    await judge.query("drop table if exists orders");
    await judge.query(TABLE);
    await judge.query("set global innodb_snapshot_isolation = off");
    await appendAll(judge, ON_MYSQL[library]?.(server.options, 4), append);
    expect((await judge.query(READ))[0]).toEqual([{ item: "x".repeat(CALLERS) }]);
  });
});

/** A small shop on `join` sells out while its PostgreSQL fails over, and ends with rows, keys and jobs in agreement. */

import { setTimeout as sleep } from "node:timers/promises";
import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { type CustomParticipant, join, postgres } from "ayes";
import { drizzle } from "drizzle-orm/node-postgres";
import { pgTable, text } from "drizzle-orm/pg-core";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { ReplicatedPostgres } from "../../../failover/postgres.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";

const STOCK = 30;
const CUSTOMERS = 6;
const ORDERS_PER_CUSTOMER = 8;
/** The primary dies when it has committed this sale, before the shop receives the response. */
const FATAL_SALE = 10;
/** How long the address points at the standby before the promotion. */
const UNPROMOTED_MS = 1500;
const PATIENCE_MS = 120_000;

type Library<Tx> = { store: CustomParticipant<Tx>; insert(tx: Tx, id: string, item: string): Promise<unknown> };

const orders = pgTable("orders", { id: text("id").primaryKey(), item: text("item").notNull() });

describe.skipIf(NO_POSTGRES)("a shop sells out during a failover", () => {
  test("with Drizzle", { timeout: PATIENCE_MS }, async () => {
    const database = await startDatabase();
    const pool = new Pool(database.options).on("error", () => undefined);
    onTestFinished(() => pool.end());
    const store = postgres(drizzle(pool));
    await sellOut(database, { store, insert: (tx, id, item) => tx.insert(orders).values({ id, item }) });
  });

  test("with Prisma", { timeout: PATIENCE_MS }, async () => {
    const database = await startDatabase();
    const db = new PrismaClient({ adapter: new PrismaPg(database.options) });
    onTestFinished(() => db.$disconnect());
    await sellOut(database, {
      store: postgres(db),
      insert: (tx, id, item) => tx.orders.create({ data: { id, item } }),
    });
  });
});

async function startDatabase(): Promise<ReplicatedPostgres> {
  const database = await ReplicatedPostgres.start();
  onTestFinished(() => database.stop());
  await database.query("create table orders (id text primary key, item text not null)");
  return database;
}

async function sellOut<Tx>(database: ReplicatedPostgres, { store, insert }: Library<Tx>): Promise<void> {
  await using shop = await join({ orders: store }, { log: () => undefined, aborts: "return" });
  await shop.put("stock", STOCK);
  shop.work<string>("bills", (job) => job.transaction((t) => t.add(`bills/${job.data}`, 1)));
  const refusals: string[] = [];
  const place = (id: string) =>
    shop.transaction(
      async (t) => {
        const left = Number((await t.get("stock")).value);
        // The row is written first, so that a refusal has something to roll back.
        await insert(await t.join("orders"), id, `tea number ${STOCK - left + 1}.`);
        if (left === 0) {
          refusals.push(id);
          return t.abort("sold out");
        }
        t.put("stock", left - 1);
        t.put(`sold/${id}`, true);
        t.send("bills", id);
      },
      { id, deadlineMs: PATIENCE_MS / 2 },
    );
  const failover = failOverAtSale(database);
  const answers = new Map<string, string | undefined>();
  const customer = async (_: unknown, number: number) => {
    for (let count = 0; count < ORDERS_PER_CUSTOMER; count += 1) {
      const id = `order-${number}-${count}`;
      let result = await place(id);
      // The idempotency key makes it safe to repeat a request whose outcome is unknown.
      while (result.outcome === "unknown") result = await place(id);
      answers.set(id, result.outcome === "committed" ? "sold" : result.why.detail);
    }
  };
  await Promise.all([failover, ...Array.from({ length: CUSTOMERS }, customer)]);

  const answered = (answer: string) => [...answers.keys()].filter((id) => answers.get(id) === answer).sort();
  const sold = answered("sold");
  expect(new Set(answers.values())).toEqual(new Set(["sold", "sold out"]));
  expect(sold).toHaveLength(STOCK);
  expect(refusals.sort(), "a refusal is not retried").toEqual(answered("sold out"));
  for (const id of sold)
    expect((await place(id)).outcome, "a repeated request gets its first answer").toBe("committed");
  const rows = await database.query("select id, item from orders");
  expect(rows.map(({ id }) => id).sort()).toEqual(sold);
  expect(new Set(rows.map(({ item }) => item)).size, "no item is sold twice").toBe(STOCK);
  expect((await shop.get("stock")).value).toBe(0);
  const entriesOf = async (prefix: string) =>
    (await shop.scan({ prefix, limit: 1000 })).entries.map(({ key, value }) => [key, value]);
  expect(await entriesOf("sold/")).toEqual(sold.map((id) => [`sold/${id}`, true]));
  const billedOnce = sold.map((id) => [`bills/${id}`, 1]);
  await expect.poll(() => entriesOf("bills/"), { timeout: PATIENCE_MS / 2 }).toEqual(billedOnce);
}

async function failOverAtSale(database: ReplicatedPostgres): Promise<void> {
  await new Promise<void>((resolve) => {
    const hold = () => database.killPrimary().then(resolve);
    database.address.breakAt({
      marker: `tea number ${FATAL_SALE}.`,
      statement: /\bcommit\b/i,
      moment: "after",
      action: hold,
    });
  });
  database.moveAddress();
  await sleep(UNPROMOTED_MS);
  await database.promote();
}

/** Each library refuses a shared connection, leaves a standby, and keeps its plugins away from our own results. */

import { PGlite } from "@electric-sql/pglite";
import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { join, postgres } from "ayes";
import { drizzle } from "drizzle-orm/node-postgres";
import { drizzle as drizzleOverPglite } from "drizzle-orm/pglite";
import { drizzle as drizzleOverPostgresJs } from "drizzle-orm/postgres-js";
import knex from "knex";
import { Kysely, ParseJSONResultsPlugin, PostgresDialect } from "kysely";
import { Client, Pool } from "pg";
import connectTo from "postgres";
import { DataSource } from "typeorm";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { gateSample } from "../../../sample.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { PATIENCE_MS } from "./server.js";

type Options = { host: string; port?: number; user: string; database: string };

const ignore = () => undefined;

function poolOf(options: Options): Pool {
  const pool = new Pool(options).on("error", ignore).on("connect", (client) => client.on("error", ignore));
  onTestFinished(() => pool.end());
  return pool;
}

function closing<Db>(db: Db, close: (db: Db) => Promise<unknown>): Db {
  onTestFinished(async () => void (await close(db)));
  return db;
}

const LIBRARIES = {
  pg: poolOf,
  Drizzle: (options: Options) => drizzle(poolOf(options)),
  Kysely: (options: Options) => new Kysely({ dialect: new PostgresDialect({ pool: poolOf(options) }) }),
  Knex: (options: Options) =>
    closing(knex({ client: "pg", connection: options, log: { warn: ignore } }), (db) => db.destroy()),
  Prisma: (options: Options) => closing(new PrismaClient({ adapter: new PrismaPg(options) }), (db) => db.$disconnect()),
  "postgres.js": (options: Options) => closing(connectTo(options), (db) => db.end({ timeout: 1 })),
  TypeORM: async ({ user: username, ...options }: Options) =>
    closing(await new DataSource({ type: "postgres", username, ...options }).initialize(), (db) => db.destroy()),
};

test("Drizzle over PGlite reads keys while a transaction on other keys is prepared", {
  timeout: PATIENCE_MS,
}, async () => {
  const startParams = [...PGlite.defaultStartParams, "-c", "max_prepared_transactions=5"];
  const client = closing(await PGlite.create({ startParams }), (db) => db.close());
  const store = () => postgres(drizzleOverPglite(client));
  const first = await join({ db: store() });
  await first.put("a", 1);
  await first.close();
  // This is the lock that a commit holds on a key.
  await client.exec(`begin; select pg_advisory_xact_lock(${0x61796b73}, 5); prepare transaction 'in doubt'`);
  await using shop = await join({ db: store() });
  expect((await shop.get("a")).value).toBe(1);
});

describe.skipIf(NO_POSTGRES)("connections", { timeout: PATIENCE_MS }, () => {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await PostgresServer.start({ max_prepared_transactions: 0 });
  }, PATIENCE_MS);
  afterAll(() => server.stop());

  test("a single connection or an open transaction is refused", async () => {
    const refused = (db: object) =>
      expect((async () => join({ db: postgres(db as Pool) }))()).rejects.toMatchObject({
        code: "invalid",
        message: expect.stringMatching(/shared connection|takes a pg Pool/),
      });
    const client = closing(new Client(server.options), (db) => db.end());
    await client.connect();
    await refused(drizzle(client));
    const lent = Object.assign(Object.create(client), { query: client.query.bind(client), release: ignore });
    await refused(
      new Kysely({
        dialect: new PostgresDialect({ pool: { connect: async () => lent, end: async () => undefined, options: {} } }),
      }),
    );
    await LIBRARIES.Drizzle(server.options).transaction(refused);
    await LIBRARIES.Kysely(server.options).transaction().execute(refused);
    await LIBRARIES.Knex(server.options).transaction(refused);
    await LIBRARIES.Prisma(server.options).$transaction(refused);
    const sql = LIBRARIES["postgres.js"](server.options);
    await sql.begin(refused);
    const reserved = Object.assign(await sql.reserve(), { options: sql.options });
    await refused(drizzleOverPostgresJs(reserved as never));
    reserved.release();
  });

  test("a plugin of Kysely does not change values", async () => {
    const db = LIBRARIES.Kysely(server.options).withPlugin(new ParseJSONResultsPlugin());
    await using shop = await join({ db: postgres(db) });
    await shop.put("order", { item: "tea" });
    expect((await shop.get("order")).value).toEqual({ item: "tea" });
    const read = shop.transaction((t) => t.join("db").then(() => t.get("order")));
    expect((await read).value).toEqual({ item: "tea" });
  });

  test.for(gateSample(Object.entries(LIBRARIES), { stride: 3 }))(
    "%s leaves a standby that it has connected to",
    async ([name, open]) => {
      const admin = poolOf(server.options);
      await using other = await join({ db: postgres(admin) });
      await other.put(name, "old");
      const standby = await PostgresServer.startStandbyOf(server);
      onTestFinished(() => standby.stop());
      await poolOf({ ...server.options, host: standby.folder }).query("select pg_wal_replay_pause()");
      const address = await FaultProxy.to(server.socketPath);
      onTestFinished(() => address.close());
      const db = (await open({ ...server.options, ...address.options })) as Pool;
      await using shop = await join({ db: postgres(db) });
      await other.put(name, "new");

      address.target = standby.socketPath;
      address.cut();
      const reason = () =>
        shop.get(name, { deadlineMs: 1000 }).then(
          ({ value }) => value,
          ({ message }) => message,
        );
      await expect.poll(reason, { timeout: 30_000 }).toMatch(/standby/);
      address.target = server.socketPath;
      const patient = { deadlineMs: 30_000 };
      expect((await shop.get(name, patient)).value).toBe("new");
      await shop.put(name, "newer", patient);
      await shop.transaction(async (t) => t.join("db").then(() => t.put(name, "newest")), patient);
    },
  );
});

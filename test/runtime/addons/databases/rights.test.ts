/** Programs whose database user may not make tables: the statements of the errors, and the rights that the manual names, are enough. */

import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import type { Stores } from "../../../../runtime/api/participants.js";
import { type AyesError, mysql, postgres } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";

/** Reads, writes and deletes keys, and works a job. */
async function use(stores: Stores): Promise<void> {
  await using shop = await join(stores, { aborts: "throw" });
  await shop.put("a", 1, { ttlMs: 60_000 });
  await shop.transaction(async (t) => {
    await t.clear({ prefix: "a" });
    t.add("count", 1);
    t.send("mails", 1);
  });
  await new Promise((done) => shop.work("mails", done));
}

/** The first error has the whole migration. */
async function migrate(t: Test, stores: () => Stores, run: (text: string) => Promise<unknown>): Promise<void> {
  const refusal = await use(stores()).catch((error: AyesError) => error);
  const [text = ""] = /create (?:schema|table) (?:if not exists )?\S*ayes.*/s.exec(refusal?.message ?? "") ?? [];
  t.match(text, /ayes_decisions.*ayes_keys/s);
  await run(text);
  await t.resolves(use(stores()));
}

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  const owner = new Pool(server.options);
  const apart = new Pool({ ...server.options, options: "-c search_path=own" });
  const clerk = new Pool({ ...server.options, user: "clerk" });
  const guest = new Pool({ ...server.options, user: "guest" });
  t.teardown(async () => {
    for (const pool of [owner, apart, clerk, guest]) await pool.end();
    await server.stop();
  });
  await owner.query("create role clerk login; create role guest login; create schema own");

  await use({ orders: postgres(apart) });
  await owner.query(`alter role guest set search_path = public, own; grant usage on schema own to guest;
    grant select, insert, update, delete on all tables in schema own to guest;
    grant usage on own.ayes_changes_number_seq to guest`);
  await use({ orders: postgres(guest) });
  const { rows } = await owner.query(
    "select value, to_regclass('public.ayes_keys') from own.ayes_keys where name = 'count'",
  );
  t.same(rows, [{ value: "2", to_regclass: null }], "tables that their owner has made in a schema of their own");

  await owner.query("drop schema own cascade");
  await migrate(
    t,
    () => ({ orders: postgres(clerk) }),
    (text) => owner.query(text),
  );
});

t.test("MariaDB", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  const owner = createPool({ ...server.options, database: "mysql", multipleStatements: true });
  const clerk = createPool({ ...server.options, user: "clerk", database: "shop" });
  t.teardown(async () => {
    for (const pool of [owner, clerk]) await pool.end();
    await server.stop();
  });
  await owner.query(`create database shop; create user clerk@localhost;
    grant select, insert, update, delete on shop.* to clerk@localhost`);
  await migrate(
    t,
    () => ({ orders: mysql(clerk) }),
    (text) => owner.query(text),
  );
});

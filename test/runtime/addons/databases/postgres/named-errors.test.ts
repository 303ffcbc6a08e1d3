/** The errors that users of PostgreSQL meet first name the database, and say what happened and what to do. */

import { readFileSync, writeFileSync } from "node:fs";
import { Pool, type PoolConfig } from "pg";
import { until } from "../../../../../cli/terminal/polling.js";
import { postgres } from "../../../../../runtime/client.js";
import { join } from "../../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { t } from "../../../../tap.js";

const THROW = { aborts: "throw" } as const;

// A notification that meets the transaction which a test leaves in the pool is reported as a warning of the process.
process.removeAllListeners("warning");

t.test("errors name their database", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0, deadlock_timeout: 100 });
  const pools: Pool[] = [];
  const poolWith = (options: PoolConfig = {}) => {
    const pool = new Pool({ ...server.options, ...options });
    pools.push(pool);
    return pool;
  };
  t.teardown(async () => {
    await server.stop();
    for (const pool of pools) await pool.end();
  });
  const owner = poolWith();
  await owner.query("create role clerk login; create role guest login password 'right'");
  await owner.query("create table items (id int primary key); insert into items values (1), (2)");
  await owner.query("create database other");

  await t.test("a wrong password", async (t) => {
    const rules = `${server.folder}/data/pg_hba.conf`;
    writeFileSync(rules, `local all guest md5\n${readFileSync(rules, "utf8")}`);
    await owner.query("select pg_reload_conf()");
    const guest = { user: "guest", password: "wrong" };
    const isRefused = () =>
      poolWith(guest)
        .query("select 1")
        .then(() => false, Boolean);
    await until("the server asks for a password", isRefused);
    await t.rejects(join({ orders: postgres(poolWith(guest)) }), {
      code: "invalid",
      message: /^database "orders" cannot be used: password authentication failed for user "guest"\. Check its conn/,
    });
  });

  await t.test("a missing CREATE privilege", async (t) => {
    await owner.query("revoke create on schema public from public");
    await t.rejects(join({ orders: postgres(poolWith({ user: "clerk" })) }), {
      code: "invalid",
      message: /^database "orders" has no table ayes_decisions, .*permission denied.*\. Run this SQL .*: create schema/,
    });
  });

  await t.test("two databases that cannot prepare", async (t) => {
    await using shop = await join({ orders: postgres(owner), stock: postgres(poolWith({ database: "other" })) }, THROW);
    await t.rejects(
      shop.transaction(async (t) => [await t.join("orders"), await t.join("stock")]),
      { code: "invalid", message: /^database "orders" and database "stock" cannot .* set max_prepared_transactions/ },
    );
  });

  await t.test("a deadlock", async (t) => {
    await using shop = await join({ orders: postgres(owner) }, THROW);
    let locked = 0;
    const lock = (first: number, second: number) =>
      shop.transaction(
        async (t) => {
          const orders = await t.join("orders");
          await orders.query("select from items where id = $1 for update", [first]);
          locked += 1;
          await until("both hold a lock", async () => locked === 2);
          await orders.query("select from items where id = $1 for update", [second]);
        },
        { maxAttempts: 1 },
      );
    const ends = await Promise.allSettled([lock(1, 2), lock(2, 1)]);
    t.match(
      ends.find(({ status }) => status === "rejected"),
      { reason: { code: "conflict", message: /database "orders": deadlock detected\. Nothing was written\./ } },
    );
  });

  await t.test("an exhausted pool, with the time that all attempts have waited", async (t) => {
    const pool = poolWith({ max: 1 });
    await using shop = await join({ orders: postgres(pool) }, THROW);
    const held = await pool.connect();
    const error = await shop.transaction((t) => t.join("orders"), { deadlineMs: 2000 }).catch((error) => error);
    held.release();
    const form =
      /^database "orders" (?:had no free connection in its pool|did not respond) within (\d+) ms\. Nothing was/;
    t.match(error, { code: "store-away", message: form });
    t.ok(Number(form.exec(error.message)?.[1]) >= 1500, error.message);
  });

  await t.test("a connection that was returned to its pool inside a transaction", async (t) => {
    const pool = poolWith({ max: 1 });
    await using shop = await join({ orders: postgres(pool) }, THROW);
    await shop.send("mails", "before");
    await pool.query("begin");
    await pool.query("insert into items values (3)");
    const refusal = { code: "invalid", definite: true, message: /"orders".*open transaction.*Nothing was written/ };
    await t.rejects(shop.send("mails", "plain"), refusal);
    await t.rejects(
      shop.transaction((t) => t.join("orders")),
      refusal,
    );
    const client = await pool.connect();
    await shop.send("mails", "inside", { transaction: client }).finally(() => client.release());
    t.equal((await pool.query("select from items where id = 3")).rowCount, 1, "the transaction is still open");
    await pool.query("rollback");
    t.equal((await owner.query("select from items where id = 3")).rowCount, 0);

    // This COMMIT is still running when the pool lends the connection again.
    const hasty = await pool.connect();
    await hasty.query("begin");
    const committing = hasty.query("select pg_sleep(0.1); commit");
    hasty.release();
    await Promise.all([shop.send("mails", "after"), committing]);
    t.same((await shop.queue("mails").list()).map(({ data }) => data).toSorted(), ["after", "before"]);
  });

  await t.test("a server that is down", async (t) => {
    const pool = poolWith();
    await using shop = await join({ orders: postgres(pool) }, THROW);
    await server.killAll();
    await until("the pool has lost its connections", async () => pool.totalCount === 0);
    const refusal = { code: "store-away", message: /^database "orders" is unavailable: connect ECONNREFUSED/ };
    await t.rejects(
      shop.transaction((t) => t.join("orders"), { maxAttempts: 1 }),
      refusal,
    );
    await t.rejects(join({ orders: postgres(pool) }), refusal);
  });
});

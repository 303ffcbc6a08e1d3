/** A forgotten transaction times out although Ayes keeps meeting it, and a read takes nothing from it. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import { postgres } from "../../../runtime/client.js";
import { NO_LIBRARIES } from "../../oldest/libraries.js";
import { sample } from "../../sample.js";
import { SKIP } from "../../servers/sql-servers.js";
import { type Test, t } from "../../tap.js";
import { ignore, insert, type Scene, servers, start } from "./shared-pool-scene.js";
import { latest, ROWS, type Untyped } from "./shared-pools.js";

const skip = NO_LIBRARIES || SKIP.PostgreSQL || SKIP.MariaDB;
const IDLE_MS = 1000;
t.teardown(async () => {
  await servers.stop();
  // The engine of Prisma 5 leaves the timer of each transaction running.
  setTimeout(() => process.exit(), 3000).unref();
});

/** Each changes the settings of a running pool. */
const POOLS: Record<string, (db: Untyped, idleTimeoutMillis: number, min: number) => unknown> = {
  pg: (db, idleTimeoutMillis, min) => Object.assign(db.options, { idleTimeoutMillis, min }),
  TypeORM: (db, idleTimeoutMillis, min) => Object.assign(db.driver.master.options, { idleTimeoutMillis, min }),
  Knex: (db, idleTimeoutMillis, min) => Object.assign(db.client.pool, { idleTimeoutMillis, min }),
  mysql2: (db, idleTimeout, min) => Object.assign(db.pool.config, { idleTimeout, maxIdle: min > 0 ? 5 : 4 }),
};

/** Leaves a row in an open transaction. The instance is closed first, because its background work would change the order of the pool. */
async function forget({ app, pool }: Scene, ...first: string[]): Promise<() => Promise<unknown>> {
  await app.close();
  await pool.borrow(async (query) => {
    for (const text of [...first, "begin", insert("theirs")]) await query(text);
  });
  return () => (pool.adapter as Untyped).decider.decisions().then(() => sleep(100));
}

/** Holds all connections together. Knex would otherwise finish opening one later, and then lend that connection first. */
async function borrowAtOnce(scene: Scene, count: number): Promise<void> {
  if (count > 0) await scene.pool.borrow(() => borrowAtOnce(scene, count - 1));
}

async function waitForRollback(t: Test, { owner, orders }: Scene, meet: () => Promise<unknown>): Promise<void> {
  // The insert waits for the lock of the forgotten row.
  let isFree = false;
  const inserting = owner.query(insert("theirs")).finally(() => (isFree = true));
  await until("the transaction has ended", () => meet().then(() => isFree));
  await inserting;
  t.same(await orders(), ["theirs"]);
}

t.test("the idle timeout of the pool ends a forgotten transaction", { skip }, async (t) => {
  for (const row of sample(
    ROWS.filter(({ library }) => library in POOLS),
    { stride: 3 },
  )) {
    await t.test(row.name, async (t) => {
      const scene = await start(t, row, 5);
      POOLS[row.library]?.(scene.pool.db, IDLE_MS, 0);
      await waitForRollback(t, scene, await forget(scene));
    });
  }
});

t.test("the server's timeout ends a forgotten transaction of mysql2", { skip }, async (t) => {
  const scene = await start(t, latest("mysql2"), 5);
  await waitForRollback(t, scene, await forget(scene, "set idle_transaction_timeout = 1"));
});

t.test("a transaction stays open if the pool would not have closed it", { skip }, async (t) => {
  for (const library of sample(["pg", "Knex", "mysql2"], { stride: 3 })) {
    await t.test(`${library} keeps a minimum of connections`, async (t) => {
      const scene = await start(t, latest(library), 5);
      POOLS[library]?.(scene.pool.db, IDLE_MS, 1);
      // Each connection gets the new timeout, so the pool closes the others first if this test stalls.
      await scene.app.close();
      await borrowAtOnce(scene, 5);
      const meet = await forget(scene);
      for (let round = 0; round < 15; round += 1) await meet();
      await scene.pool.borrow((query) => query("commit"));
      t.same(await scene.orders(), ["theirs"]);
    });
  }
  // Only Ayes applies the changed setting of mysql2, so a stall of this test cannot make the pool close the connection.
  await t.test("a script that goes on outlasts the timeout", async (t) => {
    const scene = await start(t, latest("mysql2"), 5);
    POOLS.mysql2?.(scene.pool.db, IDLE_MS, 0);
    const meet = await forget(scene);
    for (let round = 0; round < 15; round += 1)
      await meet().then(() => scene.pool.borrow((query) => query("select 1")));
    await scene.pool.borrow((query) => query("commit"));
    t.same(await scene.orders(), ["theirs"]);
  });
});

for (const row of sample(ROWS.filter(({ library }) => library === "Prisma with a hidden pool"))) {
  t.test(row.name, { skip }, async (t) => {
    const { app, pool, owner, orders, warnings } = await start(t, row, 1);
    await app.close();
    const { keys } = (pool.adapter as Untyped).decider;
    const read = (query: string): Promise<unknown> => keys.ask(keys.dialect.onPrimary(query));
    t.same(await read("select n::text from generate_series(1, 3) n order by n desc"), [["3"], ["2"], ["1"]]);
    t.same(await read("select id from orders where false"), []);
    const others = "select query from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()";
    t.match(JSON.stringify(await owner.query(others)), /from orders where false/, "no COMMIT follows a read");

    const leftOpen = {
      "an uncommitted write": ["begin", "delete from orders"],
      "a snapshot": ["begin isolation level repeatable read", "select 1"],
      "a failed transaction": ["begin", "select 1 / 0"],
      "an older transaction": ["begin", "select pg_sleep(0.2)"],
    };
    for (const [name, texts] of Object.entries(leftOpen)) {
      await pool.borrow(async (query) => {
        for (const text of texts) await query(text).catch(ignore);
      });
      const seen = [await read("select id from orders"), warnings.splice(0).length];
      await until("the transaction has ended", async () => (await owner.openTransactions?.()) === 0);
      t.same(seen, [[["locked"]], 1], `a read that meets ${name} is repeated after a reported rollback`);
    }

    const $transaction = (): never => {
      throw new Error("a single statement has used the wrapper");
    };
    const wrapped = (postgres(pool.db.$extends({ client: { $transaction } })) as Untyped).decider.keys;
    await pool.borrow((query) => query("begin").then(() => query(insert("lost"))));
    await wrapped.ask([insert("ours")]);
    t.same(await orders(), ["ours"], "a write skips the wrapper, and keeps out of the open transaction");
  });
}

// The adapter without an instance reports a rollback as a warning of the process.
process.removeAllListeners("warning");

/** Ayes keeps out of the transactions that are left open in a pool, with each library and after each cause. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import { OpenTransactions } from "../../../runtime/addons/databases/open-transactions.js";
import { UnpinnedTransactions } from "../../../runtime/addons/databases/postgres/drivers/unpinned-transactions.js";
import { pglite, postgres } from "../../../runtime/client.js";
import { newId } from "../../../runtime/encoding/ids.js";
import { join } from "../../fixture.js";
import { NO_LIBRARIES } from "../../oldest/libraries.js";
import { skipUnlessChosen } from "../../requirements.js";
import { gateSample, sample } from "../../sample.js";
import { newPglite } from "../../servers/pglite-folder.js";
import { SKIP } from "../../servers/sql-servers.js";
import { type Test, t } from "../../tap.js";
import { load } from "../client.js";
import { ignore, insert, runWorker, type Scene, servers, start, useAyes, usePool } from "./shared-pool-scene.js";
import { latest, NO_LIMIT_MS, ROWS, type Untyped } from "./shared-pools.js";

const TIMEOUT_MS = 300;
const POOL_SIZE = 5;
const skip = NO_LIBRARIES || SKIP.PostgreSQL || SKIP.MariaDB;
t.teardown(async () => {
  await servers.stop();
  // The engine of Prisma 5 leaves the timer of each transaction running.
  setTimeout(() => process.exit(), 3000).unref();
});

// A refused notification is reported as a warning of the process.
process.removeAllListeners("warning");

/** Each cause leaves the row "lost" in a transaction that nobody has committed. */
const CAUSES: Record<string, (t: Test, scene: Scene) => Promise<unknown>> = {
  "a forgotten transaction": (_, { pool }) => pool.borrow((query) => query("begin").then(() => query(insert("lost")))),

  "a failed transaction": (t, { pool }) =>
    pool.borrow(async (query) => {
      await query("begin");
      await query(insert("lost"));
      await t.rejects(query(insert("lost")), { message: /duplicate/i });
    }),

  async "a timeout of the client"(t, scene) {
    const { app, pool, owner, limit } = scene;
    await owner.query("begin");
    await owner.query("update orders set item = 'milk' where id = 'locked'");
    let attempts = 0;
    const failure = app
      .transaction(async (tx: Untyped) => {
        attempts += 1;
        if (attempts > 1) throw new Error("timeout");
        const db = await tx.join("db");
        await pool.run(db, insert("lost"));
        tx.send("mails", "lost");
        limit.ms = TIMEOUT_MS;
        // postgres.js 3 has no timeout, so the application brings its own.
        const blocked = pool.run(db, "update orders set item = 'tea' where id = 'locked'");
        await Promise.race([blocked, sleep(3 * TIMEOUT_MS).then(() => Promise.reject(new Error("timeout")))]);
      })
      .catch((error: unknown) => error);
    await until("the statement is sent", () => limit.ms === TIMEOUT_MS);
    await sleep(6 * TIMEOUT_MS);
    limit.ms = NO_LIMIT_MS;
    await owner.query("rollback");
    t.ok((await failure) instanceof Error, "the transaction has failed");
  },

  async "a rollback that never arrives"(t, { app, pool, proxy, limit }) {
    let isHeld = false;
    const action = ({ stall }: { stall(): unknown }) => {
      isHeld = true;
      limit.ms = NO_LIMIT_MS;
      return stall();
    };
    proxy.breakAt({ marker: "'lost'", statement: /rollback/i, moment: "before", action });
    const aborting = app.transaction(async (tx: Untyped) => {
      await pool.run(await tx.join("db"), insert("lost"));
      tx.send("mails", "lost");
      limit.ms = TIMEOUT_MS;
      throw new Error("sold out");
    });
    await t.rejects(aborting, { message: /sold out/ });
    await until("the rollback is held", () => isHeld);
  },
};

for (const [first, [cause, leave]] of Object.entries(CAUSES).entries()) {
  const isTheirs = cause.endsWith("transaction");
  t.test(cause, { skip, jobs: isTheirs ? 4 : 16 }, async (t) => {
    for (const row of gateSample(sample(ROWS, { stride: 3, first }), { stride: 3, first, outerStride: 3 })) {
      void t.test(row.name, async (t) => {
        const scene = await start(t, row, POOL_SIZE);
        await leave(t, scene);
        // Together, these transactions meet each connection, wherever it lies in the pool.
        const hold = (tx: Untyped) => tx.join("db").then(() => sleep(100));
        const meetAll = () => Promise.all(Array.from({ length: 2 * POOL_SIZE }, () => scene.app.transaction(hold)));
        // With postgres.js 3, a claim that has met the transaction keeps its job until a transaction of Ayes has rolled it back.
        const mayWait = isTheirs && row.fate === "rolled back" && row.library.endsWith("postgres.js");
        const deletions = ["a", "b", "c"].map((key) => scene.app.del(key));
        await Promise.all([runWorker(t, scene, "others", 1), ...deletions, mayWait && sleep(2000).then(meetAll)]);
        await useAyes(t, scene);
        await runWorker(t, scene, "mails", 3);
        await meetAll();
        await scene.app.close();
        t.same(await scene.orders(), ["a", "b", "c"], "the lost row is not stored");
        const fate = isTheirs ? row.fate : "ended";
        const told = { kept: [/"db".*does not use/], "rolled back": /"db".*rolled it back/, ended: [] };
        t.match(fate === "rolled back" ? scene.warnings.join("\n") : scene.warnings, told[fate]);
        // PostgreSQL turns the COMMIT of a failed transaction into a rollback.
        const survives = fate === "kept" && (cause === "a forgotten transaction" || row.server === "MariaDB");
        // A stalled connection keeps its place in the pool, and so does one on which BEGIN has failed in postgres.js 3.
        await (fate === "kept" ? usePool(t, scene, POOL_SIZE, "commit") : usePool(t, scene, POOL_SIZE - 1, undefined));
        t.equal((await scene.orders()).includes("lost"), survives, "only the application can commit its transaction");
      });
    }
  });
}

const leaveOpen = ({ pool }: Pick<Scene, "pool">, id: string) =>
  pool.borrow((query) => query("begin").then(() => query(insert(id))));

/** On a shared connection, the checks of these calls interleave. */
const severalCalls = (app: Untyped): Promise<unknown>[] => [
  app.put("a", 2),
  app.put("b", 2),
  app.get("other"),
  app.send("mails", "refused"),
  app.transaction((tx: Untyped) => tx.join("db").then(ignore)),
];

t.test(
  "a pool without another connection is refused until the transaction has ended",
  { skip, jobs: 12 },
  async (t) => {
    const rows = ROWS.filter(({ fate, library }) => fate === "kept" || library.endsWith("postgres.js"));
    for (const row of gateSample(rows, { stride: 3 })) {
      void t.test(row.name, async (t) => {
        const scene = await start(t, row, 1);
        const { app, pool, warnings } = scene;
        // Version 4 of postgres.js would close a reserved connection with a transaction.
        const direct = row.library.endsWith("postgres.js") && ((text: string) => pool.run(pool.db, text));
        await (direct ? direct("begin").then(() => direct(insert("theirs"))) : leaveOpen(scene, "theirs"));
        if (row.library === "Kysely" || row.library.startsWith("mariadb")) {
          // These pools hide their size, so Ayes waits for another connection.
          const calls = [app.get("other", { deadlineMs: 2000 }), app.put("other", 1, { deadlineMs: 2000 })];
          await Promise.all(calls.map((call) => t.rejects(call, { code: /^(store-away|unavailable)$/ })));
          await until("the warning is logged", () => warnings.length > 0);
        } else {
          const refusal = { code: "invalid", message: /open transaction that Ayes did not begin.*Nothing was written/ };
          await t.rejects(app.get("other"), refusal);
          await t.rejects(app.send("mails", "refused"), refusal);
          await Promise.all(severalCalls(app).map((call) => t.rejects(call, refusal)));
        }
        t.same(await scene.orders(), [], "the transaction is still open");
        await (direct ? direct("commit") : pool.borrow((query) => query("commit")));
        await app.send("mails", "sent");
        t.same([await scene.orders(), (await app.queue("mails").list()).length], [["theirs"], 1]);
      });
    }
  },
);

// The adapter is used alone, because the background work of an instance would change the order of the pool.
t.test(
  "a script gets its connection back between the BEGIN and the COMMIT that it sends through a pool",
  { skip },
  async (t) => {
    for (const library of gateSample(["pg", "Drizzle over pg", "TypeORM", "Knex", "Kysely", "mysql2"])) {
      await t.test(library, async (t) => {
        const scene = await start(t, latest(library), POOL_SIZE);
        const { app, pool, orders } = scene;
        const { decider } = pool.adapter as Untyped;
        await app.close();
        await leaveOpen(scene, "theirs");
        await decider.decisions();
        await (await decider.begin(newId(), { deadlineMs: 60_000 })).commit([]);
        t.same(await orders(), []);
        await pool.borrow((query) => query("commit"));
        t.same(await orders(), ["theirs"]);
      });
    }
  },
);

t.test(
  "a connection on which a statement of the application still waits is skipped, and stays open",
  { skip },
  async (t) => {
    const scene = await start(t, latest("Drizzle over pg"), POOL_SIZE);
    const { pool, owner, limit } = scene;
    await owner.query("begin");
    await owner.query("update orders set item = 'milk' where id = 'locked'");
    const timingOut = pool.db.transaction(async (tx: Untyped) => {
      await pool.run(tx, insert("lost"));
      limit.ms = TIMEOUT_MS;
      await pool.run(tx, "update orders set item = 'tea' where id = 'locked'");
    });
    await t.rejects(timingOut, { message: /rollback/ });
    limit.ms = NO_LIMIT_MS;
    await useAyes(t, scene);
    await owner.query("rollback");
    await until("its transaction is idle", async () => (await owner.openTransactions?.()) === 1);
    await runWorker(t, scene, "mails", 3);
    t.same(await scene.orders(), ["a", "b", "c"]);
  },
);

t.test("a wrapper that begins each transaction with a query is no forgotten transaction", { skip }, async (t) => {
  const row = latest("a subclass of TypeORM");
  const open: typeof row.open = async (...given) => {
    const pool = await row.open(...given);
    const afterTransactionStart = ({ queryRunner }: Untyped) =>
      queryRunner.query("select set_config('shop.tenant', 'ann', true)");
    pool.db.subscribers.push({ afterTransactionStart });
    return pool;
  };
  const scene = await start(t, { ...row, open }, POOL_SIZE);
  await useAyes(t, scene);
  const tenant = async (tx: Untyped) => (await tx.join("db")).query("select current_setting('shop.tenant') as name");
  t.same([await scene.app.transaction(tenant), scene.warnings], [[{ name: "ann" }], []]);
});

t.test(
  "with a hidden pool, such a wrapper ends the check instead of failing every transaction",
  { skip },
  async (t) => {
    const row = latest("Prisma with a hidden pool");
    const open: typeof row.open = async (...given) => {
      const pool = await row.open(...given);
      const withTenant = (work: Untyped) => (tx: Untyped) =>
        tx.$queryRawUnsafe("select set_config('shop.tenant', 'ann', true)").then(() => work(tx));
      function $transaction(this: Untyped, work: Untyped, options: object) {
        return pool.db.$transaction.call(this, withTenant(work), options);
      }
      return { ...pool, adapter: postgres(pool.db.$extends({ client: { $transaction } })) as Untyped };
    };
    const scene = await start(t, { ...row, open }, POOL_SIZE);
    await useAyes(t, scene);
    const tenant = async (tx: Untyped) =>
      (await tx.join("db")).$queryRawUnsafe("select current_setting('shop.tenant') as name");
    t.same([await scene.app.transaction(tenant), scene.warnings], [[{ name: "ann" }], []]);
  },
);

t.test(
  "postgres.js 3 gets no BEGIN for a single statement, and a result from another transaction is discarded",
  { skip },
  async (t) => {
    const row = ROWS.find(({ library }) => library === "postgres.js") as (typeof ROWS)[number];
    const scene = await start(t, row, 2);
    const { app, pool, orders } = scene;
    const { keys } = (pool.adapter as Untyped).decider;
    await app.close();
    pool.db.begin = () => t.fail("a single statement has begun a transaction");
    t.same(await keys.ask(["select 'tea' as item"]), [["tea"]]);
    await pool.borrow((first) => leaveOpen(scene, "one").then(() => first("begin")));
    await t.rejects(keys.ask([insert("ours")]), {
      code: "unavailable",
      message: /open transaction that Ayes did not begin/,
    });
    t.same(await orders(), []);
  },
);

t.test("the application's wrappers of a library still apply to the transactions of Ayes", { skip }, async (t) => {
  const TENANT = "set shop.tenant = 'ann'";
  const wrappers: Record<string, (db: Untyped) => Untyped> = {
    "Drizzle over pg"(db) {
      const connect = db.$client.connect.bind(db.$client);
      const withTenant = (client: Untyped) => client.query(TENANT).then(() => client);
      db.$client.connect = (take: unknown) => (take ? connect(take) : connect().then(withTenant));
      return db;
    },
    TypeORM(db) {
      const prototype = Object.getPrototypeOf(db);
      const { transaction } = prototype;
      t.teardown(() => Object.assign(prototype, { transaction }));
      prototype.transaction = function (...given: Untyped[]) {
        const work = async (tx: Untyped) => tx.query(TENANT).then(() => given.at(-1)(tx));
        return transaction.apply(this, given.with(-1, work));
      };
      return db;
    },
    Knex(db) {
      const transaction = (work: Untyped) => db.transaction((tx: Untyped) => tx.raw(TENANT).then(() => work(tx)));
      return new Proxy(db, { get: (_, name) => (name === "transaction" ? transaction : db[name]) });
    },
  };
  for (const [library, wrap] of Object.entries(wrappers)) {
    const row = latest(library);
    const open: typeof row.open = async (...given) => {
      const pool = await row.open(...given);
      return { ...pool, adapter: postgres(wrap(pool.db)) as Untyped };
    };
    const { app, pool, orders } = await start(t, { ...row, open }, 1);
    const order = "insert into orders values (current_setting('shop.tenant'), 'tea')";
    await app.transaction(async (tx: Untyped) => void (await pool.run(await tx.join("db"), order)));
    t.same(await orders(), ["ann"], library);
  }
});

t.test("the hooks of a library learn the outcome of a prepared transaction", { skip }, async (t) => {
  for (const row of gateSample(ROWS.filter(({ library }) => /Knex|TypeORM/.test(library)))) {
    await t.test(row.name, async (t) => {
      const { app, pool, orders, owner } = await start(t, row, POOL_SIZE);
      await app.close();
      const [adapter, isKnex] = [pool.adapter as Untyped, row.library === "Knex"];
      let heard: string[] = [];
      pool.db.subscribers?.push({
        afterTransactionCommit: () => void heard.push("commit"),
        afterTransactionRollback: () => void heard.push("rollback"),
      });
      const expected = { committed: ["commit"], aborted: ["rollback"], unknown: isKnex ? ["rollback"] : [] };
      for (const [ending, hooks] of Object.entries(expected)) {
        const branch = await adapter.begin({ scope: "abcdefgh", txn: newId(), store: "db" }, { deadlineMs: 60_000 });
        heard = [];
        const settled = branch.handle.executionPromise?.then(
          () => heard.push("commit"),
          () => heard.push("rollback"),
        );
        await pool.run(branch.handle, insert(ending));
        t.equal(await branch.prepare(), "prepared");
        t.same(heard, []);
        await branch.end(ending);
        await settled;
        t.same(heard, hooks, ending);
      }
      t.same(
        [await orders(), (await owner.prepared()).length, await owner.openTransactions?.()],
        [["committed"], 1, 0],
      );
    });
  }
});

t.test(
  "a proxy that binds the methods of a transaction, as nestjs-cls injects it, is that transaction",
  { skip },
  async (t) => {
    const bound = (tx: Untyped, showsClass: boolean) =>
      new Proxy(
        {},
        {
          get: (_, name) => (typeof tx[name] === "function" ? tx[name].bind(tx) : tx[name]),
          has: (_, name) => name in tx,
          ...(showsClass && { getPrototypeOf: () => Object.getPrototypeOf(tx) }),
        },
      );
    const rows = ROWS.filter(({ library }) => /^(Drizzle|TypeORM)/.test(library));
    for (const row of gateSample(rows, { stride: 3 })) {
      await t.test(row.name, async (t) => {
        const { app, pool, orders } = await start(t, row, POOL_SIZE);
        const order = (id: string, showsClass: boolean) =>
          pool.db.transaction(async (tx: Untyped) => {
            await pool.run(tx, insert(id));
            await app.send("mails", id, { transaction: bound(tx.queryRunner ?? tx, showsClass) });
            if (id === "undone") throw new Error(id);
          });
        for (const showsClass of [true, false]) {
          await order(String(showsClass), showsClass);
          await t.rejects(order("undone", showsClass), { message: "undone" });
        }
        const jobs = (await app.queue("mails").list()).map(({ data }: Untyped) => data).sort();
        t.same(
          [await orders(), jobs],
          [
            ["false", "true"],
            ["false", "true"],
          ],
        );
      });
    }
  },
);

t.test(
  "PGlite is refused while a transaction that it has not begun is open",
  { skip: skipUnlessChosen("pglite") },
  async (t) => {
    const db = await newPglite();
    t.teardown(() => db.close());
    await using app = await join({ db: pglite(db) }, { aborts: "throw", log: ignore });
    await Promise.all([app.put("a", 1), app.send("mails", 1), db.exec("create table orders (id text)")]);
    for (const opening of ["begin", "start transaction; insert into orders values ('lost')", "begin; select 1 / 0"]) {
      await db.exec(opening).catch(ignore);
      const refusal = { code: "invalid", message: /open transaction that Ayes did not begin/ };
      for (const call of [() => app.get("a"), () => app.put("a", 2), () => app.send("mails", 2)])
        await t.rejects(call() as Promise<unknown>, refusal);
      await Promise.all(severalCalls(app).map((call) => t.rejects(call, refusal)));
      await db.exec("rollback");
    }
    await app.send("mails", 3);
    t.same([(await app.get("a")).value, (await app.queue("mails").list()).length], [1, 2]);
    t.same((await db.query("select * from orders")).rows, []);
  },
);

t.test(
  "PGlite is refused also in the millisecond in which that transaction has begun",
  { skip: skipUnlessChosen("pglite") },
  async (t) => {
    const db = await newPglite();
    t.teardown(() => db.close());
    await using app = await join({ db: pglite(db) }, { aborts: "throw", log: ignore });
    await app.put("a", 1);
    const endings = new Set<string>();
    for (let round = 0; round < 200; round += 1) {
      await db.exec("begin");
      const calls = round % 2 === 0 ? [app.get("a")] : [app.get("a"), app.put("a", 2), app.put("b", 2)];
      for (const ending of await Promise.allSettled(calls)) endings.add(Object(ending).reason?.code);
      await db.exec("rollback");
    }
    t.same([[...endings], (await app.get("a")).value], [["invalid"], 1]);
  },
);

t.test(
  "other libraries over PGlite keep out of its open transaction too",
  { skip: NO_LIBRARIES || skipUnlessChosen("pglite") },
  async (t) => {
    const db = await newPglite();
    t.teardown(() => db.close());
    await db.exec("create table orders (id text, item text)");
    await using app = await join(
      { db: postgres(load<{ drizzle(db: unknown): never }>("drizzle-orm/pglite").drizzle(db)) },
      { aborts: "throw", log: ignore },
    );
    await Promise.all([app.put("a", 1), app.send("mails", 1)]);
    await db.exec(`begin; ${insert("lost")}`);
    await Promise.all(severalCalls(app).map((call) => t.rejects(call, { code: "invalid" })));
    await db.exec("rollback");
    t.same((await db.query("select * from orders")).rows, []);
    await app.close();

    // A larger pool of postgres.js 3 reaches PGlite through a socket, and returns a list of rows for each statement.
    const unpinned = new UnpinnedTransactions({ describesFirst: true, openTransactions: new OpenTransactions() });
    const ask = (opening: string) => {
      const run = async (text: unknown): Promise<Untyped> => {
        await db.exec(opening);
        return { rows: (await db.exec(String(text))).map(({ rows }) => rows) };
      };
      return unpinned.run("select 1 as one", run, () => Promise.reject(new Error("no BEGIN is sent")), true);
    };
    t.same(await ask("select 1"), { rows: [{ one: 1 }] });
    const endings = new Set<string>();
    for (let round = 0; round < 200; round += 1) {
      endings.add(await ask(`begin; ${insert("lost")}`).then(String, ({ code }) => code));
      await db.exec("rollback");
    }
    t.same([...endings], ["unavailable"]);
  },
);

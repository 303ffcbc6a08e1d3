/** With default options, a function that reads rows and then writes is serializable, and every other function keeps the database's level. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import { GENEROUS, withDefaults } from "../../fixture.js";
import { type Handle, KINDS, SKIP, type SqlServer, startSqlServer } from "../../servers/sql-servers.js";
import { type Test, t } from "../../tap.js";

const TABLES = `create table accounts (id integer primary key, balance integer);
  create table seats (account integer, foreign key (account) references accounts (id));
  insert into accounts values (1, 1000), (2, 1000)`;
const SEAT = "insert into seats values (1)";
const times = <T>(count: number, call: () => Promise<T>) => Promise.all(Array.from({ length: count }, call));

async function numberOf(db: Handle, query: string) {
  const answer = await db.query(query);
  const [row] = Array.isArray(answer) ? answer[0] : (answer as { rows: object[] }).rows;
  return Number(Object.values(row)[0]);
}

async function debit(db: Handle) {
  const balance = await numberOf(db, "select balance from accounts where id = 1");
  await sleep(2);
  await db.query(`update accounts set balance = ${balance - 10} where id = 1`);
}

async function book(db: Handle) {
  const taken = await numberOf(db, "select count(*) from seats");
  await sleep(2);
  if (taken < 3) await db.query(SEAT);
}

const add = (db: Handle) => db.query("update accounts set balance = balance + 1 where id = 1");

async function shopOn(t: Test, server: SqlServer, opening: "join" | "open" = "join") {
  const database = await server.database();
  await database.query(TABLES);
  const stores = { db: database.store() };
  const app = await (opening === "join"
    ? withDefaults.join(stores)
    : withDefaults.open({ temporary: true, replicas: 1, stores }));
  t.teardown(() => app.close());
  const value = async (query: string) => Number(Object.values((await database.query(query))[0] ?? {})[0]);
  const shop = {
    app,
    database,
    runs: 0,
    /** A helper as services have it: Ayes sees the same function in each call. */
    run: (work: (db: Handle) => Promise<unknown>, options = {}) =>
      app.transaction(async (t) => {
        shop.runs += 1;
        return work(await t.join("db", options));
      }, GENEROUS),
    balance: () => value("select balance from accounts where id = 1"),
    seats: () => value("select count(*) from seats"),
  };
  return shop;
}

/** Code outside of Ayes holds the lock while the function asks for it, and takes the last seat. */
async function seatsBesideOutsider(t: Test, server: SqlServer, lock: string, setUp?: string) {
  const shop = await shopOn(t, server);
  if (setUp) await shop.database.query(setUp);
  await shop.database.query("insert into seats values (2), (2)");
  // The helper is now known as a function that needs serializable.
  await shop.run(debit);
  const outsider = await withDefaults.join({ db: shop.database.store() });
  t.teardown(() => outsider.close());
  const locked = Promise.withResolvers<void>();
  const asked = Promise.withResolvers<void>();
  const outside = outsider.transaction(async (t) => {
    const db = await t.join("db", { isolation: "read committed" });
    await db.query(lock);
    locked.resolve();
    await asked.promise.then(() => sleep(200));
    await db.query(SEAT);
  }, GENEROUS);
  await locked.promise;
  await shop.run(async (db) => {
    asked.resolve();
    await db.query(lock);
    await book(db);
  });
  await outside;
  return shop.seats();
}

function testFivePrograms(t: Test, server: SqlServer) {
  for (const opening of ["join", "open"] as const) {
    t.test(`${opening}: 64 callers that read and rewrite a row lose no update, and take turns`, async (t) => {
      const shop = await shopOn(t, server, opening);
      await times(64, () => shop.run(debit));
      t.equal(await shop.balance(), 360);
      shop.runs = 0;
      await times(64, () => shop.run(debit));
      t.equal(await shop.balance(), -280);
      t.ok(shop.runs <= 3 * 64, `${shop.runs} runs`);
    });
  }

  t.test("a count holds until the insert", async (t) => {
    const shop = await shopOn(t, server);
    await times(16, () => shop.run(book));
    t.equal(await shop.seats(), 3);
  });

  t.test("a function that takes a lock runs once", async (t) => {
    const shop = await shopOn(t, server);
    await times(16, () =>
      shop.run((db) => db.query("select id from accounts where id = 1 for update").then(() => book(db))),
    );
    t.same([await shop.seats(), shop.runs], [3, 16]);
  });

  t.test("a lock that other code shares still protects", async (t) => {
    t.equal(await seatsBesideOutsider(t, server, "select id from accounts where id = 1 for update"), 3);
  });

  t.test("functions that only write, only read, or name a level run once", async (t) => {
    const shop = await shopOn(t, server);
    await times(100, () => shop.run(add));
    await shop.run((db) => add(db).then(() => numberOf(db, "select balance from accounts")));
    await shop.run((db) => numberOf(db, "select count(*) from seats"));
    await shop.run(debit, { isolation: "read committed" });
    t.same([await shop.balance(), shop.runs], [1091, 103]);
  });
}

function testOtherCalls(t: Test, server: SqlServer) {
  t.test("only the first call runs twice, also through a helper, with an id, or next to other functions", async (t) => {
    const shop = await shopOn(t, server);
    const runs: number[] = [];
    const count = () => ++shop.runs;
    for (let round = 0; round < 4; round += 1) {
      shop.runs = 0;
      await shop.run(debit);
      await shop.run(add);
      const [first, second] = [{ id: `debit-${round}` }, { id: `add-${round}` }];
      await shop.app.transaction(async (t) => debit(await t.join("db")).then(count), first);
      await shop.app.transaction(async (t) => add(await t.join("db")).then(count), second);
      runs.push(shop.runs);
    }
    t.same(runs, [7, 5, 4, 4]);
    t.equal(await shop.balance(), 928);
  });

  t.test("rows that are read for a key come from one moment", async (t) => {
    const { app, database } = await shopOn(t, server);
    const moves: Promise<unknown>[] = [];
    await app.transaction(async (t) => {
      const db = await t.join("db");
      const first = await numberOf(db, "select balance from accounts where id = 1");
      const moving = database.query("update accounts set balance = balance + case id when 1 then 5 else -5 end");
      moves.push(moving);
      await Promise.race([moving, sleep(200)]);
      t.put("total", first + (await numberOf(db, "select balance from accounts where id = 2")));
    }, GENEROUS);
    await Promise.all(moves);
    t.equal((await app.get("total")).value, 2000);
  });
}

function testJobsAndAttempts(t: Test, server: SqlServer) {
  t.test("job.transaction and steps lose no update, and a job that only reads runs once", async (t) => {
    const shop = await shopOn(t, server);
    let done = 0;
    const worker = shop.app.work(
      "debits",
      async (job) => {
        await job.step("debit", async (t) => debit(await t.join("db")), GENEROUS);
        await job.transaction(async (t) => debit(await t.join("db")), GENEROUS);
        done += 1;
      },
      { concurrency: 8 },
    );
    const reader = shop.app.work("reports", async (job) => {
      await job.transaction(async (t) => numberOf(await t.join("db"), `select ${++shop.runs} from accounts`));
      done += 1;
    });
    await times(16, () => shop.app.send("debits", 0));
    await shop.app.send("reports", 0);
    await until("all jobs are done", () => done === 17);
    await Promise.all([worker.close(), reader.close()]);
    t.same([await shop.balance(), shop.runs], [680, 1]);
  });

  t.test("a function with one attempt keeps the database's level", async (t) => {
    const shop = await shopOn(t, server);
    await shop.app.transaction(async (t) => debit(await t.join("db")), { maxAttempts: 1 });
    t.equal(await shop.balance(), 990);
  });
}

function testHiddenLocks(t: Test, server: SqlServer) {
  t.test("advisory locks and the locks of stored functions still protect", async (t) => {
    const stored = (body: string) =>
      `create function guard() returns integer language plpgsql as $$ begin perform ${body}; return 1; end $$`;
    for (const [lock, setUp] of [
      ["select pg_advisory_xact_lock(7)"],
      ["select guard()", stored("pg_advisory_xact_lock(7)")],
      ["select guard()", stored("id from accounts where id = 1 for update")],
      ["select guard() from accounts where id = 1", stored("pg_advisory_xact_lock(7)")],
      ["select guard() from accounts where id = 1", stored("id from accounts where id = 1 for update")],
    ] as const)
      t.equal(await seatsBesideOutsider(t, server, lock, setUp), 3, `${lock}: ${setUp}`);
  });
}

for (const kind of KINDS)
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);
    testFivePrograms(t, server);
    testOtherCalls(t, server);
    testJobsAndAttempts(t, server);
    if (kind === "PostgreSQL") testHiddenLocks(t, server);
  });

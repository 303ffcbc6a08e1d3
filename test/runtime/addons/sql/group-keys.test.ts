/** Keys that lie beside the rows of a database, in one transaction with them. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { postgres, type Transaction } from "../../../../runtime/client.js";
import { GENEROUS, join } from "../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";
import { PlainStore } from "../../participants/memory-participant.js";

t.test("keys beside rows", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  const pool = new Pool(server.options);
  await pool.query("create table orders (id int primary key, item text)");
  t.teardown(async () => {
    await pool.end();
    await server.stop();
  });
  const stores = { stock: new PlainStore(), orders: postgres(pool) };
  const tables = async () =>
    (await pool.query("select tablename from pg_tables where tablename like 'ayes%'")).rowCount;
  await using shop = await join(stores, { aborts: "throw" });
  const sell = (id: number) =>
    shop.transaction(async (t) => {
      await (await t.join("orders")).query("insert into orders values ($1, 'tea')", [id]);
      (await t.join("stock")).set(`${id}`, -1);
      if (id === 1) return;
      t.put(["sold", id], "tea");
      t.add("sold", 1);
    });
  await sell(1);
  t.equal(await tables(), 1, "a program without keys has no tables for them");
  await sell(2);
  const { rows } = await pool.query("select name, value from ayes_keys order by encoded");
  t.same(rows, [
    { name: '["sold",2]', value: '"tea"' },
    { name: "sold", value: "1" },
  ]);
  await t.rejects(sell(2), { code: "23505" });
  t.match(await shop.get("sold"), { value: 1 }, "without the row there is no key");
  t.equal(stores.stock.committed.size, 2);

  await t.test("a function reads its first key over the only connection", async (t) => {
    const narrow = new Pool({ ...server.options, max: 1 });
    t.teardown(() => narrow.end());
    await using shop = await join({ orders: postgres(narrow) }, { aborts: "throw" });
    const sold = await shop.transaction(async (t) => {
      await t.join("orders");
      return (await t.get("sold")).value;
    });
    t.equal(sold, 1);
    const older = (read: (t: Pick<Transaction, "get" | "scan">) => Promise<unknown>, deadlineMs: number) =>
      shop.transaction(
        async (t) => {
          await t.join("orders", { isolation: "repeatable read" });
          await read(t);
          t.put("sold", 1);
        },
        { deadlineMs },
      );
    await t.resolves(older((t) => t.get("sold"), GENEROUS.deadlineMs));
    const scanning = older((t) => t.scan({ prefix: "sold" }), 1000);
    await t.rejects(scanning, { message: /the pool/ }, "a scan needs a second connection for its check");
  });

  await t.test("functions that see an older moment do not fill the pool for each other", async (t) => {
    const narrow = new Pool({ ...server.options, max: 2 });
    t.teardown(() => narrow.end());
    await using shop = await join({ orders: postgres(narrow) }, { aborts: "throw" });
    const count = () =>
      shop.transaction(async (t) => {
        await t.join("orders", { isolation: "repeatable read" });
        t.put("older", Number((await t.scan({ prefix: "older" })).entries[0]?.value ?? 0) + 1);
      });
    await Promise.all([count(), count(), count(), count()]);
    t.equal((await shop.get("older")).value, 4);
  });

  await t.test("a program that was idle for long begins a watch where the changes are", async (t) => {
    await using other = await join({ orders: postgres(pool) });
    await pool.query("insert into ayes_changes (txn, changes, made) select '', '', 0 from generate_series(1, 9)");
    await pool.query("delete from ayes_changes where number < (select max(number) - 1 from ayes_changes)");
    const watch = shop.watch({ prefix: "awake" });
    await watch.started;
    await shop.put("awake", 1);
    t.match((await watch.next()).value, { changes: [{ key: "awake" }] });
    await watch.return();
    await pool.query("delete from ayes_changes where number > (select min(number) from ayes_changes)");
    const { position } = await shop.get("awake");
    t.match(await other.get("awake"), { position }, "also after a backup was restored");
    const { position: since } = await shop.put("restored", 1);
    t.match(await shop.changes({ since, deadlineMs: 1 }), { events: [] });
    await pool.query("update ayes_changes set txn = 'another' where number = (select max(number) from ayes_changes)");
    await t.rejects(shop.changes({ since }), { code: "watch-too-old" }, "since its number is that of another change");
  });

  await t.test("a watch passes changes that are larger than a page", async (t) => {
    const { position = "" } = await shop.put("before", 1);
    const value = "x".repeat(2 ** 20 - 2);
    await shop.transact(Array.from({ length: 9 }, (_, index) => ({ op: "put", key: `large/${index}`, value })));
    await shop.put("after", 1);
    const watch = shop.watch({ prefix: "after", since: position });
    t.match((await watch.next()).value, { changes: [{ key: "after" }] });
    await watch.return();
  });

  await t.test("a watch waits for a commit under way, and seldom looks meanwhile", async (t) => {
    const watch = shop.watch({ prefix: "late" });
    await watch.started;
    const client = await pool.connect();
    await client.query("begin; insert into ayes_changes (txn, changes, made) values ('', '', 0)");
    await pool.query("insert into ayes_changes (txn, changes, made) select '', '', 0 from generate_series(1, 256)");
    await shop.put("late", 1);
    let looks = 0;
    pool.on("acquire", () => {
      looks += 1;
    });
    const next = watch.next();
    await sleep(500);
    t.ok(looks < 25, `${looks} looks`);
    await client.query("rollback");
    client.release();
    t.match((await next).value, { changes: [{ key: "late" }] });
    await watch.return();
  });

  await t.test("a table that was small when its statements were planned is not searched as a whole", async (t) => {
    await pool.query("create database grown");
    const single = new Pool({ ...server.options, database: "grown", max: 1 });
    t.teardown(() => single.end());
    await using shop = await join({ orders: postgres(single) }, { aborts: "throw" });
    const change = () =>
      shop.transact([
        { op: "del", key: "gone" },
        { op: "add", key: "count", delta: 1 },
      ]);
    await change();
    await single.query("alter table ayes_keys set (autovacuum_enabled = false); analyze ayes_keys");
    // A plan is kept after its fifth run.
    for (let run = 0; run < 10; run += 1) await change();
    await single.query("insert into ayes_keys select int4send(n), '', '1', null, '' from generate_series(1, 5000) n");
    const searched = async () => {
      await single.query("select pg_stat_force_next_flush()");
      const { rows } = await single.query("select seq_tup_read from pg_stat_user_tables where relname = 'ayes_keys'");
      return Number(rows[0].seq_tup_read);
    };
    const earlier = await searched();
    await change();
    t.equal(await searched(), earlier);
  });

  await t.test("a user who may not make the tables hears what to run", async (t) => {
    await pool.query("create database bare");
    await pool.query("create role clerk login");
    const bare = new Pool({ ...server.options, database: "bare", user: "clerk", max: 1 });
    const own = new Pool({ ...server.options, database: "bare" });
    t.teardown(() => Promise.all([bare.end(), own.end()]));
    await own.query("create table ayes_decisions (txn text primary key, said text not null)");
    await own.query("grant all on ayes_decisions to clerk");
    await using shop = await join({ orders: postgres(bare) }, { aborts: "throw" });
    const refused = {
      code: "invalid",
      message: /Run this SQL as the owner of the schema: create table if not exists public.ayes_keys/,
    };
    await t.rejects(shop.get("a"), refused);
    const count = () =>
      shop.transaction(async (t) => {
        await t.join("orders");
        t.add("count", 1);
      });
    await t.rejects(count(), refused);
    await own.query("grant create on schema public to clerk");
    await count();
    t.equal((await shop.get("count")).value, 1, "also with one connection");
    const functions = "select oid::regprocedure::text as name from pg_proc where proname like 'ayes%'";
    for (const { name } of (await own.query(functions)).rows) await own.query(`drop routine ${name}`);
    await own.query("revoke create on schema public from clerk");
    await using other = await join({ orders: postgres(bare) }, { aborts: "throw" });
    await other.transact([
      { op: "add", key: "count", delta: 1 },
      { op: "put", key: "a", value: new Uint8Array([1]) },
    ]);
    t.equal((await other.get("count")).value, 2, "also where no function can be made");
    t.equal((await own.query(functions)).rowCount, 0);
  });
});

/** The connections that Ayes takes from the application: it holds few, and refuses one that is shared. */

import { existsSync } from "node:fs";
import { Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import { postgres, sqlite } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

t.test("all instances on one pool share one listener", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const [pool, admin] = [new Pool({ ...server.options, max: 4 }), new Pool(server.options)];
  t.teardown(async () => {
    await Promise.all([pool.end(), admin.end()]);
    await server.stop();
  });
  const listeners = async () =>
    (await admin.query("select 1 from pg_stat_activity where query ~ '^(listen |select 1 as one where pg_notify)'"))
      .rowCount;
  const shops = [];
  for (let count = 0; count < 5; count += 1) shops.push(await join({ db: postgres(pool) }, { aborts: "throw" }));
  const watches = shops.map((shop) => shop.watch());
  await Promise.all(watches.map(({ started }) => started));
  const events = Promise.all(watches.map((watch) => watch.next()));
  await until("a connection listens", async () => (await listeners()) !== 0);
  await shops[0]?.put("a", 1);
  t.equal((await events).filter(({ value }) => value?.changes[0]?.key === "a").length, 5);
  t.equal(await listeners(), 1);
  await shops.pop()?.close();
  t.equal(await listeners(), 1, "it stays for the others");
  await Promise.all(shops.map((shop) => shop.close()));
  await t.resolves(until("it is closed", async () => (await listeners()) === 0));
});

t.test("a function for SQLite must open a new connection to a file", { skip: NO_SQLITE }, async (t) => {
  const file = `${temporaryFolder(t)}/shop.db`;
  const db = openSqlite(file);
  db.exec("create table users (name text)");
  await t.rejects(join({ db: sqlite(() => db) }), { code: "invalid", message: /returned the same connection twice/ });
  db.exec("insert into users values ('Ann')");
  t.notOk(existsSync(`${file}-wal`), "the connection of the application is still open, with its settings");
  db.close();
  await t.rejects(join({ db: sqlite(() => openSqlite(":memory:")) }), {
    code: "invalid",
    message: /in-memory database is not supported/,
  });
});

t.test("a wait for the lock of an SQLite file does not blame a pool", { skip: NO_SQLITE }, async (t) => {
  const file = `${temporaryFolder(t)}/shop.db`;
  await using shop = await join({ db: sqlite(() => openSqlite(file)) }, { aborts: "throw" });
  await shop.put("a", 1);
  const other = openSqlite(file);
  other.exec("begin immediate");
  const refusal = await shop.put("a", 2, { deadlineMs: 300 }).catch((error) => error);
  other.exec("rollback");
  other.close();
  t.match(refusal, { code: "store-away", message: /"db"/ });
  t.notMatch(refusal.message, /pool/);
});

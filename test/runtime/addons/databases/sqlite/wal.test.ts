/** The WAL file of SQLite: its commits reach the main file, and a second library cannot make Ayes lose them. */

import { execFileSync } from "node:child_process";
import { renameSync } from "node:fs";
import { createRequire } from "node:module";
import { until } from "../../../../../cli/terminal/polling.js";
import { type SqliteDatabase, sqlite } from "../../../../../runtime/client.js";
import { tryOr } from "../../../../../runtime/support/thrown-values.js";
import { join } from "../../../../fixture.js";
import { NO_SQLITE } from "../../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { type Test, t } from "../../../../tap.js";

const skip = NO_SQLITE;
const load = createRequire(import.meta.url);
const open = (file: string): SqliteDatabase => new (load("node:sqlite").DatabaseSync)(file, { timeout: 60_000 });
/** A statement of libsql would keep its connection open, so the tests use only `exec`. */
const openOther = (file: string): SqliteDatabase => new (load("libsql"))(file);
const itemsIn = (db: SqliteDatabase): unknown[] =>
  db
    .prepare("select item from orders")
    .all()
    .map((row) => Object(row).item);

async function shopIn(t: Test) {
  const folder = temporaryFolder(t);
  const file = `${folder}/shop.db`;
  const own = open(file);
  own.exec("create table orders (item text)");
  const app = await join({ db: sqlite(() => open(file)) }, { aborts: "throw", log: () => undefined });
  t.teardown(() => app.close().finally(() => own.close()));
  const order = (item: string, meanwhile: (db: SqliteDatabase) => unknown = () => undefined) =>
    app.transaction(async (t) => {
      const db = await t.join("db");
      db.prepare("insert into orders values (?)").run(item);
      await meanwhile(db);
    });
  let copies = 0;
  // Closing the file in this process would release the locks of SQLite.
  const inCopy = (): unknown[] => {
    const copy = `${folder}/copy-${++copies}.db`;
    execFileSync("cp", [file, copy]);
    const db = open(copy);
    const items = tryOr([], () => itemsIn(db));
    db.close();
    return items;
  };
  return { folder, file, own, app, order, inCopy };
}

t.test("a copy of the idle file has the commits of all connections", { skip }, async (t) => {
  const { own, app, order, inCopy } = await shopIn(t);
  await order("tea");
  own.exec("insert into orders values ('milk')");
  await order("rice", () => until("the copy has two orders", () => inCopy().length === 2));
  await app.close();
  t.same(inCopy(), ["tea", "milk", "rice"], "close does not wait for the next checkpoint");
});

t.test("a transaction that restarts the WAL commits, and so does one in a renamed folder", { skip }, async (t) => {
  const { folder, own, order } = await shopIn(t);
  await order("tea");
  own.exec("pragma wal_checkpoint(passive)");
  await order("milk", (db) => db.exec("create table large as select zeroblob(5000000)"));
  renameSync(folder, `${folder}-renamed`);
  await order("rice").finally(() => renameSync(`${folder}-renamed`, folder));
  t.same(itemsIn(own), ["tea", "milk", "rice"]);
});

t.test("a second library may use another file", { skip }, async (t) => {
  const { folder, own, order } = await shopIn(t);
  const other = openOther(`${folder}/other.db`);
  await order("tea", () => other.exec("pragma journal_mode = wal; create table notes (text)"));
  other.close();
  await order("milk");
  t.same(itemsIn(own), ["tea", "milk"]);
});

t.test("no write is acknowledged after a second library has closed the file", { skip }, async (t) => {
  const { file, own, app, order, inCopy } = await shopIn(t);
  await order("tea");
  await app.send("mails", 1);
  const report = (): void => {
    const other = openOther(file);
    other.exec("select * from orders");
    other.close();
  };
  const refusal = {
    code: "invalid",
    message: /shop\.db-wal was deleted.*Nothing was written.*only one SQLite library/,
  };
  await t.rejects(order("milk", report), refusal);
  await t.rejects(app.put("a", 1), refusal);
  await t.rejects(app.get("a"), refusal);
  own.exec("begin");
  await t.rejects(async () => app.send("mails", 2, { transaction: own }), refusal);
  own.exec("rollback");
  t.same(inCopy(), ["tea"]);
});

t.test("a transaction does not overwrite what a second library has written meanwhile", { skip }, async (t) => {
  const { file, own, order } = await shopIn(t);
  const other = openOther(file);
  t.teardown(() => other.close());
  await t.rejects(
    order("tea", () => other.exec("insert into orders values ('milk')")),
    { code: "invalid", message: /second SQLite library.*during the transaction.*Nothing was written/ },
  );
  t.same(itemsIn(own), ["milk"]);
});

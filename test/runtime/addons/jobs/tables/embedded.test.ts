/** In SQLite and PGlite, a transaction of the application excludes all other connections, also the one that would create the tables. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import { until } from "../../../../../cli/terminal/polling.js";
import { pglite, sqlite } from "../../../../../runtime/client.js";
import { join } from "../../../../fixture.js";
import { NO_PGLITE, newPglite } from "../../../../servers/pglite-folder.js";
import { NO_SQLITE, openSqlite } from "../../../../servers/sqlite-file.js";
import { t } from "../../../../tap.js";
import { drained, numbers } from "./scene.js";

t.test("SQLite", { skip: NO_SQLITE }, async (t) => {
  const folder = mkdtempSync(joinPath(tmpdir(), "ayes-jobs-"));
  const open = (name = "shop.db") => openSqlite(joinPath(folder, name));
  // Ayes must choose the library that this test has loaded.
  const app = await join({ db: sqlite(joinPath(folder, "shop.db")) }, { aborts: "throw" });
  const [transaction, other] = [open(), open("other.db")];
  t.teardown(async () => {
    await app.close();
    for (const db of [transaction, other]) db.close();
    rmSync(folder, { recursive: true });
  });
  const sendIn = (data: string | number, end = "commit") => {
    transaction.exec("begin");
    void app.send("q", data, { transaction, id: String(data) });
    transaction.exec(end);
  };
  const refusal = { code: "invalid", message: /belongs to/ };
  other.exec("begin");
  t.throws(() => app.send("q", 0, { transaction: other }), refusal);
  t.strictSame(other.prepare("select name from sqlite_master").all(), [], "another file gets no tables");
  sendIn("rolled back", "rollback");
  sendIn("first");
  t.strictSame(await drained(app.queue("q")), ["first"]);
  t.throws(() => app.send("q", 0, { transaction: other }), refusal);

  transaction.exec("pragma busy_timeout = 0");
  let count = 0;
  const worker = app.work("q", () => void count++);
  for (const number of numbers(300)) {
    if (number % 10 === 0) await new Promise(setImmediate);
    for (const _ of numbers(number % 10)) await undefined;
    sendIn(number);
  }
  await until("all jobs have run", () => count === 300);
  await worker.close();
  t.pass("a worker never holds the lock of the file while the application runs");
});

t.test("PGlite", { skip: NO_PGLITE }, async (t) => {
  const db = await newPglite();
  const app = await join({ db: pglite(db) }, { aborts: "throw" });
  t.teardown(() => app.close().then(() => db.close()));
  await db.transaction(async (transaction) => {
    for (const data of [1, 2]) await app.send("q", data, { transaction, id: "once" });
  });
  await db.transaction((transaction) => app.send("q", 3, { transaction }));
  t.strictSame(await drained(app.queue("q")), [1, 3]);
});

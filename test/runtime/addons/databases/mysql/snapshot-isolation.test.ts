/** With `innodb_snapshot_isolation`, MariaDB fails a transaction that locks a row which is newer than its snapshot. */

import { createConnection } from "mysql2/promise";
import { deferred } from "../../../../../runtime/async/deferred.js";
import { join } from "../../../../fixture.js";
import { FaultProxy } from "../../../../servers/fault-proxy.js";
import { SKIP, startSqlServer } from "../../../../servers/sql-servers.js";
import { t } from "../../../../tap.js";

const QUIET = { aborts: "throw", log: () => undefined } as const;
const ROW_CHANGED = /Record has changed since last read in table .stock/;
const READ = "select amount from stock";

t.test("MariaDB", { skip: SKIP.MariaDB }, async (t) => {
  const server = await startSqlServer(t, "MariaDB", { innodb_snapshot_isolation: "ON" });
  const database = await server.database();
  await database.query("create table stock (amount int); insert into stock values (0)");
  const socketPath = `${server.process.folder}/socket`;

  for (const decides of [true, false]) {
    await t.test(`a function's keys and jobs do not fail it, and its rows do (decides: ${decides})`, async (t) => {
      await using app = await join({ db: database.store({}, decides) }, QUIET);
      const queue = app.queue(`mails-${decides}`);
      await queue.send("first");
      let runs = 0;
      const hasRead = deferred();
      const rival = hasRead.promise.then(() =>
        Promise.all([app.put("visits", 10), queue.send("old", { id: "reminder" })]),
      );
      await app.transaction(async (tx) => {
        runs += 1;
        await (await tx.join("db")).query(READ);
        hasRead.resolve();
        await rival;
        tx.add("visits", 1);
        tx.send(queue, "new", { id: "reminder", replace: true });
      });
      t.match([runs, await app.get("visits"), await queue.get("reminder")], [1, { value: 11 }, { data: "new" }]);

      runs = 0;
      await app.transaction(async (tx) => {
        const db = await tx.join("db");
        await db.query(READ);
        await tx.get("visits");
        if (++runs === 1) await database.query("update stock set amount = amount + 1");
        await db.query("update stock set amount = amount + 1");
      });
      t.equal(runs, 2);
    });
  }

  await t.test("sends do not fail the application's own transaction, which keeps its protection", async (t) => {
    await using app = await join({ db: database.store() }, QUIET);
    const transaction = await createConnection({ socketPath, user: "root", database: "shop1" });
    t.teardown(() => transaction.end());
    const queue = app.queue("own");
    await queue.send("first");
    await transaction.query("begin");
    await transaction.query(READ);
    for (const id of ["known", "tried", "replaced"]) await queue.send("old", { id });
    await database.query("update stock set amount = amount + 1");
    await queue.send("new", { id: "known", transaction });
    t.notOk(await queue.trySend("new", { id: "tried", transaction }));
    await queue.send("new", { id: "replaced", replace: true, transaction });
    await t.rejects(transaction.query("update stock set amount = 0"), ROW_CHANGED);
  });

  await t.test("a server without the setting works, also after a failover to it", async (t) => {
    const proxy = await FaultProxy.to(socketPath);
    t.teardown(() => proxy.close());
    const start = () => join({ db: database.store({ ...proxy.options, socketPath: undefined }, true) }, QUIET);
    await using earlier = await start();
    await earlier.put("tea", 1);
    // The server does not know the misspelt name, as an older version does not know the right one.
    const misspelt = (chunk: Buffer) => chunk.toString("latin1").replaceAll("snapshot_isolation", "snapshot_isolatiox");
    proxy.rule = () => ({ request: (chunk, forward) => forward(Buffer.from(misspelt(chunk), "latin1")) });
    proxy.cut();
    await using later = await start();
    for (const app of [earlier, later]) await app.transaction((tx) => tx.add("tea", 1));
    t.match(await later.get("tea"), { value: 3 });
  });
});

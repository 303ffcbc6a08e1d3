/** Files commit together with the rows of an application, also when its function holds the only connection. */

import { randomBytes } from "node:crypto";
import { join as joinPath } from "node:path";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { type Operation, type SqliteDatabase, sqlite } from "../../../../runtime/client.js";
import { holds, MIB } from "../../../contract/files.js";
import { connect, join } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

/** It exceeds what a function keeps in memory. */
const LARGE = randomBytes(5 * MIB + 1);
const MEDIUM = LARGE.subarray(0, 70_000);
const COMMITTED = { outcome: "committed" };
const CHUNKS = "from ayes_keys where bytes is not null";

for (const kind of gateSample(sampledKinds("MariaDB"), { first: 1, outerStride: 2 })) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);
    const [shop, ledger] = [await server.database(), await server.database()];
    const single = kind === "PostgreSQL" ? { max: 1 } : { connectionLimit: 1 };
    for (const { query } of [shop, ledger]) await query("create table orders (id int primary key)");
    await using app = await join({ shop: shop.store(single, true), ledger: ledger.store(single) });
    await using other = await join({ shop: shop.store({}, true) });

    await t.test("a stream survives the creation of the tables, and a rollback to a savepoint", async (t) => {
      const stream = Readable.from([LARGE]);
      const result = await app.transaction(async (tx) => {
        const db = await tx.join("shop");
        await tx.files.write("first", stream);
        await db.query("savepoint early");
        await tx.files.write("first", MEDIUM);
        await db.query("rollback to savepoint early");
        await db.query("insert into orders values (1)");
      });
      t.match(result, COMMITTED);
      t.ok(await holds(other, "first", LARGE));
      t.same(await shop.query("select id from orders"), [{ id: 1 }]);
      t.same(await shop.query("select number from ayes_changes where length(changes) > 2"), [], "no change has bytes");
    });

    await t.test("a retry writes the chunks again, and an abort leaves none", async (t) => {
      let attempts = 0;
      const retried = await app.transaction(async (tx) => {
        await tx.get("rival");
        await (await tx.join("ledger")).query("insert into orders values (2)");
        await tx.files.write("retried", MEDIUM);
        if (++attempts === 1) await other.put("rival", 1);
      });
      t.match(retried, { ...COMMITTED, attempts: 2 });
      t.ok(await holds(other, "retried", MEDIUM));
      const refused = await app.transaction(async (tx) => {
        await (await tx.join("shop")).query("insert into orders values (3)");
        await tx.files.write("retried/below", await tx.files.read("first"));
      });
      t.match(refused, { outcome: "aborted", why: { code: "path-taken" } });
      t.same(await shop.query("select id from orders"), [{ id: 1 }]);
      t.equal((await shop.query(`select version ${CHUNKS}`)).length, 7);
    });

    await t.test("files with equal bytes leave no chunk that the collector cannot find", async (t) => {
      const staged = await app.files.stage(MEDIUM);
      const before = (await shop.query(`select version ${CHUNKS}`)).length;
      await app.transaction(async (tx) => {
        await tx.join("shop");
        for (const path of ["equal/1", "equal/2"]) await tx.files.write(path, Readable.from([MEDIUM]));
        await tx.files.write("equal/3", staged);
      });
      t.equal((await shop.query(`select version ${CHUNKS}`)).length, before + 1);
      const keys = (await shop.query("select encoded from ayes_keys")).map(({ encoded }) => String(encoded).split("/"));
      const known = new Set(keys.flatMap(([kind, upload]) => (kind?.startsWith("\0content") ? [upload] : [])));
      const orphans = keys.filter(([kind, upload]) => kind === "\0chunk" && !known.has(upload));
      t.same(orphans, []);
      for (const number of [1, 2, 3]) t.ok(await holds(other, `equal/${number}`, MEDIUM));
    });

    await t.test("a rollback to a savepoint after the function has returned tears no file", async (t) => {
      await app.files.write("late", MEDIUM);
      const writing = app.transaction(async (tx) => {
        const db = await tx.join("shop");
        await db.query("savepoint early");
        await tx.files.write("late", LARGE);
        sleep(1)
          .then(() => db.query("rollback to savepoint early"))
          .catch(() => undefined);
      });
      const result = await writing.catch(() => undefined);
      t.ok(await holds(other, "late", result?.outcome === "committed" ? LARGE : MEDIUM));
    });

    await t.test("a function reads files while it joins the only connection", async (t) => {
      const read = await app.transaction((tx) =>
        Promise.all([tx.files.read("retried").then((file) => file.bytes()), tx.join("shop")]),
      );
      const listed = await app.transaction((tx) => Promise.all([tx.files.list(), tx.join("shop")]));
      t.same([read.outcome, listed.outcome], ["committed", "committed"]);
    });

    if (kind === "PostgreSQL")
      await t.test("a transfer fails like a read or a write of keys", async (t) => {
        let attempts = 0;
        const retried = await app.transaction(async (tx) => {
          const [{ pid }] = Object(await (await tx.join("shop")).query("select pg_backend_pid() as pid")).rows;
          const file = await tx.files.read("retried");
          if (++attempts === 1) await shop.query(`select pg_terminate_backend(${pid})`);
          return MEDIUM.equals(await file.bytes());
        });
        t.match(retried, { ...COMMITTED, value: true, attempts: 2 });
        const refused = await app.transaction(async (tx) => {
          await (await tx.join("shop")).query("select missing").catch(() => undefined);
          await tx.files.write("refused", MEDIUM);
        });
        t.match(refused, { outcome: "aborted", why: { code: "store-refused", detail: /database "shop"/ } });
      });

    await t.test("a snapshot does not hide a file that is in the way", async (t) => {
      const result = await other.transaction(async (tx) => {
        await (await tx.join("shop", { isolation: "repeatable read" })).query("select id from orders");
        await app.files.write("folder/late", "");
        await tx.files.write("folder", MEDIUM);
      });
      t.match(result, { outcome: "aborted", why: { code: "path-taken", file: "folder/late" } });
    });

    await t.test("more concurrent orders than connections all commit", async (t) => {
      const orders = Array.from({ length: 24 }, (_, id) =>
        other.transaction(async (tx) => {
          await (await tx.join("shop")).query(`insert into orders values (${100 + id})`);
          await tx.files.write(`invoices/${id}`, MEDIUM);
        }),
      );
      const results = await Promise.all(orders);
      t.same(new Set(results.map(({ outcome }) => outcome)), new Set(["committed"]));
    });

    await t.test("etcd decides for a row and a file", { skip: NO_ETCD }, async (t) => {
      const etcd = await EtcdServer.start();
      t.teardown(() => etcd.stop());
      await using client = await connect(etcd.url(), { stores: { ledger: ledger.store() } });
      const order = (id: number, path: string): Promise<unknown> =>
        client.transaction(async (tx) => {
          await (await tx.join("ledger")).query(`insert into orders values (${id})`);
          await tx.files.write(path, MEDIUM);
        });
      t.match([await order(4, "a"), await order(5, "a/b")], [COMMITTED, { why: { code: "path-taken" } }]);
      t.same(await ledger.query("select id from orders where id > 3"), [{ id: 4 }]);
      t.ok(await holds(client, "a", MEDIUM));
    });

    await t.test("a lost chunk is never committed, and a damaged chunk is never returned", async (t) => {
      await shop.query("update ayes_keys set bytes = encoded where bytes is not null");
      await t.rejects(holds(app, "first", LARGE), { code: "corrupt-data" });
      const staged = await app.files.stage(MEDIUM);
      await shop.query(`delete ${CHUNKS}`);
      t.match(await app.files.write("lost", staged), { outcome: "aborted", why: { code: "no-content" } });
    });
  });
}

t.test("SQLite", { skip: NO_SQLITE }, async (t) => {
  const file = joinPath(temporaryFolder(t), "shop.db");
  await using app = await join({ shop: sqlite((): SqliteDatabase => openSqlite(file)) });
  const many = Array.from(
    { length: 600 },
    (_, index): Operation => ({ op: "writeFile", path: `${index}`, content: "" }),
  );
  t.match(await app.transact(many), COMMITTED, "there are more files than parts in a query");
  const result = await app.transaction(async (tx) => {
    const [db] = await Promise.all([tx.join("shop"), tx.files.write("large", LARGE)]);
    db.exec("create table orders (id int)");
  });
  t.match(result, { ...COMMITTED, attempts: 1 });
  t.ok(await holds(app, "large", LARGE));
});

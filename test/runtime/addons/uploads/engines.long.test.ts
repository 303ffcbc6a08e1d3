/** Uploads with transaction functions in etcd and in the other databases, and what only a database can do to them. */

import { existsSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import { pglite, type ReturningStore } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { gateRounds, gateSample } from "../../../sample.js";
import { NO_ETCD } from "../../../servers/etcd-server.js";
import { NO_PGLITE, newPglite } from "../../../servers/pglite-folder.js";
import { type Database, type Handle, SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { type Test, t } from "../../../tap.js";
import { inEtcd } from "../jobs/shops.js";
import { checkEngine } from "./cases.js";
import { gated, hasten, NOT_KEPT, png, Scene } from "./scene.js";

type Connect = () => Promise<Handle & { release(): void }>;

t.test("etcd", { skip: NO_ETCD }, async (t) => {
  const { programs, close } = await inEtcd();
  t.teardown(close);
  await checkEngine(t, ...programs, 3);
});

t.test("PGlite", { skip: NO_PGLITE }, async (t) => {
  const db = await newPglite();
  t.teardown(() => db.close());
  await using app = await join({ db: pglite(db) });
  await checkEngine(t, app, app, 5);
});

for (const kind of gateSample(sampledKinds("MySQL"), { first: 1, outerStride: 2 })) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);
    const database = await server.database();
    await using app = await join({ db: database.store() });
    await using other = await join({ db: database.store() });
    await checkEngine(t, app, other, kind === "PostgreSQL" ? gateRounds(2, 1) : 3);
    await t.test("a function that has the only connection, and its savepoints", (t) => checkBranch(t, database));
    const isPostgres = kind === "PostgreSQL";
    const pool = isPostgres ? new Pool({ connectionString: database.url }) : createPool(database.url);
    const connect: Connect = () => (pool instanceof Pool ? pool.connect() : pool.getConnection());
    const levels = ["read committed", "repeatable read", "serializable"];
    for (const level of gateSample(levels, { first: isPostgres ? 1 : 0 })) {
      const begin = isPostgres
        ? [`begin isolation level ${level}`]
        : [`set transaction isolation level ${level}`, "begin"];
      await t.test(`the application's transaction in ${level}`, (t) => checkLevel(t, app, connect, begin));
    }
    await pool.end();
    if (isPostgres) await t.test("a role that may not use the job table", (t) => checkRefusal(t, database));
  });
}

async function checkBranch(t: Test, database: Database): Promise<void> {
  await using app = await join({
    db: database.store(database.url.startsWith("mysql") ? { connectionLimit: 1 } : { max: 1 }),
  });
  const scene = new Scene(app);
  const [old, undone, key] = [await scene.kept(), await scene.write(), await scene.write()];
  const { source, reached, release } = gated();
  // The function gets the connection while this write is in progress.
  const writing = scene.uploads.write(png, source);
  await reached;
  const ended = await app.transaction(async (transaction) => {
    const db = await transaction.join("db");
    await db.query("savepoint attempt");
    for (const one of [undone, key]) await scene.uploads.keep(one, { transaction });
    await scene.uploads.delete(old, { transaction });
    await db.query("rollback to savepoint attempt");
    await scene.uploads.keep(key, { transaction });
    await t.rejects(scene.uploads.keep(old, { transaction }), NOT_KEPT);
  });
  t.equal(ended.outcome, "committed");
  const bothUndone = await app.transaction(async (transaction) => {
    const db = await transaction.join("db");
    await db.query("savepoint attempt");
    transaction.put("picture", undone);
    await scene.uploads.keep(undone, { transaction });
    await db.query("rollback to savepoint attempt");
  });
  t.match(
    [bothUndone, await app.get("picture")],
    [{ outcome: "committed" }, { value: undefined }],
    "the key goes with its file",
  );
  release();
  await writing;
  t.same(await scene.survivors(), [old, key].sort());
}

async function checkLevel(t: Test, app: ReturningStore, connect: Connect, begin: readonly string[]): Promise<void> {
  const scene = new Scene(app);
  const { uploads } = scene;
  const [old, key, undone, lost] = ["old.png", await scene.write(), await scene.write(), await scene.write()];
  writeFileSync(`${scene.folder}/${old}`, "");
  const [transaction, rival] = [await connect(), await connect()];
  const start = async (connection: Handle): Promise<void> => {
    for (const text of [...begin, "select count(*) from ayes_migrations"]) await connection.query(text);
  };
  await app.queue(scene.queue).pause();
  await hasten(app, uploads, "not-kept");
  await uploads.sweep();
  for (const connection of [transaction, rival]) await start(connection);
  await uploads.keep(key, { transaction });
  await uploads.delete(old, { transaction });
  await transaction.query("savepoint attempt");
  await uploads.keep(undone, { transaction });
  await transaction.query("rollback to savepoint attempt");
  // None of these may wait for the open transaction.
  for (let count = 0; count < 12; count += 1) await uploads.reserve(png);
  await app.queue(scene.queue).resume();
  await uploads.sweep();
  t.same(
    [old, key, lost].map((one) => scene.has(one)),
    [true, true, false],
    "a sweep passes over a file that is being kept",
  );
  const racing = uploads.keep(key, { transaction: rival }).catch((error: unknown) => error);
  await sleep(50);
  await transaction.query("commit");
  t.match(
    await racing,
    { message: /could not serialize access|provisional|Record has changed/ },
    "a second keep fails, although its snapshot has the jobs",
  );
  await rival.query("rollback");
  const late = await scene.write();
  await t.rejects(uploads.keep(late, { transaction }), { code: "invalid", message: /not an open transaction/ });
  await start(transaction);
  await Promise.allSettled([uploads.keep(late, { transaction }), uploads.delete(late, { transaction })]);
  await transaction.query("commit");
  const twice = await scene.write();
  await start(transaction);
  const keeps = await Promise.allSettled(Array.from({ length: 8 }, () => uploads.keep(twice, { transaction })));
  t.equal(keeps.filter(({ status }) => status === "fulfilled").length, 1, "concurrent calls keep a file only once");
  await transaction.query("rollback");
  for (const connection of [transaction, rival]) connection.release();
  t.same(await scene.survivors(), [key]);
}

async function checkRefusal(t: Test, database: Database): Promise<void> {
  await database.query(`create role limited login;
    grant all on ayes_keys, ayes_changes, ayes_decisions to limited; grant all on all sequences in schema public to limited`);
  await using limited = await join({ db: database.store({ user: "limited" }) });
  const scene = new Scene(limited);
  await t.rejects(scene.write(), { code: "invalid", message: /may not use them.*ayes migrate/ });
  t.same(existsSync(scene.folder) ? scene.files() : [], [], "no file is written without its deletions");
}

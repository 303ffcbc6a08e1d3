/** A restored or copied database holds the deletions that it has inherited, and a deletion waits for the disk. */

import { cpSync, createReadStream, renameSync, rmSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { Client } from "pg";
import { exported } from "../../../../cli/commands/export/exporter.js";
import { Importer } from "../../../../cli/commands/import/importer.js";
import { objectsIn } from "../../../../cli/commands/import/objects.js";
import { until } from "../../../../cli/terminal/polling.js";
import { customStorage, disk, postgres, type ReturningStore, sqlite } from "../../../../runtime/client.js";
import { readBackup } from "../../../../runtime/cluster/maintenance/backup/backup-format.js";
import { Shell } from "../../../cli/shell.js";
import { generous, join, open } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { type Test, t } from "../../../tap.js";
import { NO_HISTORY, released } from "../../released.js";
import { takeWarning } from "../jobs/warnings.js";
import { expire, inSqlite, png, Scene, temporaryFolder } from "./scene.js";

async function checkCopy(t: Test, original: Scene, key: string, copy: ReturningStore, warns = true): Promise<void> {
  const scene = new Scene(copy, original);
  await scene.expire();
  t.same(scene.files(), [key], "the deletion is held");
  if (warns) await takeWarning(`restored or copied, so the queue ${scene.queue} is paused`);
  await copy.queue(scene.queue).resume();
  t.same(await scene.survivors(), [], "until an operator resumes it");
  await copy.close();
}

t.test("SQLite", { skip: NO_SQLITE }, async (t) => {
  const { app, file } = await inSqlite(t);
  const scene = new Scene(app);
  const key = await scene.write();
  await app.close();
  openSqlite(file).exec(`vacuum into '${file}.copy'`);
  await checkCopy(t, scene, key, await join({ db: sqlite(() => openSqlite(`${file}.copy`)) }));
});

t.test("a SQLite file with the inode of its original", { skip: NO_SQLITE }, async (t) => {
  const { app, file } = await inSqlite(t);
  const scene = new Scene(app);
  const key = await scene.write();
  await app.close();
  openSqlite(file).exec(`vacuum into '${file}.copy'`);
  const [original, copy] = [statSync(file, { bigint: true }), statSync(`${file}.copy`, { bigint: true })];
  if (original.birthtimeNs === 0n) return t.pass("this file system has no birth times");
  // Two volumes can assign the same number, which the stored fingerprints of the copy then have.
  openSqlite(`${file}.copy`).exec(`update ayes_keys set value = replace(value, '"${original.ino}', '"${copy.ino}')`);
  await checkCopy(t, scene, key, await join({ db: sqlite(() => openSqlite(`${file}.copy`)) }));
});

t.test("detectCopies: false pauses nothing, then or later", { skip: NO_SQLITE }, async (t) => {
  const { app, file } = await inSqlite(t);
  const original = new Scene(app);
  const { name } = original.uploads;
  await original.write();
  for (const detectCopies of [false, "no" as never])
    t.throws(() => app.uploads(name, disk(original.folder), { detectCopies }), { message: /detectCopies must be/ });
  await app.close();
  openSqlite(file).exec(`vacuum into '${file}.copy'`);
  for (const detectCopies of [false, true]) {
    await using copy = await join({ db: sqlite(() => openSqlite(`${file}.copy`)) });
    copy.uploads(name, disk(original.folder), { detectCopies });
    const scene = new Scene(copy, original);
    await scene.write();
    await scene.expire("not-kept");
    t.same(scene.files(), []);
  }
});

t.test(
  "neither an upgrade nor maintenance pauses a queue",
  { skip: NO_HISTORY || NO_SQLITE || SKIP.PostgreSQL },
  async (t) => {
    const [old, database] = [await released(), await (await startSqlServer(t, "PostgreSQL")).database()];
    const file = `${temporaryFolder()}/shop.db`;
    const changeOwner = (role: string) => database.query(`create role ${role}; alter table ayes_keys owner to ${role}`);
    for (const isPostgres of [true, false]) {
      const storeOf = (library: typeof old) =>
        isPostgres ? database.store({}, false, library) : library.sqlite(() => openSqlite(file));
      await using earlier = await generous(old.join)({ db: storeOf(old) });
      await earlier.put("creates", "the tables");
      if (isPostgres) await changeOwner("before_upgrade");
      const folder = temporaryFolder();
      const theirs = earlier.uploads("shared", old.disk(folder));
      await theirs.write(png, "");
      await using app = await join({ db: storeOf({ ...old, postgres, sqlite }) });
      const scene = new Scene(app, { folder, uploads: theirs });
      await scene.write();
      await expire(earlier, theirs, "not-kept");
      await scene.uploads.sweep();
      await until("both releases have deleted the files", () => scene.files().length === 0);
      await earlier.close();
      if (isPostgres) await changeOwner("after_upgrade").then(() => database.query("vacuum full"));
      else openSqlite(file).exec("vacuum");
      await scene.write();
      await scene.expire();
      t.same(scene.files(), []);
    }
  },
);

t.test("a data folder is a copy also where its original is out of sight, but not after a rename", async (t) => {
  const folder = temporaryFolder();
  const first = await open({ data: `${folder}/first`, replicas: 1 });
  const original = new Scene(first);
  await original.write();
  await first.close();
  renameSync(`${folder}/first`, `${folder}/data`);
  const renamed = await open({ data: `${folder}/data` });
  const scene = new Scene(renamed, original);
  t.same(await scene.survivors(), []);
  const key = await scene.write();
  await renamed.close();
  cpSync(`${folder}/data`, `${folder}/staging`, { recursive: true, preserveTimestamps: true });
  rmSync(`${folder}/data`, { recursive: true });
  renameSync(`${folder}/staging`, `${folder}/data`);
  await checkCopy(t, scene, key, await open({ data: `${folder}/data` }));
});

for (const way of ["restore", "import"]) {
  t.test(`ayes ${way}`, async (t) => {
    const folder = temporaryFolder();
    const [shell, app] = [new Shell(t, folder), await open({ data: `${folder}/original`, replicas: 1 })];
    const scene = new Scene(app);
    const key = await scene.write();
    await writeFile(`${folder}/backup.ayes`, app.backup());
    await app.close();
    if (way === "restore") await shell.run(["restore", "backup.ayes", "copy"]);
    const copy = await open({ data: `${folder}/${way === "restore" ? "copy" : "empty"}`, replicas: 1 });
    if (way === "import")
      await new Importer(copy, 0).run(objectsIn(exported(readBackup(createReadStream(`${folder}/backup.ayes`)))));
    await checkCopy(t, scene, key, copy, way === "restore");
  });
}

for (const kind of gateSample(sampledKinds("MariaDB"), { first: 1, outerStride: 2 })) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const isPostgres = kind === "PostgreSQL";
    const server = await startSqlServer(
      t,
      kind,
      isPostgres ? { synchronous_commit: "off", wal_writer_delay: "10s" } : {},
    );
    const database = await server.database();
    const app = await join(
      { db: database.store(isPostgres ? { idleTimeoutMillis: 100 } : {}) },
      { log: () => undefined },
    );
    const scene = new Scene(app);
    const key = await scene.write();
    if (isPostgres) {
      let [position, flushed]: unknown[] = [];
      const remove = async (): Promise<void> => {
        flushed = await database.query(`select pg_current_wal_flush_lsn() > '${position}' as is`);
      };
      const uploads = app.uploads("flushed", customStorage({ id: "mine", size: () => 0, delete: remove }));
      await uploads.sweep();
      const transaction = new Client({ connectionString: database.url });
      await transaction.connect();
      await transaction.query("begin");
      await uploads.delete("a.png", { transaction });
      position = (await transaction.query("select pg_current_wal_insert_lsn() as at")).rows[0].at;
      await transaction.query("commit").finally(() => transaction.end());
      await uploads.sweep();
      t.same(flushed, [{ is: true }], "the commit is on disk before its file is deleted");
    }
    await app.close();
    const copy = await server.database(isPostgres ? "template shop1" : "");
    for (const table of isPostgres ? [] : (await database.query("show tables")).flatMap(Object.values))
      await copy.query(`create table ${table} like shop1.${table}; insert into ${table} select * from shop1.${table}`);
    await checkCopy(t, scene, key, await join({ db: copy.store() }, { log: () => undefined }));
  });
}

/** A restored or copied database holds the deletions that it has inherited, and a deletion waits for the disk. */

import { createReadStream } from "node:fs";
import { writeFile } from "node:fs/promises";
import { Client } from "pg";
import { exported } from "../../../cli/commands/export/exporter.js";
import { Importer } from "../../../cli/commands/import/importer.js";
import { objectsIn } from "../../../cli/commands/import/objects.js";
import { customStorage, type Store, sqlite } from "../../../runtime/client.js";
import { readBackup } from "../../../runtime/engines/cluster/maintenance/backup/backup-format.js";
import { Shell } from "../../cli/shell.js";
import { join, open } from "../../fixture.js";
import { SKIP, sampledKinds, startSqlServer } from "../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../servers/sqlite-file.js";
import { type Test, t } from "../../tap.js";
import { takeWarning } from "../jobs/warnings.js";
import { inSqlite, Scene, temporaryFolder } from "./scene.js";

async function checkCopy(t: Test, original: Scene, key: string, copy: Store, warns = true): Promise<void> {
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

for (const way of ["restore", "import"]) {
  t.test(`ayes ${way}`, async (t) => {
    const folder = temporaryFolder();
    const [shell, app] = [new Shell(t, folder), await open({ data: `${folder}/original`, replicas: 1 })];
    const scene = new Scene(app);
    const key = await scene.write();
    await writeFile(`${folder}/backup.ayes`, app.keeping.backup());
    await app.close();
    if (way === "restore") await shell.run(["restore", "backup.ayes", "copy"]);
    const copy = await open({ data: `${folder}/${way === "restore" ? "copy" : "empty"}`, replicas: 1 });
    if (way === "import")
      await new Importer(copy, 0).run(objectsIn(exported(readBackup(createReadStream(`${folder}/backup.ayes`)))));
    await checkCopy(t, scene, key, copy, way === "restore");
  });
}

for (const kind of sampledKinds("MariaDB")) {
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

/** The upgrade of a job table that lacks some of the added columns. */

import { layoutOf } from "../../../../../runtime/addons/databases/layout.js";
import { openSqlEngine } from "../../../../../runtime/addons/sql/engine.js";
import type { Stores } from "../../../../../runtime/api/participants.js";
import { sqlite } from "../../../../../runtime/client.js";
import { newId } from "../../../../../runtime/encoding/ids.js";
import { EngineStore } from "../../../../../runtime/transactions/store.js";
import { join } from "../../../../fixture.js";
import { type Database, SKIP, sampledKinds, startSqlServer } from "../../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { type Test, t } from "../../../../tap.js";
import { begin } from "../tables/scene.js";

const DROPS = ["worker", "traceparent", "max_attempts"].map((column) => `alter table ayes_jobs drop column ${column}`);
const ADDED = ["ayes_jobs.max_attempts", "ayes_jobs.traceparent", "ayes_jobs.worker"];

/** Leaves the waiting job "old" in a table without the columns. */
async function install(stores: Stores, run: (statement: string) => unknown): Promise<void> {
  await using app = await join(stores);
  await app.send("mails", null, { id: "old", replace: true });
  for (const statement of DROPS) await run(statement);
}

/** Runs the old job, and a new one that needs all the columns. */
async function expectColumns(t: Test, stores: Stores, when: string): Promise<void> {
  await using app = await join(stores);
  const [queue, id] = [app.queue("mails"), newId()];
  await queue.send(null, { id, maxAttempts: 7 });
  await queue.drain((job) => job.maxAttempts);
  t.match([await queue.get("old"), await queue.get(id)], [{ state: "done" }, { result: 7, worker: String }], when);
}

async function restrictedUser(database: Database, isPostgres: boolean): Promise<object> {
  const name = isPostgres ? "" : String((await database.query("select database() as name"))[0]?.name);
  await database.query(
    isPostgres
      ? "create role shop login; grant all on all tables in schema public to shop; grant all on all sequences in schema public to shop"
      : `create user shop@localhost; grant select, insert, update, delete on ${name}.* to shop@localhost`,
  );
  return { user: "shop" };
}

for (const kind of sampledKinds("MariaDB")) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const database = await (await startSqlServer(t, kind)).database();
    const stores = (options = {}): Stores => ({ db: database.store(options, true) });
    const layout = layoutOf(stores().db);
    const drop = async () => {
      for (const statement of DROPS) await database.query(statement);
    };
    await install(stores(), database.query);
    const shop = await restrictedUser(database, kind === "PostgreSQL");

    await using command = new EngineStore(await openSqlEngine(stores(), { isLazy: true }));
    const refusal = { code: "invalid", message: /lacks the columns worker, traceparent, max_attempts.*ayes migrate/ };
    await t.rejects(command.queue("mails").list(), refusal, "a command alters no table");
    await t.rejects(join(stores(shop)), refusal);

    t.match(await layout?.migrate({}), { created: ADDED });
    t.match(await layout?.migrate({}), { created: { length: 0 } });
    await expectColumns(t, stores(shop), "after ayes migrate");

    await drop();
    const script = (await layout?.script({})) ?? "";
    for (let run = 0; run < 2; run += 1) await database.query(script);
    await expectColumns(t, stores(shop), "after the printed script");

    await drop();
    const blocker = await begin(t, database);
    await blocker.query("select count(*) from ayes_jobs");
    await using waiting = await join(stores());
    await t.rejects(waiting.queue("mails").counts(), { message: /lock/i }, "a transaction keeps the table locked");
    await blocker.query("commit");
    t.match(await waiting.queue("mails").get("old"), { state: "done" }, "the next use adds the columns");

    await database.query("alter table ayes_jobs drop column max_attempts");
    await expectColumns(t, stores(), "the owner adds a column at startup");
  });
}

t.test("SQLite", { skip: NO_SQLITE }, async (t) => {
  const file = `${temporaryFolder(t)}/shop.db`;
  const stores = (): Stores => ({ db: sqlite(() => openSqlite(file)) });
  const run = (statement: string): void => {
    const db = openSqlite(file);
    db.exec(statement);
    db.close();
  };
  await install(stores(), run);
  await expectColumns(t, stores(), "the columns are added at startup");
  DROPS.forEach(run);
  t.match(await layoutOf(stores().db)?.migrate({}), { created: ADDED });
});

/** The upgrade of a job table that lacks some of the added columns. */

import type { Stores } from "../../../../runtime/api/participants.js";
import { type LogEntry, type Store, sqlite } from "../../../../runtime/client.js";
import { newId } from "../../../../runtime/encoding/ids.js";
import { openSqlEngine } from "../../../../runtime/engines/sql/engine.js";
import { layoutOf } from "../../../../runtime/participants/database/layout.js";
import { EngineStore } from "../../../../runtime/transactions/store.js";
import { join } from "../../../fixture.js";
import { type Database, SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { begin } from "../tables/scene.js";
import { takeWarning } from "../warnings.js";

const DROPS = ["worker", "traceparent", "max_attempts"].map((column) => `alter table ayes_jobs drop column ${column}`);
const ADDED = ["ayes_jobs.max_attempts", "ayes_jobs.traceparent", "ayes_jobs.worker"];

/** Leaves the waiting job "old" in a table without the columns. */
async function install(stores: Stores, run: (statement: string) => unknown): Promise<void> {
  await using app = await join(stores);
  await app.send("mails", null, { id: "old", replace: true });
  for (const statement of DROPS) await run(statement);
}

/** Runs the old job and a new one through a failed attempt. Resolves with whether their workers were recorded. */
async function recordsWorkers(t: Test, app: Store): Promise<boolean> {
  const queue = app.queue("mails");
  const id = newId();
  await queue.send(null, { id, replace: true });
  await queue.drain((job) => job.id === id && job.attempt === 1 && Promise.reject(new Error("no")), { backoffMs: 0 });
  await takeWarning(`job ${id} of queue mails`);
  const jobs = [await queue.get("old"), await queue.get(id)];
  t.match(jobs, [{ state: "done" }, { state: "done", attempt: 2 }], "no job is stranded");
  return jobs[1]?.worker !== undefined && jobs[1].errors[0]?.worker !== undefined;
}

/** Resolves with whether workers are recorded, and with the warnings about the columns. */
async function start(t: Test, stores: Stores): Promise<[boolean, string[]]> {
  const entries: LogEntry[] = [];
  await using app = await join(stores, { log: (entry) => void entries.push(entry) });
  const records = await recordsWorkers(t, app);
  return [records, entries.filter(({ event }) => event === "job-columns-missing").map(({ says }) => says)];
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
    t.match(await command.queue("mails").list(), [{ id: "old" }], "a command reads the old table");
    t.match(await start(t, stores(shop)), [false, { length: 1, 0: /could not add.*ayes migrate --url URL/ }]);

    t.match(await layout?.migrate({}), { created: ADDED });
    t.match(await layout?.migrate({}), { created: { length: 0 } });
    t.strictSame(await start(t, stores(shop)), [true, []], "after ayes migrate");

    await drop();
    const script = (await layout?.script({})) ?? "";
    for (let run = 0; run < 2; run += 1) await database.query(script);
    t.strictSame(await start(t, stores(shop)), [true, []], "after the printed script");

    await drop();
    const blocker = await begin(t, database);
    await blocker.query("select count(*) from ayes_jobs");
    t.match(await start(t, stores()), [false, [/tries again/]], "a transaction that locks the table stops no job");
    await blocker.query("commit");
    t.strictSame(await start(t, stores()), [true, []], "the owner adds the columns at startup");

    await database.query("alter table ayes_jobs drop column max_attempts");
    t.strictSame(await start(t, stores(shop)), [true, []], "the table of the previous release loses nothing");
    await using sender = await join(stores(shop), { aborts: "throw" });
    await using worker = await join(stores(shop));
    const queue = sender.queue("once");
    const [refused, plain] = [queue.send(1, { maxAttempts: 1 }), queue.send(2)];
    await t.rejects(refused, { code: "invalid", message: /ayes migrate/ });
    await plain;
    t.match(await worker.queue("once").drain((job) => job.progress(1)), { done: 1 });
    t.match(await layout?.migrate({}), { created: ["ayes_jobs.max_attempts"] });
    const id = await queue.send(1, { maxAttempts: 1 });
    await worker.queue("once").drain((job) => job.maxAttempts);
    t.equal(await queue.result(id), 1, "running processes use the column at once");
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
  t.strictSame(await start(t, stores()), [true, []]);
  DROPS.forEach(run);
  t.match(await layoutOf(stores().db)?.migrate({}), { created: ADDED });
});

/** `ayes migrate --schema` moves existing tables, and no process can start a second installation in their place. */

import { until } from "../../../../../../cli/terminal/polling.js";
import { type AyesError, postgres } from "../../../../../../runtime/client.js";
import { newId } from "../../../../../../runtime/encoding/ids.js";
import { join } from "../../../../../fixture.js";
import { NO_POSTGRES } from "../../../../../servers/postgres-server.js";
import { t } from "../../../../../tap.js";
import { NO_HISTORY, released } from "../../../../released.js";
import { firstJob, startDatabases, TABLES } from "./databases.js";

const quiet = () => undefined;

/** The words after `ayes` of the command in the refusal. The URL comes from the environment. */
async function commandIn(joining: Promise<unknown>): Promise<string> {
  const { message } = (await joining.catch((error) => error)) as AyesError;
  return String(/ayes (migrate .*)$/.exec(message)?.[1]).replace(' --url "$DATABASE_URL"', "");
}

t.test("PostgreSQL", { skip: NO_POSTGRES || NO_HISTORY }, async (t) => {
  const [create, old] = await Promise.all([startDatabases(t), released()]);

  await t.test("keys, jobs, the scope and an in-doubt transaction of the last release survive", async (t) => {
    const db = await create(t);
    await db.query("create table orders (item text)");
    const running = await old.join({ db: old.postgres(db.pool) }, { aborts: "throw", log: quiet });
    await running.put("a", 1);
    await running.send("mails", 7);
    const { position } = await running.get("a");
    await running.close();
    const [{ said: scope }] = await db.query("select said from ayes_decisions where txn = 'scope'");
    const txn = newId();
    await db.query(`begin; insert into orders values ('tea'); prepare transaction 'ayes:${scope}:1:${txn}:db'`);
    await db.query(`insert into ayes_decisions values ('${txn}', 'committed db')`);

    const command = await commandIn(db.join("ayes"));
    t.equal(command, "migrate --schema ayes");
    t.same(await db.schemas(), ["public"], "the refusal has created nothing");
    t.match(await db.ayes(command), { code: 0, out: /^moved the tables from the schema public to ayes\n/ });
    t.same([await db.schemas(), await db.tablesIn("ayes")], [["ayes"], TABLES]);
    t.match(await db.ayes(command), { code: 0, out: /already up to date/ });

    const app = await db.join("ayes");
    await until("the transaction is committed", async () => (await db.query("select from orders")).length === 1);
    await app.put("a", 2);
    t.match((await app.changes({ since: position, prefix: "a" })).events, [{ changes: [{ value: 2 }] }]);
    t.equal(await firstJob(app, "mails"), 7);
    t.equal((await (await db.join()).get("a")).value, 2, "the default finds that schema");
  });

  await t.test("processes without the option fail after the move", async (t) => {
    const db = await create(t);
    await db.beginInPublic();
    const options = { aborts: "throw", log: quiet } as const;
    const starts = [
      () => old.join({ db: old.postgres(db.pool) }, options),
      () => join({ db: postgres(db.pool) }, options),
    ];
    const [idle, busy] = [
      await Promise.all(starts.map((start) => start())),
      await Promise.all(starts.map((start) => start())),
    ];
    for (const app of busy) await app.put("a", 1);
    t.match(await db.ayes("migrate --schema jobs"), { code: 0 });
    for (const app of [...idle, ...busy]) {
      await t.rejects(app.put("a", 2), /ayes_|moved to the schema/);
      await t.rejects(app.send("mails", 1), /ayes_|moved to the schema/);
      await app.close();
    }
    await t.rejects(old.join({ db: old.postgres(db.pool) }, options), /moved to the schema/);
    const message = /moved to the schema "jobs".*Pass \{ schema: "jobs" \}/;
    await t.rejects(db.join(), { code: "invalid", message });
    await t.rejects(db.join("public"), { code: "invalid", message });
    t.match(await db.ayes("migrate"), { code: 2, err: /--schema jobs/ });
    t.same(await db.schemas(), ["jobs"]);

    t.match(await db.ayes("migrate --schema public --from jobs"), { code: 0 }, "the move can be undone");
    t.same(await db.schemas(), ["public"]);
    t.equal((await (await db.join()).get("a")).value, 1);
  });

  await t.test("the command names the old schema and the role where its owner could not know them", async (t) => {
    const db = await create(t);
    await db.query("create schema tenant; grant usage on schema tenant to clerk");
    const clerk = { user: "clerk", options: "-c search_path=tenant" };
    await (await db.join(undefined, { options: clerk.options })).put("a", 1);
    const command = await commandIn(db.join("ayes", clerk));
    t.equal(command, "migrate --schema ayes --from tenant --grant clerk");
    t.match(await db.ayes("migrate --schema ayes --from typo"), { code: 2, err: /it has no tables of Ayes/ });
    t.same(await db.schemas(), ["tenant"]);
    t.match(await db.ayes(command), { code: 0 });
    t.equal((await (await db.join("ayes", clerk)).get("a")).value, 1);
  });

  await t.test("the roles that could use the old tables can use the new schema and the new tables", async (t) => {
    const db = await create(t);
    const running = await old.join({ db: old.postgres(db.pool) }, { log: quiet });
    await running.put("a", 1);
    await running.close();
    await db.query("grant all on all tables in schema public to clerk; grant all on ayes_changes_number_seq to clerk");
    const AYES_URL = db.url.replace("//owner@", "//ayes@");
    t.match(await db.ayes("migrate --schema ayes", { AYES_URL }), { code: 0 }, "an administrator migrates");
    for (const user of ["owner", "clerk"]) {
      const app = await db.join("ayes", { user });
      await db.poolOf({ user }).query(`select ayes.send('${user}', '7')`);
      t.equal(await firstJob(app, user), 7);
    }
  });

  await t.test("a database that only decides gets no tables for keys", async (t) => {
    const db = await create(t);
    await db.beginInPublic();
    await postgres(db.pool, { decides: true }).scope();
    t.match(await db.ayes(await commandIn(db.join("ayes"))), { code: 0 });
    t.same(await db.tablesIn("ayes"), ["ayes_decisions"]);
  });

  await t.test("the printed script moves the tables too", async (t) => {
    const [empty, db] = [await create(t), await create(t)];
    await db.beginInPublic();
    await (await db.join(undefined, {}, quiet)).put("a", 1);
    await db.query((await empty.ayes("migrate --schema ayes --print")).out);
    t.equal((await (await db.join("ayes")).get("a")).value, 1);
  });

  await t.test("a prepared transaction that has written keys prevents the move, and nothing changes", async (t) => {
    const db = await create(t);
    await db.beginInPublic();
    await (await db.join()).put("a", 1);
    await db.query("begin; delete from ayes_keys; prepare transaction 'stuck'");
    t.match(await db.ayes("migrate --schema ayes"), { code: 1, err: /Nothing was changed.*ayes doubt/s });
    await db.query("rollback prepared 'stuck'");
    t.same(await db.schemas(), ["public"]);
  });
});

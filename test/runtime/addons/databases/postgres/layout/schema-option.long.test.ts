/** The option `schema` keeps everything of Ayes in that schema, and its absence is reported where it causes trouble. */

import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import type { LogEntry } from "../../../../../../runtime/api/log.js";
import { type AyesError, mysql, pglite, postgres, sqlite } from "../../../../../../runtime/client.js";
import { connect, join, open } from "../../../../../fixture.js";
import { gateSample } from "../../../../../sample.js";
import { EtcdServer, NO_ETCD } from "../../../../../servers/etcd-server.js";
import { NO_PGLITE, newPglite } from "../../../../../servers/pglite-folder.js";
import { NO_POSTGRES } from "../../../../../servers/postgres-server.js";
import { t } from "../../../../../tap.js";
import { firstJob, startDatabases, TABLES } from "./databases.js";

t.test("other databases and unusable names are refused", async (t) => {
  const [pool, other] = [new Pool(), createPool({})];
  t.teardown(() => Promise.all([pool.end(), other.end()]));
  const refusal = { code: "invalid", message: /does not support the option schema/ };
  t.throws(() => mysql(other, { schema: "ayes" } as never), refusal);
  t.throws(() => sqlite("shop.db", { schema: "ayes" } as never), refusal);
  for (const schema of ["", 'a"b', "a'b", "a?", "$1", "a.b", "a b", "größe", "pg_jobs", "a".repeat(64), 7, null]) {
    t.throws(() => postgres(pool, { schema: schema as string }), { code: "invalid", message: /not a valid name/ });
  }
});

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const create = await startDatabases(t);

  for (const schema of gateSample(["ayes", "My-Jobs", "user", "7"])) {
    await t.test(`join creates everything in the schema ${schema}, whatever the search_path`, async (t) => {
      const db = await create(t);
      const app = await db.join(schema, { options: "-c search_path=nowhere" });
      t.same([await db.schemas(), await db.tablesIn(schema)], [[schema], TABLES], "before the first use");
      await app.put("a", 1);
      t.match(await db.query(`select name from "${schema}".ayes_keys`), [{ name: "a" }]);
      t.equal(
        (await db.query("select from pg_proc where proname ~ '^ayes_write'")).length,
        1,
        "and no second function",
      );
      await db.query(`select "${schema}".send('mails', '{"order": 7}')`);
      t.same(await firstJob(app, "mails"), { order: 7 });
    });
  }

  await t.test("instances that start at the same time share one installation", async (t) => {
    const db = await create(t);
    const apps = await Promise.all(Array.from({ length: 8 }, () => db.join("ayes")));
    t.same(await db.tablesIn("ayes"), TABLES);
    await Promise.all(apps.map((app) => app.transaction((t) => t.add("count", 1))));
    t.equal((await apps[0]?.get("count"))?.value, 8);
  });

  await t.test("two schemas are independent, also if the role has the name of one", async (t) => {
    const db = await create(t);
    const [one, other] = [await db.join("owner"), await db.join("other")];
    await Promise.all([one.put("a", 1), other.put("a", 2), one.send("mails", 1), other.send("mails", 2)]);
    t.same([(await one.get("a")).value, (await other.get("a")).value], [1, 2]);
    t.same([await firstJob(other, "mails"), await firstJob(one, "mails")], [2, 1]);
  });

  await t.test("of two databases, only one gets the tables for keys", async (t) => {
    const [orders, stock] = [await create(t), await create(t)];
    for (const _ of ["first start", "second start"]) {
      const stores = {
        orders: postgres(orders.pool, { schema: "ayes" }),
        stock: postgres(stock.pool, { schema: "ayes", decides: true }),
      };
      await using app = await join(stores, { aborts: "throw" });
      await app.transaction((t) => t.add("starts", 1));
    }
    t.same([await orders.schemas(), await stock.tablesIn("ayes")], [[], TABLES]);
  });

  await t.test("a participant of a cluster has only its decision log there", async (t) => {
    const db = await create(t);
    const stores = { db: postgres(db.pool, { schema: "ayes", decides: true }) };
    await using app = await open({ temporary: true, replicas: 1, aborts: "throw", stores });
    await app.transaction(async (t) => {
      await (await t.join("db")).query("create table orders ()");
      t.put("a", 1);
    });
    t.same([await db.tablesIn("ayes"), await db.tablesIn("public")], [["ayes_decisions"], ["orders"]]);
  });

  await t.test("and so has a participant of etcd", { skip: NO_ETCD }, async (t) => {
    const [db, etcd] = [await create(t), await EtcdServer.start()];
    t.teardown(() => etcd.stop());
    const stores = { db: postgres(db.pool, { schema: "ayes", decides: true }) };
    await using app = await connect(etcd.url(), { aborts: "throw", stores });
    await app.transaction(async (t) => void (await (await t.join("db")).query("create table orders ()")));
    t.same([await db.tablesIn("ayes"), await db.tablesIn("public")], [["ayes_decisions"], ["orders"]]);
  });

  await t.test("a role needs no privilege on the database if the schema exists", async (t) => {
    const db = await create(t);
    await db.query("create schema ayes");
    const message = /does not let the role "clerk" use the schema "ayes".*--schema ayes --grant clerk/;
    await t.rejects(db.join("ayes", { user: "clerk" }), { code: "invalid", message });
    await db.query("grant usage, create on schema ayes to clerk");
    await db.join("ayes", { user: "clerk" });
    t.same(await db.tablesIn("ayes"), TABLES);
  });

  await t.test("a role that may create nothing gets all SQL in one error", async (t) => {
    const db = await create(t);
    const { message } = (await db.join("ayes", { user: "clerk" }).catch((error) => error)) as AyesError;
    t.match(message, /`ayes migrate --url URL --schema ayes --grant clerk`/);
    await db.query(message.slice(message.indexOf("create schema")));
    const app = await db.join("ayes", { user: "clerk" });
    await db.poolOf({ user: "clerk" }).query("select ayes.send('mails', '1')");
    t.equal(await firstJob(app, "mails"), 1);
  });

  await t.test("the application's own function send stays", async (t) => {
    const db = await create(t);
    await db.query("create function send(text, jsonb) returns text return 'mine'");
    await db.join("public");
    t.same(await db.query("select send('mails', '1')"), [{ send: "mine" }]);
  });

  for (const [says, setup] of [
    [/Prisma manages/, "create table _prisma_migrations ()"],
    [/Drizzle manages/, "create schema drizzle create table __drizzle_migrations ()"],
  ] as const) {
    await t.test(`without the option, it warns once that ${says.source} the schema`, async (t) => {
      const db = await create(t);
      await db.query(setup);
      await db.beginInPublic();
      const entries: LogEntry[] = [];
      const log = (entry: LogEntry) => void (entry.event === "store-schema" && entries.push(entry));
      await using _ = await open({ temporary: true, replicas: 1, log, stores: { db: postgres(db.pool) } });
      t.same(entries, [], "a database that only prepares has no tables");
      await (await db.join(undefined, {}, log)).put("a", 1);
      await db.join("public", {}, log);
      t.match(entries, [{ event: "store-schema", says }]);
      t.equal(entries.length, 1);
    });
  }

  await t.test("without a log, the warning is a process warning", async (t) => {
    const db = await create(t);
    await db.join("ayes");
    await db.beginInPublic();
    const emitted = t.capture(process, "emitWarning");
    await db.join();
    await db.join();
    const warnings = emitted.args();
    t.match(warnings, [[/another installation in the schema "ayes"/, { code: "AYES_SCHEMA" }]]);
    t.equal(warnings.length, 1);
  });

  await t.test("commands take --schema, and say where the tables are", async (t) => {
    const db = await create(t);
    await (await db.join("jobs")).put("a", 1);
    const commands = ["get a", "exec keys", "repl", "export", "import", "jobs", "jobs send mails 1", "doubt"];
    for (const command of gateSample(commands, { stride: 3 })) {
      const said = { code: 2, err: /has them in the schema "jobs".*--schema jobs/ };
      t.match(await db.ayes(command, { AYES_URL: `${db.url}&schema=jobs` }), said, command);
      const ended = command === "import" ? { code: 2, err: /^error: the input is empty.*\n$/ } : { code: 0, err: /^$/ };
      t.match(await db.ayes(`${command} --schema jobs`), ended, command);
    }
    t.match(await db.ayes("get a", { AYES_SCHEMA: "jobs" }), { code: 0, out: "1\n" });
    t.match(await db.ayes("jobs --schema typo"), { code: 2, err: /has them in the schema "jobs"/ });
    t.same(await db.schemas(), ["jobs"]);
    for (const command of gateSample([
      "get a -u sqlite://shop.db",
      "repl http://127.0.0.1:1",
      "export .",
      "verify .",
      "compact .",
    ])) {
      t.match(await db.ayes(`${command} --schema jobs`), { code: 2, err: /only with a PostgreSQL URL/ }, command);
    }
  });

  await t.test("the default is refused next to an installation on another search_path", async (t) => {
    const db = await create(t);
    await db.query("create schema shop");
    await (await db.join(undefined, { options: "-c search_path=shop" })).put("a", 1);
    const refusal = { code: "invalid", message: /schema "shop". Nothing was written.*separate installation/ };
    await t.rejects(db.join(), refusal);
    await t.rejects(db.join(undefined, { user: "ayes" }), refusal, "also for a role whose default is public");
    for (const command of gateSample(["put a 2", "jobs send mails 1", "migrate", "migrate --print"])) {
      t.match(await db.ayes(command), { code: 2, err: /"shop". Nothing was written.*--schema shop/s }, command);
    }
    t.same(await db.schemas(), ["shop"]);
    t.equal((await (await db.join("shop")).get("a")).value, 1, "the advice leads to the keys");
  });

  await t.test("a search_path that includes public still finds the default installation", async (t) => {
    const db = await create(t);
    await (await db.join()).put("a", 1);
    await db.query("create schema annex");
    const read = async (path: string) =>
      (await db.join(undefined, { options: `-c search_path=${path}` }, () => undefined)).get("a");
    t.equal((await read("annex,public")).value, 1);
    t.equal((await read("annex")).value, undefined, "a tenant has its own keys");
  });

  await t.test("tenants and an existing default installation work next to each other", async (t) => {
    const db = await create(t);
    await db.query("create schema one; create schema two; create schema three");
    const tenant = (name: string) => db.join(undefined, { options: `-c search_path=${name},public` }, () => undefined);
    await (await tenant("one")).put("a", 1);
    await (await tenant("two")).put("a", 2);
    t.match(await db.ayes("put a 3", { AYES_URL: `${db.url}&options=-c%20search_path%3Dthree` }), { code: 0 });
    await (await db.join("ayes")).put("a", 4);
    const apps = [await tenant("one"), await tenant("two"), await tenant("three"), await db.join()];
    t.same(await Promise.all(apps.map(async (app) => (await app.get("a")).value)), [1, 2, 3, 4]);
    t.match(await db.ayes("get a"), { code: 0, out: "4\n", err: /^$/ });
  });

  await t.test(
    "without the option, all processes and commands share one installation in the schema ayes",
    async (t) => {
      const db = await create(t);
      await db.query("alter default privileges in schema public grant all on tables to clerk");
      const apps = await Promise.all([undefined, undefined, "ayes", undefined].map((schema) => db.join(schema)));
      await Promise.all(apps.map((app) => app.transaction((t) => t.add("count", 1))));
      t.match(await db.ayes("get count"), { code: 0, out: "4\n", err: /^$/ });
      t.same([await db.schemas(), await db.tablesIn("public")], [["ayes"], []]);
      await t.rejects(db.poolOf({ user: "clerk" }).query("select from ayes.ayes_keys"), /permission denied/);
      await db.query("drop schema ayes cascade");
      t.match(await db.ayes("migrate"), { code: 0 }, "it can be created again");
      t.same(await db.tablesIn("ayes"), TABLES);
    },
  );

  await t.test("an installation in public stays there, also for a printed migration", async (t) => {
    const [db, empty] = [await create(t), await create(t)];
    await db.beginInPublic();
    await (await db.join()).put("a", 1);
    t.match(await db.ayes("migrate"), { code: 0 });
    await t.rejects(db.query((await empty.ayes("migrate --print")).out), /are in the schema public/);
    t.same(await db.schemas(), ["public"]);
  });

  await t.test("a migration that was printed for public names the schema of a new installation", async (t) => {
    const [db, older] = [await create(t), await create(t)];
    await older.beginInPublic();
    const scriptOf = async (flags = "") => (await older.ayes(`migrate --print${flags}`)).out;
    await (await db.join()).put("a", 1);
    const refusal = /are in the schema ayes, so print this script with --schema ayes/;
    await t.rejects(db.query(await scriptOf()), refusal);
    await t.rejects(db.query(await scriptOf(" --schema public")), refusal);
    await t.rejects(db.join("public"), { code: "invalid", message: /Pass \{ schema: "ayes" \}/ });
    t.same(await db.schemas(), ["ayes"]);
    await db.query(await scriptOf(" --schema ayes"));
    t.equal((await (await db.join()).get("a")).value, 1, "the advice leads to the keys");
    const named = await create(t);
    await named.join("ayes");
    await t.rejects(named.query(await scriptOf()), refusal);
    await named.query(await scriptOf(" --schema public"));
    t.same(await named.schemas(), ["ayes", "public"], "a second installation is possible on request");
  });

  await t.test("the default is refused next to an installation that the option has placed", async (t) => {
    const db = await create(t);
    await db.join("jobs");
    await t.rejects(db.join(), { code: "invalid", message: /schema "jobs".*separate installation/ });
    t.same(await db.schemas(), ["jobs"]);
  });

  await t.test("the schema ayes never hides the tables of a role of that name", async (t) => {
    const db = await create(t);
    await (await db.join(undefined, { user: "ayes" })).put("a", 1);
    t.same(await db.schemas(), ["public"]);
  });
});

t.test("PGlite", { skip: NO_PGLITE }, async (t) => {
  const db = await newPglite();
  t.teardown(() => db.close());
  await using app = await join({ db: pglite(db, { schema: "ayes" }) }, { aborts: "throw" });
  await db.query("select ayes.send('mails', '7')");
  t.equal(await firstJob(app, "mails"), 7);
  t.same((await db.query("select distinct schemaname from pg_tables where tablename ~ '^ayes_'")).rows, [
    { schemaname: "ayes" },
  ]);
});

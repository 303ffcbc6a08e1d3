/** What an administrator or a migration changes under a running process: the process continues, or says what is wrong. */

import { until } from "../../../../cli/terminal/polling.js";
import type { LogEntry } from "../../../../runtime/client.js";
import { defaultDeadlines, GENEROUS } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { t } from "../../../tap.js";
import { PlainStore } from "../../participants/memory-participant.js";

for (const kind of gateSample(sampledKinds("MySQL"), { outerStride: 2 })) {
  const isPostgres = kind === "PostgreSQL";
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);

    await t.test("the tables are emptied, and the function is dropped", async (t) => {
      const database = await server.database();
      await using shop = await defaultDeadlines.join({ db: database.store({}, true) }, { aborts: "throw" });
      await shop.put("a", 1);
      const functions = () =>
        database.query("select oid::regprocedure::text as name from pg_proc where proname like 'ayes%'");
      if (isPostgres) for (const { name } of await functions()) await database.query(`drop routine ${name}`);
      const tables = ["keys", "changes", "decisions", ...(isPostgres ? [] : ["locks"])];
      for (const table of tables) await database.query(`truncate ayes_${table}`);
      await using fresh = await defaultDeadlines.join({ db: database.store() }, { aborts: "throw" });
      const scopeOf = async (store: typeof shop) => (await store.changes()).position.split(".")[0];
      if (!isPostgres) await fresh.get("a").then(() => database.query("truncate ayes_locks; truncate ayes_changes"));
      await until("both agree on the scope", async () => (await scopeOf(shop)) === (await scopeOf(fresh)));
      const { position } = await fresh.changes();
      await shop.put("b", 2, GENEROUS);
      t.match((await shop.changes({ since: position, ...GENEROUS })).events, [{ changes: [{ key: "b" }] }]);
      if (!isPostgres) t.same(await database.query("select count(*) as n from ayes_locks"), [{ n: 4096 }]);
    });

    await t.test("the tables are dropped and created again", async (t) => {
      const database = await server.database();
      await using shop = await defaultDeadlines.join({ db: database.store({}, true) }, { aborts: "throw" });
      await shop.put("a", 1);
      await database.query(`drop table ayes_keys, ayes_changes, ayes_decisions${isPostgres ? "" : ", ayes_locks"}`);
      await using fresh = await defaultDeadlines.join({ db: database.store() }, { aborts: "throw" });
      await fresh.put("b", 1, GENEROUS);
      await shop.update<number>("b", (count = 0) => count + 1, GENEROUS);
      t.same(
        (await fresh.read(["a", "b"], GENEROUS)).map(({ value }) => value),
        [undefined, 2],
      );
    });

    await t.test("a commit is in flight before the first change, and statements have a short timeout", async (t) => {
      const [database, deciding] = [await server.database(), await server.database()];
      const [keys, slow] = [database.store(), new PlainStore()];
      await using first = await defaultDeadlines.join({ keys });
      await first.put("a", 1);
      await database.query("delete from ayes_changes");
      await using shop = await defaultDeadlines.join({ keys, slow, decider: deciding.store({}, true) });
      let vote = () => {};
      slow.trouble.set(
        "promise",
        () =>
          new Promise((resolve) => {
            vote = resolve;
          }),
      );
      const late = shop.transaction(async (t) => {
        (await t.join("slow")).set("order", 1);
        t.put("late", 1);
      }, GENEROUS);
      await until("the keys are prepared", async () => (await keys.prepared()).length > 0);
      await first.put("early", 1, GENEROUS);
      const impatient = database.store(isPostgres ? { statement_timeout: 900 } : {});
      await using fresh = await defaultDeadlines.join({ keys: impatient });
      const { value, position } = await fresh.get("late", GENEROUS);
      vote();
      t.match([value, await late], [undefined, { outcome: "committed" }]);
      const { events } = await fresh.changes({ since: String(position), ...GENEROUS });
      t.same(
        events.map(({ changes }) => changes[0]?.key),
        ["late"],
      );
    });

    await t.test("a background task that fails is logged once", async (t) => {
      const database = await server.database();
      const log: LogEntry[] = [];
      await using shop = await defaultDeadlines.join({ db: database.store() }, { log: (entry) => log.push(entry) });
      await shop.put("a", 1);
      await database.query("drop table ayes_keys");
      const failures = () => log.filter(({ event }) => event === "background-failed");
      await until("the failure is logged", () => failures().length > 0);
      t.match(failures(), [{ level: "warn", says: /"db": key maintenance failed.*ayes_keys/ }]);
      t.match(await shop.put("a", 2), { outcome: "aborted", why: { detail: /ayes_keys/ } });
    });

    await t.test(
      "a database that becomes read-only refuses without a retry, and is used again afterwards",
      async (t) => {
        const database = await server.database();
        await database.query("create table orders (id int)");
        const [{ name } = {}] = await database.query(
          `select ${isPostgres ? "current_database()" : "database()"} as name`,
        );
        const admin = isPostgres ? await server.database() : database;
        const setReadOnly = async (value: string) => {
          if (!isPostgres) return admin.query(`set global read_only = ${value}`);
          await admin.query(`alter database ${name} set default_transaction_read_only = ${value}`);
          if (value === "on")
            await admin.query(
              `select pg_terminate_backend(pid, 60000) from pg_stat_activity where datname = '${name}'`,
            );
        };
        await using shop = await defaultDeadlines.join({ db: database.store() });
        await shop.put("a", 1);
        await setReadOnly("on");
        // A commit over a connection that was just closed would have an unknown outcome.
        await shop.get("a", GENEROUS).catch(() => undefined);
        const refused = { outcome: "aborted", why: { code: "store-away", detail: /database "db" is read-only/ } };
        t.match(await shop.send("mails", 1), refused);
        const order = () =>
          shop.transaction(
            async (t) => void (await (await t.join("db")).query("insert into orders values (1)")),
            GENEROUS,
          );
        t.match(await order(), { ...refused, attempts: 1 });
        await setReadOnly("off");
        await until("an order commits", async () => (await order()).outcome === "committed");
      },
    );

    await t.test("a frozen transaction loses its locks after its deadline", async (t) => {
      const database = await server.database();
      await database.query("create table stock (id int primary key, n int); insert into stock values (1, 9)");
      // Nothing in this process ends the branch, so the server must.
      const { decider } = database.store();
      const branch = await decider?.begin("frozen", { deadlineMs: 5000 });
      t.teardown(() => branch?.end());
      await branch?.handle.query("update stock set n = 0");
      await database.query("update stock set n = n - 1");
      t.same(await database.query("select n from stock"), [{ n: 8 }]);
    });
  });
}

t.test("PostgreSQL, for a role with the documented privileges", { skip: SKIP.PostgreSQL }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  await (await server.database()).query("create role clerk login");
  const migrated = async () => {
    const database = await server.database();
    await using owner = await defaultDeadlines.join({ db: database.store() }, { aborts: "throw" });
    await owner.put("a", 1);
    await database.query(`grant select, insert, update, delete on all tables in schema public to clerk;
      grant usage on ayes_changes_number_seq to clerk`);
    return { database, open: () => defaultDeadlines.join({ db: database.store({ user: "clerk" }) }) };
  };

  await t.test("row-level security", async (t) => {
    const { database, open } = await migrated();
    await using running = await open();
    await running.get("a");
    await database.query(`alter table ayes_keys enable row level security;
      create policy reads on ayes_keys for select using (true); create policy inserts on ayes_keys for insert with check (true)`);
    const deleting = await running.del("a").catch((error) => error);
    t.match(deleting.why?.detail, /row-level security/, "a delete without effect does not commit");
    await using started = await open();
    await t.rejects(started.get("a"), { code: "invalid", message: /alter table ayes_keys disable row level security/ });
    await database.query("create policy everything on ayes_keys to clerk using (true)");
    for (const shop of [started, running]) {
      await until(
        "keys can be used",
        async () => (await shop.del("a").catch(() => undefined))?.outcome === "committed",
      );
    }
    t.same(await database.query("select name from ayes_keys"), []);
  });

  await t.test("a role that only reads can read keys in a snapshot", async (t) => {
    const { database, open } = await migrated();
    await database.query(`revoke insert, update, delete on all tables in schema public from clerk;
      revoke usage on ayes_changes_number_seq from clerk`);
    await using shop = await open();
    const read = shop.transaction(
      (t) => t.join("db", { isolation: "repeatable read" }).then(() => t.get("a")),
      GENEROUS,
    );
    t.match(await read, { outcome: "committed", value: { value: 1 } });
  });

  await t.test("an identity column needs no privilege on its sequence", async (t) => {
    const { database, open } = await migrated();
    await database.query(`drop sequence ayes_changes_number_seq cascade;
      alter table ayes_changes alter number add generated always as identity (start 100)`);
    await using shop = await open();
    t.match(await shop.put("a", 2, GENEROUS), { outcome: "committed", position: /\.100$/ });
  });

  await t.test("a sequence that is behind", async (t) => {
    const { database, open } = await migrated();
    await using shop = await open();
    await database.query("insert into ayes_changes select 5000, '', '', max(made) from ayes_changes");
    t.match(await shop.put("a", 2, GENEROUS), { outcome: "committed", position: /\.500[1-9]$/ });
    await database.query("insert into ayes_changes select 10 ^ 12, '', '', max(made) from ayes_changes");
    const refusal = await shop.put("a", 3, GENEROUS);
    t.match(refusal, { outcome: "aborted", why: { detail: /ayes_changes_number_seq/ } });
    await database.query(/select setval.*/.exec(String(Object(refusal).why?.next))?.[0] ?? "no advice");
    t.match(await shop.put("a", 3, GENEROUS), { outcome: "committed" });
  });
});

t.test("the stored function is created again", { skip: SKIP.PostgreSQL }, async (t) => {
  const database = await (await startSqlServer(t, "PostgreSQL")).database();
  await using shop = await defaultDeadlines.join({ db: database.store() }, { aborts: "throw" });
  await shop.put("a", 1);
  const functions = () =>
    database.query("select oid::regprocedure::text as name from pg_proc where proname like 'ayes%'");
  for (const { name } of await functions()) await database.query(`drop routine ${name}`);
  await shop.transaction((t) => t.add("a", 1), GENEROUS);
  t.equal((await shop.get("a")).value, 2);
  await t.resolves(until("it is there", async () => (await functions()).length === 1));
});

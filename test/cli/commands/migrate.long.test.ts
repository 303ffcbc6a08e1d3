/** `ayes migrate` in every database, and the refusal of a newer table layout. */

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { type Stores, sqlite } from "../../../runtime/client.js";
import { join } from "../../fixture.js";
import { skipWithout } from "../../requirements.js";
import { firstJob } from "../../runtime/addons/databases/postgres/layout/databases.js";
import { gateSample } from "../../sample.js";
import { type Kind, SKIP, type SqlServer, sampledKinds, startSqlServer } from "../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../servers/sqlite-file.js";
import { temporaryFolder } from "../../storage/folder.js";
import { startsWith, type Test, t } from "../../tap.js";
import { runAyes } from "../ayes.js";
import { repeater } from "../repeater.js";

type Subject = {
  url: string;
  store(): Stores[string];
  run(text: string): Promise<unknown>;
  tables(): Promise<string[]>;
  /** The database's own client, which reads a script from its standard input. */
  client: string[];
};

const folder = temporaryFolder(t);
mkdirSync(`${folder}/node_modules`);
// It has the same calls, and needs no compiler.
const driver = JSON.stringify(createRequire(import.meta.url).resolve("libsql"));
writeFileSync(`${folder}/node_modules/better-sqlite3.js`, `module.exports = require(${driver});`);

const repeated = repeater(t, folder);

function ayes({ url }: Pick<Subject, "url">, words: string) {
  return repeated([...words.split(" "), "--url", url]);
}

function skipWithoutClient(name: string): string | false {
  return skipWithout(name, spawnSync(name, ["--version"]).status === 0);
}

async function onServer(server: SqlServer, kind: Kind): Promise<Subject> {
  const { url, store, query } = await server.database();
  const here = kind === "PostgreSQL" ? "current_schema()" : "database()";
  const listing = `select table_name as name from information_schema.tables where table_schema = ${here} order by 1`;
  const client =
    kind === "PostgreSQL"
      ? ["psql", "-X", "-v", "ON_ERROR_STOP=1", url]
      : ["mysql", "--no-defaults", "-uroot", "-S", `${server.process.folder}/socket`, new URL(url).pathname.slice(1)];
  return { url, store, run: query, tables: async () => (await query(listing)).map(({ name }) => String(name)), client };
}

function inFile(t: Test): Subject {
  const file = `${temporaryFolder(t)}/shop.db`;
  const using = async <T>(use: (db: ReturnType<typeof openSqlite>) => T): Promise<T> => {
    const db = openSqlite(file);
    try {
      return use(db);
    } finally {
      db.close();
    }
  };
  const listing = "select name from sqlite_master where type = 'table' order by 1";
  const names = () =>
    using((db) =>
      db
        .prepare(listing)
        .all()
        .map((row) => (row as { name: string }).name),
    );
  return {
    url: `sqlite://${file}`,
    store: () => sqlite(() => openSqlite(file)),
    run: (text) => using((db) => db.exec(text)),
    tables: async () => (existsSync(file) ? names() : []),
    client: ["sqlite3", "-bail", file],
  };
}

async function use(t: Test, db: Stores[string]): Promise<void> {
  await using app = await join({ db }, { aborts: "throw" });
  await app.transaction(async (t) => {
    t.add("count", 1);
    t.send("mails", 7);
  });
  t.equal(await firstJob(app, "mails"), 7);
}

async function migrations(t: Test, create: () => Promise<Subject>, client: string): Promise<void> {
  const db = await create();
  const runs = await Promise.all([1, 2, 3].map(() => runAyes(folder, ["migrate", "--json", "--url", db.url])));
  t.match(runs, [{ code: 0 }, { code: 0 }, { code: 0 }], "concurrent runs succeed");
  const first = runs.map(({ out }) => JSON.parse(out)).find(({ previousVersion }) => previousVersion === 0);
  t.match(first, { version: 2, created: startsWith(["ayes_changes", "ayes_decisions"]) });
  const tables = await db.tables();
  await use(t, db.store());
  t.same(await db.tables(), tables, "the application needs no other table");
  t.match(await ayes(db, "migrate"), { code: 0, out: /^the tables are already up to date \(layout version 2\)\n$/ });

  await t.test("it upgrades version 1 while an application writes", async (t) => {
    for (const table of tables.filter((name) => /job|migrations/.test(name))) await db.run(`drop table ${table}`);
    await using app = await join({ db: db.store() }, { aborts: "throw" });
    let [isMigrating, writes] = [true, 0];
    const migrating = ayes(db, "migrate").finally(() => {
      isMigrating = false;
    });
    for (; isMigrating; writes += 1)
      await Promise.all([app.transaction((t) => t.add("writes", 1)), new Promise((done) => setTimeout(done, 5))]);
    t.match(await migrating, { code: 0, out: /created .*ayes_jobs.*\nupgraded the layout from version 1\n/ });
    t.same([await db.tables(), (await app.get("writes")).value], [tables, writes]);
  });

  await t.test(
    "--print changes nothing, and its script can run twice",
    { skip: skipWithoutClient(client) },
    async (t) => {
      const [asked, other] = [await create(), await create()];
      const { out: input } = await ayes(asked, "migrate --print");
      t.same(await asked.tables(), []);
      const [program = "", ...words] = other.client;
      for (const _ of [1, 2]) execFileSync(program, words, { input, stdio: "pipe" });
      t.same(await other.tables(), tables);
      t.match(await ayes(other, "migrate"), { out: /already up to date/ });
      await use(t, other.store());
    },
  );

  await limits(t, create);
}

async function limits(t: Test, create: () => Promise<Subject>): Promise<void> {
  await t.test("a newer layout is refused before anything is written", async (t) => {
    const newer = await create();
    await newer.run("create table ayes_migrations (version int primary key)");
    await newer.run("insert into ayes_migrations values (2), (3)");
    const message = /layout version 3, and this release of Ayes supports versions up to 2\. Nothing was written/;
    await t.rejects(join({ db: newer.store() }), { code: "other-version", message });
    for (const command of ["migrate", "put a 1", "jobs", "import"]) {
      t.match(await ayes(newer, command), { code: 3, err: message }, command);
    }
    t.same(await newer.tables(), ["ayes_migrations"]);
  });

  await t.test("--decisions-only", async (t) => {
    const deciding = await create();
    t.match(await ayes(deciding, "migrate --decisions-only"), { code: 0 });
    t.same(await deciding.tables(), ["ayes_decisions"]);
  });
}

for (const kind of gateSample(sampledKinds("MySQL"), { first: 1, outerStride: 2 })) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);
    await migrations(t, () => onServer(server, kind), kind === "PostgreSQL" ? "psql" : "mysql");

    await t.test("--grant is all that a role without privileges needs", async (t) => {
      const db = await server.database();
      const isPostgres = kind === "PostgreSQL";
      const role = "create role clerk login; alter default privileges revoke execute on functions from public";
      await db.query(isPostgres ? role : "create user clerk@localhost");
      t.match(await ayes(db, `migrate --grant ${isPostgres ? "clerk" : "clerk@localhost"}`), {
        code: 0,
        out: /granted/,
      });
      await use(t, db.store({ user: "clerk" }));
      const asClerk = { url: db.url.replace(/\/\/\w+@/, "//clerk@") };
      t.match(await ayes(asClerk, "migrate"), { code: 0, out: /already up to date/ });
      t.match(await ayes(db, "migrate --grant nobody"), { code: 2, err: /the database refused the migration/ });
      const fresh = await onServer(server, kind);
      const effect = isPostgres ? /Nothing was changed/ : /The tables are up to date, but nothing was granted/;
      const { error } = await ayes(fresh, "migrate --grant nobody --json").then(({ out, err }) =>
        JSON.parse(out || err),
      );
      t.match(error, { code: "invalid", message: effect, next: /correct --grant/ });
      t.equal((await fresh.tables()).length > 0, !isPostgres, "the message is true");
    });
  });
}

t.test("SQLite", { skip: NO_SQLITE }, async (t) => {
  await migrations(t, async () => inFile(t), "sqlite3");
  t.match(await ayes(inFile(t), "migrate --grant clerk"), { code: 2, err: /SQLite has no roles/ });
});

t.test("what is no database, or cannot be reached", async (t) => {
  t.match(await runAyes(folder, ["migrate"]), { code: 2, err: /only a database has tables to migrate/ });
  t.match(await ayes({ url: `postgres://shop@localhost/shop?host=${folder}` }, "migrate"), {
    code: 1,
    err: /unavailable/,
  });
});

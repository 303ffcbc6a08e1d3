/** Whatever a lent connection returns stops working when its transaction ends. The methods come from the installed drivers themselves. */

import { writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join as pathOf } from "node:path";
import { createPool as mariadbPool } from "mariadb";
import { createPool as mysql2Pool } from "mysql2";
import { Pool } from "pg";
import { mysql, pglite, postgres, sqlite } from "../../../../runtime/client.js";
import { ROOT } from "../../../documents/pages.js";
import { join } from "../../../fixture.js";
import { NO_LIBRARIES } from "../../../oldest/libraries.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_PGLITE, newPglite } from "../../../servers/pglite-folder.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { NO_SQLITE } from "../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { type Kinds, METHODS } from "./driver-methods.js";

type Untyped = ReturnType<typeof JSON.parse>;
/** What a transaction function has kept. */
type Kept = [name: keyof typeof METHODS, object: Untyped][];

const INVALID = { code: "invalid" };
const ENDED = /transaction of this connection has already ended/;
const loadFrom = (folder: string): Untyped => createRequire(pathOf(ROOT, folder, "package.json"));
const [oldest, latest] = [loadFrom("test/oldest"), loadFrom("test/examples/projects")];
const ITERATOR = Object.getPrototypeOf(Object.getPrototypeOf([].values()));

process.removeAllListeners("warning");

/** The helpers that every iterator inherits only call `next` and `return`. A name that begins with an underscore is private. */
function methodsOf(object: object): Map<string, PropertyKey> {
  const methods = new Map<string, PropertyKey>();
  const builtIn = [null, Object.prototype, Function.prototype, ITERATOR];
  for (let level = object; !builtIn.includes(level); level = Object.getPrototypeOf(level)) {
    for (const key of Reflect.ownKeys(level)) {
      const name =
        typeof key === "string" ? key : String(key.description).replace(/^(Symbol|nodejs)\.(util\.)?|\.custom$/g, "");
      const isMethod = typeof Object.getOwnPropertyDescriptor(level, key)?.value === "function";
      if (isMethod && !/^(_|constructor$)/.test(name)) methods.set(name, key);
    }
  }
  return methods;
}

/** A driver fails by an exception, a rejection or a stream that is destroyed. */
async function failureOf(call: () => Untyped): Promise<string> {
  try {
    return String((await call())?.errored?.message);
  } catch (error) {
    return Object(error).message;
  }
}

/** Returns what is wrong with this method after the transaction. */
async function violationsOf(
  name: string,
  call: Untyped,
  { refused, ignored = "", local = "" }: Kinds,
): Promise<string[]> {
  const isIn = (names: string) => names.split(/\s+/).includes(name);
  if (isIn(refused)) return ENDED.test(await failureOf(() => call("select 1"))) ? [] : [`${name} is not refused`];
  if (isIn(ignored)) await call();
  return isIn(ignored) || isIn(local) ? [] : [`${name} is not classified`];
}

async function requireEnded(t: Test, kept: Kept): Promise<void> {
  for (const [what, object] of kept) {
    const [methods, violations] = [methodsOf(object), [] as string[]];
    for (const [name, key] of methods)
      violations.push(...(await violationsOf(name, (...given: unknown[]) => object[key](...given), METHODS[what])));
    t.ok(methods.size > 0);
    t.same(violations, [], what);
  }
}

async function joined(t: Test, db: Untyped): Promise<<T>(work: (handle: Untyped) => T) => Promise<Awaited<T>>> {
  const app: Untyped = await join({ db }, { aborts: "throw" });
  t.teardown(() => app.close());
  return (work) => app.transaction(async (t: Untyped) => work(await t.join("db")));
}

const SQLITE: Record<string, () => Promise<Untyped>> = {
  "node:sqlite": async () => (await import("node:sqlite")).DatabaseSync,
  libsql: async () => (await import("libsql")).default,
  "better-sqlite3": async () => latest("better-sqlite3"),
  "the oldest better-sqlite3": async () => oldest("better-sqlite3"),
};

for (const [name, load] of Object.entries(SQLITE)) {
  // A native module opens only in the version of Node that it was built for.
  const Database = await load()
    .then((Found) => {
      new Found(":memory:").close();
      return Found;
    })
    .catch(() => undefined);
  t.test(name, { skip: NO_SQLITE || (!Database && `${name} does not run on this Node`) }, async (t) => {
    const file = pathOf(temporaryFolder(t), "shop.db");
    const own = new Database(file);
    t.teardown(() => own.close());
    own.exec("create table entries (n integer primary key)");
    const stored = () =>
      own
        .prepare("select n from entries")
        .all()
        .map(({ n }: Untyped) => n);
    const run = await joined(
      t,
      sqlite(() => new Database(file)),
    );
    const kept = await run((db): Kept => {
      db.exec("insert into entries values (1), (2)");
      const select = db.prepare("select n from entries");
      t.same(
        [...select.iterate()].map(({ n }) => n),
        [1, 2],
      );
      for (const _ of select.iterate()) break;
      const [nested, rows] = [db.transaction?.(() => undefined), select.iterate()];
      for (const back of [select.database, nested?.database, rows.statement?.database]) t.equal(back ?? db, db);
      return [
        ["SQLite connection", db],
        ["SQLite statement", select],
        ["SQLite rows", rows],
        ["SQLite transaction function", nested],
        ["SQLite tag store", db.createTagStore?.()],
        ["SQLite session", db.createSession?.()],
      ];
    });
    await requireEnded(
      t,
      kept.filter(([, object]) => object),
    );

    const ended = await run((db) => {
      const exhausted = db.prepare("select n from entries").iterate();
      t.equal([...exhausted].length, 2);
      const left = db.prepare("select n from entries").iterate();
      for (const _ of left) break;
      // An iterator of libsql does not end when a loop leaves it.
      return name === "libsql" ? [exhausted] : [exhausted, left];
    });
    for (const rows of ended) t.same([...rows], [], "an iterator that has ended in its transaction stays ended");

    if (name.includes("better")) {
      await run((db) => {
        const insert = db.transaction((n: number) => db.prepare("insert into entries values (?)").run(n).changes);
        t.equal(insert.immediate(3), 1);
        t.throws(() => insert(3), { code: /^SQLITE_CONSTRAINT/ });
      });
      t.same(stored(), [1, 2, 3]);
    }
    if (own.createSession) {
      await run((db) => {
        const session = db.createSession();
        db.exec("insert into entries values (3)");
        t.ok(session.changeset().length > 0);
        session.close();
        t.throws(() => session.changeset(), { code: "ERR_INVALID_STATE" });
      });
    }
    if (own.deserialize)
      await t.rejects(
        run((db) => db.deserialize(own.serialize())),
        INVALID,
      );
    if (own.createTagStore) {
      await run((db) => {
        const sql = db.createTagStore();
        t.equal(sql.db, db);
        t.throws(() => sql.run`commit`, INVALID);
        sql.run`begin`;
        sql.run`insert into entries values (${4})`;
        sql.run`rollback`;
        sql.run`insert into entries values (${5})`;
        t.same([...sql.iterate`select n from entries where n > ${3}`.map(({ n }: Untyped) => n)], [5]);
      });
      t.same(stored(), [1, 2, 3, 5]);
    }
  });
}

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  t.teardown(() => server.stop());
  await t.test("pg", async (t) => {
    const pool = new Pool(server.options);
    t.teardown(() => pool.end());
    const run = await joined(t, postgres(pool));
    const [client, chained] = await run((client) => [client, client.off("notice", () => undefined)]);
    t.equal(chained, client, "a method that returns its object does not uncover the driver's");
    await requireEnded(t, [["pg client", client]]);
  });
  for (const [version, load] of Object.entries({ oldest, latest })) {
    await t.test(`the ${version} postgres.js`, { skip: NO_LIBRARIES }, async (t) => {
      const loaded = await import(load.resolve("postgres"));
      const db = loaded.default({ ...server.options, onnotice: () => undefined });
      t.teardown(() => db.end());
      const run = await joined(t, postgres(db));
      const [outer, inner] = await run(async (sql) => {
        await sql.notify("orders", "paid");
        return [sql, ...(await sql.savepoint((inner: Untyped) => Promise.resolve([inner])))];
      });
      const file = pathOf(temporaryFolder(t), "query.sql");
      writeFileSync(file, "select 1");
      for (const sql of [outer, inner]) {
        const queries = [sql`select 1`, sql.unsafe("select 1"), sql.file(file), sql.batch?.([sql`select 1`])];
        for (const query of queries.filter(Boolean)) t.match(await failureOf(() => query), ENDED);
        await requireEnded(t, [["postgres.js transaction", sql]]);
      }
    });
  }
});

t.test("PGlite", { skip: NO_PGLITE }, async (t) => {
  const db = await newPglite();
  t.teardown(() => db.close());
  const run = await joined(t, pglite(db));
  await requireEnded(t, await run((tx): Kept => [["PGlite transaction", tx]]));
});

t.test("MariaDB", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  t.teardown(() => server.stop());
  const pools: Record<string, () => Untyped> = {
    mysql2: () => mysql2Pool(server.options).promise(),
    mariadb: () => mariadbPool({ ...server.options, connectionLimit: 3 }),
  };
  for (const [name, open] of Object.entries(pools)) {
    await t.test(name, async (t) => {
      const pool = open();
      t.teardown(() => pool.end());
      await pool.query(`create table ${name}_entries (n integer)`);
      const run = await joined(t, mysql(pool, { decides: true }));
      const kept = await run(async (db): Promise<Kept> => {
        const statement = await db.prepare("select 1");
        await statement.execute([]);
        t.equal(
          db.off("error", () => undefined),
          db,
        );
        return [
          ["MySQL connection", db],
          ["MySQL statement", statement],
          ["MySQL connection", db.connection],
          ["MySQL statement", statement.statement],
        ];
      });
      await requireEnded(
        t,
        kept.filter(([, object]) => object),
      );

      const file = pathOf(temporaryFolder(t), "dump.sql");
      writeFileSync(file, "commit;");
      const endings = {
        reset: [],
        changeUser: [{}],
        prepare: ["commit"],
        ...(name === "mariadb" && { importFile: [{ file }], batch: ["commit", [[]]] }),
      };
      for (const [method, given] of Object.entries(endings)) {
        const halves = run(async (db) => {
          await db.query(`insert into ${name}_entries values (1)`);
          await db[method](...given);
          await db.query(`insert into ${name}_entries values (2)`);
        });
        await t.rejects(halves, INVALID, method);
      }
      const answer = await pool.query(`select n from ${name}_entries`);
      t.equal((name === "mysql2" ? answer[0] : answer).length, 0, "no half of a transaction is stored");
      if (name !== "mariadb") return;
      writeFileSync(file, "insert into mariadb_entries values (3);");
      await run((db) => db.importFile({ file }));
      t.match(
        [...(await pool.query("select n from mariadb_entries"))],
        [{ n: 3 }],
        "a file without a commit is imported",
      );
    });
  }
});

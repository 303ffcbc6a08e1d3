/** Statements in a transaction that the application has begun with a driver. The ORMs are in test/examples/projects/orms. */

import Libsql from "libsql";
import { createPool as mariadbPool } from "mariadb";
import { createPool as callbackPool } from "mysql2";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import type { Connections } from "../../../../runtime/addons/databases/connections.js";
import { GUARDED_ZERO } from "../../../../runtime/addons/databases/mysql/jobs/job-tables.js";
import { mysql, pglite, postgres, sqlite } from "../../../../runtime/client.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { MysqlServer, NO_MYSQL } from "../../../servers/mysql-server.js";
import { newPglite } from "../../../servers/pglite-folder.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";
import { connectionsOf } from "./connections-of.js";

const CREATE = "create table notes (note varchar(100) primary key, zero integer)";
const TEXT = "? $1 :name";
const WRITE = [`insert into notes values ('${TEXT}', ${GUARDED_ZERO})`, "select note from notes"];
const NOT_OPEN = { code: "invalid", message: /not an open transaction.*written nothing/ };
const NOT_A_TRANSACTION = { code: "invalid", message: /is the pool or the root object/ };

/** `run` sends a statement over the connection `given`. */
async function checkConnection(t: Test, connections: Connections, given: object, run: (text: string) => unknown) {
  const ask = async (statements: string[]) => connections.transactionOf(given).ask(statements);
  await t.rejects(ask(WRITE), NOT_OPEN, "before BEGIN");
  await run("begin");
  t.same(await ask(WRITE), [[TEXT]]);
  await t.rejects(ask(WRITE), { message: /duplicate|unique/i }, "the driver's own error");
  await run("rollback");
  await t.rejects(ask(WRITE), NOT_OPEN, "after ROLLBACK");
  await run("begin");
  t.same(await ask(["select note from notes"]), [], "nothing was written");
  await run("commit");
}

t.test("pg", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new Pool(server.options);
  t.teardown(() => pool.end().then(() => server.stop()));
  await pool.query(CREATE);
  const connections = connectionsOf(postgres(pool));
  const client = await pool.connect();
  await checkConnection(t, connections, client, (text) => client.query(text));
  client.release();
  t.throws(() => connections.transactionOf(pool), NOT_A_TRANSACTION);
  for (const given of [undefined, null, false, {}, "postgres://user:secret@host", Promise.resolve(client)]) {
    t.throws(() => connections.transactionOf(given), { code: "invalid", message: /^(?!.*secret).*must be an open/ });
  }
  t.throws(() => connections.transactionOf(new Libsql(":memory:")), { message: /SQLite, but the jobs.*PostgreSQL/ });
});

for (const [name, Server, skip] of [
  ["MariaDB", MariadbServer, NO_MARIADB],
  ["MySQL", MysqlServer, NO_MYSQL],
] as const) {
  t.test(name, { skip }, async (t) => {
    const server = await Server.start();
    const pool = createPool({ ...server.options, namedPlaceholders: true });
    const withCallbacks = callbackPool(server.options);
    const ofMariadb = mariadbPool({ ...server.options, connectionLimit: 1 });
    t.teardown(async () => {
      await Promise.all([pool.end(), withCallbacks.promise().end(), ofMariadb.end()]);
      await server.stop();
    });
    await pool.query(CREATE);
    const connections = connectionsOf(mysql(pool));
    const [first, second, third] = [
      await pool.getConnection(),
      await withCallbacks.promise().getConnection(),
      await ofMariadb.getConnection(),
    ];
    await checkConnection(t, connections, first, (text) => first.query(text));
    await checkConnection(t, connections, second.connection, (text) => second.query(text));
    await checkConnection(t, connections, third, (text) => third.query(text));
    await third.release();
    for (const given of [pool, withCallbacks, ofMariadb]) {
      t.throws(() => connections.transactionOf(given), NOT_A_TRANSACTION);
    }

    await pool.query("insert into notes (note) values ('a'), ('b')");
    const lock = (note: string) => `select note from notes where note = '${note}' for update`;
    const both = [first, second];
    for (const [at, connection] of both.entries()) {
      await connection.beginTransaction();
      await connection.query(lock(at === 0 ? "a" : "b"));
    }
    const crossed = both.map((one, at) => connections.transactionOf(one).ask([lock(at === 0 ? "b" : "a")]));
    const outcomes = await Promise.allSettled(crossed);
    const victim = outcomes.findIndex(({ status }) => status === "rejected");
    t.match(outcomes[victim], { reason: { code: "ER_LOCK_DEADLOCK" } }, "a deadlock keeps its code");
    await both[1 - victim]?.rollback();
    await t.rejects(async () => connections.transactionOf(both[victim]).ask(WRITE), NOT_OPEN, "after a deadlock");
  });
}

t.test("PGlite", async (t) => {
  const db = await newPglite();
  t.teardown(() => db.close());
  await db.exec(CREATE);
  const connections = connectionsOf(pglite(db));
  const ended = await db.transaction(async (tx) => {
    t.same(await connections.transactionOf(tx).ask(WRITE), [[TEXT]]);
    return tx;
  });
  await t.rejects(async () => connections.transactionOf(ended).ask(WRITE), NOT_OPEN);
  t.throws(() => connections.transactionOf(db), NOT_A_TRANSACTION);
});

t.test("SQLite", async (t) => {
  const db = new Libsql(":memory:");
  db.exec(CREATE);
  const connections = connectionsOf(sqlite("unused.db"));
  await checkConnection(t, connections, db, (text) => db.exec(text));
  db.transaction(() => t.same(connections.transactionOf(db).ask(WRITE), [[TEXT]], "without a promise"))();
});

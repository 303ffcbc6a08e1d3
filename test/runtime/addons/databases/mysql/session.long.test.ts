/** What the cases in combinations/sessions cannot compare with a plain transaction: refusals, short timeouts and large messages. */

import { createPool, type Pool, type PoolConnection } from "mysql2/promise";
import type { MysqlDecider } from "../../../../../runtime/addons/databases/mysql/decider.js";
import { mysql } from "../../../../../runtime/client.js";
import { join } from "../../../../fixture.js";
import { gateSample } from "../../../../sample.js";
import { SKIP, startSqlServer } from "../../../../servers/sql-servers.js";
import type { Test } from "../../../../tap.js";
import { t } from "../../../../tap.js";
import { PlainStore } from "../../../participants/memory-participant.js";

const SETTINGS = {
  MariaDB: { innodb_log_file_size: "64M", innodb_buffer_pool_size: "64M" },
  MySQL: { innodb_redo_log_capacity: "64M", max_allowed_packet: "16M" },
};
const TIMEOUTS = {
  MariaDB: { shortest: "max_statement_time = 0.001", errno: 1969, exempt: "set statement max_statement_time = 0 for" },
  MySQL: { shortest: "max_execution_time = 1", errno: 3024, exempt: "" },
};

async function firstRow(on: Pool | PoolConnection, sql: string): Promise<unknown[]> {
  return ((await on.query({ sql, rowsAsArray: true }))[0] as unknown[][])[0] ?? [];
}

for (const kind of gateSample(["MariaDB", "MySQL"] as const)) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind, SETTINGS[kind]);
    /** Each shop has a new database and one connection. With `decides: false`, a second database decides. */
    const shopOf = async (t: Test, decides = true) => {
      const database = await server.database();
      await database.query("create table sales (id int primary key)");
      const pool = createPool({ uri: database.url, connectionLimit: 1 });
      const db = mysql(pool, { decides: decides as false });
      const other = decides ? new PlainStore() : (await server.database()).store({}, true);
      const app = await join({ db, other }, { aborts: "throw", log: () => undefined });
      t.teardown(() => app.close().then(() => pool.end()));
      const run = (...texts: string[]) =>
        app.transaction(async (tx) => {
          const connection = await tx.join("db");
          for (const text of texts) await connection.query(text);
          tx.put("sold", true, { ttlMs: 600_000 });
        });
      return { app, db, pool, run, database, sales: () => database.query("select id from sales") };
    };

    for (const decides of [true, false]) {
      await t.test(`the application's timeout ends only its own statements, with decides: ${decides}`, async (t) => {
        const { app, pool, run, sales } = await shopOf(t, decides);
        const { shortest, errno, exempt } = TIMEOUTS[kind];
        pool.pool.on("connection", (connection) => connection.query(`set ${shortest}`));
        await pool.query(`set ${shortest}`);
        await run(`${exempt} insert into sales values (1)`);
        t.same(await sales(), [{ id: 1 }]);
        t.equal((await app.get("sold")).value, true);
        let runs = 0;
        const slow = app.transaction(async (tx) => {
          const connection = await tx.join("db");
          runs += 1;
          await connection.query("select id from sales where sleep(200) = 0");
        });
        t.match(await slow.catch((error: unknown) => error), { errno });
        t.equal(runs, 1, "the function is not retried");
        t.match(await pool.query("select id from sales where sleep(200) = 0").catch((error: unknown) => error), {
          errno,
        });
      });
    }

    await t.test("a setting that cannot be overridden is refused by its name", async (t) => {
      const { app, run, sales } = await shopOf(t);
      await app.put("sold", false);
      const values = { timestamp: "1000", character_set_connection: "utf16", autocommit: "1" };
      for (const [name, value] of Object.entries(values)) {
        const selling = run("insert into sales values (1)", `set ${name} = ${value}`);
        await t.rejects(selling, { code: "invalid", message: new RegExp(name) });
      }
      await t.rejects(run("set statement sql_notes = 0 for create table early (id int)"), { message: /^CREATE would/ });
      t.same([await sales(), (await app.get("sold")).value], [[], false]);
    });

    await t.test("without autocommit, a read leaves no snapshot to the application", async (t) => {
      const { app, pool, database } = await shopOf(t);
      await app.put("sold", false);
      await pool.query("set autocommit = 0");
      await app.get("sold");
      await database.query("insert into sales values (1)");
      t.same(await firstRow(pool, "select count(*) from sales"), [1]);
    });

    await t.test("the decision log is found after a function has left the pool's database", async (t) => {
      const { app, db } = await shopOf(t);
      await app.transaction(async (tx) => (await tx.join("db")).query("use test"));
      const decider = db as object as MysqlDecider;
      t.equal(await decider.formerScope(), await decider.scope());
    });

    await t.test("a batch of jobs may be larger than a packet", async (t) => {
      const { app, pool, database } = await shopOf(t);
      await app.send("first", 1);
      // Each character has three bytes, and reaches the server as six digits in each of two statements.
      const jobsOf = (prefix: string) =>
        Array.from({ length: 500 }, (_, number) => ({ id: `${prefix}${number}`, data: "茶".repeat(3000) }));
      const connection = await pool.getConnection();
      await connection.beginTransaction();
      await app.queue("mails").sendMany(jobsOf("own"), { transaction: connection });
      await connection.commit();
      connection.release();
      await app.transaction((tx) => {
        for (const { id, data } of jobsOf("function")) tx.send("mails", data, { id });
      });
      const [row] = await database.query("select count(*) as count from ayes_jobs where octet_length(data) = 9002");
      t.same(row, { count: 1000 });
    });

    await t.test("a job that exceeds a small packet is refused, and its transaction continues", async (t) => {
      await (await server.database()).query("set global max_allowed_packet = 1048576");
      const { app, pool, sales } = await shopOf(t);
      await app.send("first", 1);
      const connection = await pool.getConnection();
      await connection.beginTransaction();
      await connection.query("insert into sales values (1)");
      const sending = app.send("mails", "茶".repeat(300_000), { transaction: connection });
      await t.rejects(sending, { code: "too-large", message: /max_allowed_packet/ });
      const jobs = Array.from({ length: 100 }, (_, number) => ({ id: `${number}`, data: "茶".repeat(3000) }));
      await app.queue("mails").sendMany(jobs, { transaction: connection });
      await connection.commit();
      connection.release();
      t.same(await sales(), [{ id: 1 }]);
      t.match(await app.queue("mails").counts(), { waiting: 100 });
    });
  });
}

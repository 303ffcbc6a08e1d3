/** The connection for heartbeats and notifications, with exhausted and small pools, lost connections and PgBouncer. */

import { createPool as mariadbPool } from "mariadb";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import type { Reserved } from "../../../../runtime/addons/databases/connections.js";
import { mysql, postgres } from "../../../../runtime/client.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_PGBOUNCER, PgBouncerServer } from "../../../servers/pgbouncer-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";
import { connectionsOf } from "./connections-of.js";

const reserve = (adapter: object) => connectionsOf(adapter).reserve() as Reserved;
const valueIn = async (reserved: Reserved, text: string) => String((await reserved.ask([text]))[0]?.[0]);

t.test("pg", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new Pool({ ...server.options, max: 1 });
  pool.on("connect", (client) => void client.query("set app.tenant = 'north'"));
  t.teardown(() => pool.end().then(() => server.stop()));
  const busy = await pool.connect();
  const [first, second] = [reserve(postgres(pool)), reserve(postgres(pool))];
  const backend = "select pg_backend_pid()";
  const pid = await valueIn(first, backend);
  t.equal(await valueIn(second, backend), pid, "instances share one connection, while the pool is exhausted");
  t.equal(await valueIn(first, "show app.tenant"), "north", "the handlers of the pool have run");

  const heard: (string | undefined)[] = [];
  const connections = connectionsOf(postgres(pool));
  const listening = await connections.listen?.((payload) => heard.push(payload));
  await connections.notify?.("mails, a.b");
  await until("the notification arrives", () => heard.length === 1);
  const others = async () =>
    (await busy.query("select pid from pg_stat_activity where datname is not null and pid <> pg_backend_pid()")).rows;
  t.same(await others(), [{ pid: Number(pid) }], "listening needs no other connection");

  await busy.query(`select pg_terminate_backend(${pid}, 60000)`);
  await until("the listener has ended", () => listening?.isOver === true);
  t.same(heard, ["mails, a.b", undefined]);
  t.not(await valueIn(first, backend), pid, "a lost connection is replaced");
  first.release();
  first.release();
  t.equal(await valueIn(second, "select 1"), "1");
  second.release();
  await until("the other connections are closed", async () => (await others()).length === 0);
  busy.release();
});

for (const mode of ["session", "transaction"] as const) {
  t.test(`PgBouncer in ${mode} mode`, { skip: NO_PGBOUNCER }, async (t) => {
    const server = await PostgresServer.start();
    const pooler = await PgBouncerServer.start(server, mode);
    const pool = new Pool(pooler.options);
    t.teardown(async () => {
      await pool.end();
      await pooler.stop();
      await server.stop();
    });
    const listening = await connectionsOf(postgres(pool)).listen?.(() => undefined);
    t.equal(listening !== undefined, mode === "session");
    t.same((await pool.query("select pg_listening_channels()")).rows, [], "no shared session listens");
    const reserved = reserve(postgres(pool));
    t.equal(await valueIn(reserved, "select 1"), "1");
    reserved.release();
    listening?.close();
  });
}

t.test("MariaDB", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  t.teardown(() => server.stop());
  const id = "select connection_id()";

  await t.test("mysql2", async (t) => {
    const pool = createPool({ ...server.options, connectionLimit: 1 });
    pool.pool.on("connection", (connection) => connection.query("set @tenant = 'north'"));
    const busy = await pool.getConnection();
    const reserved = reserve(mysql(pool));
    t.equal(await valueIn(reserved, "select @tenant"), "north");
    const before = await valueIn(reserved, id);
    await busy.query(`kill ${before}`);
    await reserved.ask([id]).catch(() => undefined);
    t.not(await valueIn(reserved, id), before, "a lost connection is replaced");
    reserved.release();
    await pool.end();
  });

  await t.test("mariadb lends a connection of a large pool", async (t) => {
    const pool = mariadbPool({ ...server.options, connectionLimit: 4 });
    await until("the connections are idle", () => pool.idleConnections() === 4);
    const reserved = reserve(mysql(pool));
    const before = await valueIn(reserved, id);
    const busy = await Promise.all([1, 2, 3].map(() => pool.getConnection()));
    t.equal(await valueIn(reserved, id), before);
    reserved.release();
    await Promise.all(busy.map((connection) => connection.release()));
    await until("no connection is active", () => pool.activeConnections() === 0);
    await pool.end();
  });

  await t.test("mariadb keeps a small pool whole", async (t) => {
    const pool = mariadbPool({ ...server.options, connectionLimit: 2 });
    const reserved = reserve(mysql(pool));
    t.equal(await valueIn(reserved, "select 1"), "1");
    const all = await Promise.all([pool.getConnection(), pool.getConnection()]);
    await Promise.all(all.map((connection) => connection.release()));
    reserved.release();
    await pool.end();
  });
});

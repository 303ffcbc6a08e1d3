/** The watchdog closes no connection whose session it cannot see. */

import { createConnection, createPool } from "mysql2/promise";
import { Client, type ClientConfig, Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import { driverPoolOf } from "../../../../runtime/addons/databases/mysql/drivers/pools.js";
import { watchdogOfPool } from "../../../../runtime/addons/databases/postgres/drivers/pg-watchdog.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";

/** The watchdog closes a connection after two probes that have not found its session. */
const PROBES = 3;

t.test("a query continues after its pool has changed the user", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const admin = new Client(server.options);
  let probes = 0;
  class Counted extends Client {
    constructor(config?: string | ClientConfig) {
      super(config);
      this.once("end", () => {
        probes += 1;
      });
    }
  }
  const pool = new Pool({ ...server.options, user: "blue", Client: Counted });
  t.teardown(() => Promise.all([pool.end(), admin.end()]).then(() => server.stop()));
  await admin.connect();
  await admin.query("create role blue login; create role green login; select pg_advisory_lock(1)");
  let ending: string | undefined;
  const report = pool.query("select pg_advisory_lock(1)").then(() => "finished", String);
  void report.then((how) => (ending = how));
  await until(
    "the query waits",
    async () => (await admin.query("select from pg_locks where not granted")).rowCount === 1,
  );
  pool.options.user = "green";
  await until("the watchdog has probed", () => {
    watchdogOfPool(pool)?.alert();
    return ending !== undefined || probes >= PROBES;
  });
  await admin.query("select pg_advisory_unlock(1)");
  t.equal(await report, "finished");
});

t.test("the session of a user whose name contains @ is found", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  const admin = await createConnection(server.options);
  const pool = createPool({ ...server.options, user: "ops@shop" });
  t.teardown(() => Promise.allSettled([pool.end(), admin.end()]).then(() => server.stop()));
  await admin.query("grant all on test.* to 'ops@shop'@localhost identified by ''");
  await admin.query("do get_lock('report', 0)");
  const connection = await driverPoolOf(pool).connect();
  const report = connection.ask("select get_lock('report', 600)").catch(String);
  const waiting = "select 1 from information_schema.processlist where state = 'User lock'";
  await until("the query waits", async () => ((await admin.query(waiting))[0] as []).length > 0);
  const abandoned = connection.destroy();
  let isClosed = false;
  void abandoned?.closed.then(() => (isClosed = true));
  await until("the watchdog has probed", () => isClosed || abandoned?.isStalled === true);
  await admin.query("do release_lock('report')");
  t.same(await report, [[1]]);
});

/** A coordinator loses its disk while a deciding database commits. Only the application can then end that transaction. */

import pg from "pg";
import { until } from "../../cli/terminal/polling.js";
import { postgres } from "../../runtime/client.js";
import { freePorts } from "../contract/ports.js";
import { connect } from "../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { Processes } from "./advice/processes.js";

/** The commit of an order waits for the advisory lock that this session takes. */
const GATE = `create table orders (id int);
  create function gate() returns trigger language plpgsql as $$ begin perform pg_advisory_xact_lock(7); return null; end $$;
  create constraint trigger gate after insert on orders initially deferred for each row execute function gate();
  select pg_advisory_lock(7)`;

t.test("the rebuild ends by itself once the application has reconnected", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: "0" });
  const [admin, pool] = [new pg.Client(server.options), new pg.Pool(server.options)];
  const processes = new Processes(temporaryFolder(t), ["B", "C"], await freePorts(3));
  await Promise.all([admin.connect(), ...["A", "B", "C"].map((name) => processes.start(name))]);
  const shop = await connect(processes.url, { stores: { db: postgres(pool) } });
  t.teardown(async () => {
    await shop.close();
    await Promise.all([processes.close(), admin.end(), pool.end()]);
    await server.stop();
  });
  await admin.query(GATE);
  const order = shop.transaction(async (own) => {
    await (await own.join("db")).query("insert into orders values (1)");
    own.put("orders/1", "tea");
  });
  await until(
    "the database commits",
    async () => (await admin.query("select from pg_locks where objid = 7 and not granted")).rowCount === 1,
  );
  await processes.loseDisk("A");
  await admin.query("select pg_advisory_unlock(7)");
  await processes.start("A", "--rebuild");
  await until("the rebuild has ended", () => processes.log("A").includes("coordinator-rebuilt"));
  t.match(processes.log("A"), /rebuild-waiting.*Connect an application/);
  t.match(await order, { outcome: "committed" });
  t.match(await shop.get("orders/1"), { value: "tea" });
  t.match(await shop.put("after", 1), { outcome: "committed" });
  t.match(await shop.repair("A"), { node: "A" }, "an operator who was too late gets no error");
  await t.rejects(shop.repair("A"), { code: "invalid" });
});

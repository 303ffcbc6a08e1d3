/** A rollback leaves the rows of a MyISAM or Aria table, so such a transaction is not retried, and its error says so. */

import { AsyncResource } from "node:async_hooks";
import { createPool as createMariadbPool } from "mariadb";
import { createConnection } from "mysql2/promise";
import { until } from "../../../../../cli/terminal/polling.js";
import { mysql } from "../../../../../runtime/client.js";
import { join } from "../../../../fixture.js";
import { gateSample } from "../../../../sample.js";
import { type Database, type Handle, SKIP, startSqlServer } from "../../../../servers/sql-servers.js";
import { type Test, t } from "../../../../tap.js";

const QUIET = { aborts: "throw", log: () => undefined } as const;
const KEPT = {
  code: "invalid",
  definite: false,
  message: /database "db" has kept .* non-transactional table.*not retried.*InnoDB/,
};
/** Only the server can tell that this statement writes to `logs`. */
const BY_TRIGGER = "insert into orders values (1)";
const HEALTHY = "insert into copies select count(*) from logs";
const NO_GTIDS = { gtid_mode: "OFF", enforce_gtid_consistency: "OFF" };
const SETUPS = [
  { kind: "MariaDB", engine: "MyISAM", driver: "mysql2", settings: {} },
  { kind: "MariaDB", engine: "Aria", driver: "mariadb", settings: {} },
  { kind: "MySQL", engine: "MyISAM", driver: "mysql2", settings: NO_GTIDS },
] as const;

async function loseDeadlock(db: Handle, rival: Handle, query: Database["query"]): Promise<void> {
  // The server rolls back the transaction that has changed less.
  await rival.query("begin");
  await rival.query("insert into rival_logs values (1)");
  await rival.query("update stock set n = n + 1 where id > 1");
  await db.query("update stock set n = n + 1 where id = 1");
  const waiting = rival.query("update stock set n = n + 1 where id = 1").then(() => rival.query("rollback"));
  const isWaiting = "select 1 from information_schema.processlist where info like 'update stock%'";
  await until("the rival waits", async () => (await query(isWaiting)).length > 0);
  await db.query("update stock set n = n + 1 where id = 2").finally(() => waiting);
}

async function shopIn(t: Test, { kind, engine, driver, settings }: (typeof SETUPS)[number], decides: boolean) {
  const server = await startSqlServer(t, kind, settings);
  const { query, store, url } = await server.database();
  await query(`create table logs (id int) engine = ${engine}; create table rival_logs (id int) engine = ${engine};
    create table orders (id int); create table copies (id int); create table stock (id int primary key, n int);
    insert into stock values (1, 0), (2, 0), (3, 0), (4, 0), (5, 0), (6, 0), (7, 0), (8, 0);
    create trigger logging after insert on orders for each row insert into logs values (new.id)`);
  if (kind === "MariaDB") await query("create sequence numbers");
  const options = { socketPath: `${server.process.folder}/socket`, user: new URL(url).username, database: "shop1" };
  const pool = driver === "mariadb" ? createMariadbPool({ ...options, resetAfterUse: false }) : undefined;
  const db = pool ? (mysql(pool, { decides: decides as false }) as ReturnType<typeof store>) : store({}, decides);
  const other = (await server.database()).store({}, !decides);
  const [app, rival] = [await join({ other, db }, QUIET), await createConnection(options)];
  t.teardown(() => Promise.all([app.close().then(() => pool?.end()), rival.end()]));
  await app.put("visits", 0);

  // A transaction function may not write through its own store.
  const outside = AsyncResource.bind((write: () => Promise<unknown>) => write());
  type Disturbance = (db: Handle) => Promise<unknown>;
  const disturbances: Record<string, Disturbance> = {
    "a changed key": () => outside(() => app.put("visits", 1)),
    "a deadlock": (db) => loseDeadlock(db, rival, query),
    "a lost connection": (db) => db.query("kill connection_id()").catch(() => db.query("do 0")),
  };

  /** Runs a transaction whose first attempt is disturbed after the statement. */
  async function run(statement: string, disturb: Disturbance) {
    await query("delete from logs");
    let attempts = 0;
    const running = app.transaction(async (tx) => {
      attempts += 1;
      await tx.get("visits");
      const handle = await tx.join("db");
      await handle.query(statement);
      if (attempts === 1) await disturb(handle);
      tx.put("visits", 2);
    });
    const error: unknown = await running.catch((thrown) => thrown);
    return { error, attempts, rows: (await query("select id from logs")).length };
  }
  return { run, disturbances, query };
}

for (const setup of gateSample(SETUPS)) {
  for (const decides of [true, false]) {
    const { kind, engine, driver } = setup;
    t.test(`${engine} in ${kind} with ${driver} (decides: ${decides})`, { skip: SKIP[kind] }, async (t) => {
      const { run, disturbances, query } = await shopIn(t, setup, decides);
      for (const [name, disturb] of Object.entries(disturbances)) {
        const isLost = name === "a lost connection";
        const error = isLost ? { ...KEPT, message: /"db" may have kept .* table logs.*not retried/ } : KEPT;
        const statement = isLost ? "insert into `logs` values (1)" : BY_TRIGGER;
        t.match(await run(statement, disturb), { error, attempts: 1, rows: 1 }, name);
        t.same(await run(HEALTHY, disturb), { error: undefined, attempts: 2, rows: 0 }, `${name} after a mere read`);
      }

      const cause = new Error("out of stock");
      const refuse = () => Promise.reject(cause);
      t.match(await run(BY_TRIGGER, refuse), { error: { ...KEPT, cause }, attempts: 1, rows: 1 });
      t.same(await run(BY_TRIGGER, async () => undefined), { error: undefined, attempts: 1, rows: 1 }, "a commit");
      const countReads = () => query("show global status like 'Com_show_warnings'");
      const before = await countReads();
      await run(HEALTHY, refuse);
      await run(HEALTHY, async () => undefined);
      t.same(await countReads(), before, "a complete rollback and a commit read no warnings");

      const ofMariadb = ["do nextval(numbers)", "create or replace temporary table scratch (id int)"];
      for (const statement of ["update logs set id = 2", ...(kind === "MariaDB" ? ofMariadb : [])]) {
        t.equal((await run(statement, refuse)).error, cause, `${statement} leaves no rows`);
      }
      if (!decides) return;
      await query(`create trigger refusing before insert on ayes_decisions for each row
        signal sqlstate '42000' set mysql_errno = 1142`);
      t.match(await run(BY_TRIGGER, async () => undefined), { error: KEPT, attempts: 1, rows: 1 }, "a refused commit");
    });
  }
}

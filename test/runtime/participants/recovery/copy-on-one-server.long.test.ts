/** MariaDB and MySQL list the prepared transactions of a whole server. Recovery resolves only those of the databases that it was given. */

import { createPool as createMariadbPool } from "mariadb";
import { createPool } from "mysql2/promise";
import { until } from "../../../../cli/terminal/polling.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { type CustomParticipant, type Decider, mysql } from "../../../../runtime/client.js";
import { newId } from "../../../../runtime/encoding/ids.js";
import { prepareBranch } from "../../../../runtime/participants/vote.js";
import { connect, join, open, serve } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import type { MariadbServer } from "../../../servers/mariadb-server.js";
import { type Handle, SKIP, startSqlServer } from "../../../servers/sql-servers.js";
import { t } from "../../../tap.js";

const QUIET = { log: () => undefined };
const REASON = { reason: "the database was renamed" };
/** An id of this age lies beyond the time for which a decision is kept in any case. */
const OLD_ID = "01HZZZZZZZ";

for (const kind of sample(["MariaDB", "MySQL"] as const))
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);
    const [log, production, staging] = [await server.database(), await server.database(), await server.database()];
    const { database: _, ...options } = (server.process as MariadbServer).options;
    await production.query("create table sold (txn varchar(26) primary key)");
    const decider = log.store({}, true) as unknown as Decider<Handle>;
    const ownScope = await decider.scope();
    const isPrepared = async (txn: string) =>
      (await log.query("xa recover")).some(({ data }) => `${data}`.includes(txn));
    const isSold = async (txn: string) =>
      (await production.query(`select 1 from sold where txn = '${txn}'`)).length > 0;
    const commit = (txn: string) => log.query(`insert into ayes_decisions values ('${txn}', 'committed stock')`);

    /** Leaves a prepared transaction, as a process does that dies. */
    async function leave(stock: CustomParticipant<Handle>, { txn = newId(), scope = ownScope, use = "shop2" } = {}) {
      const branch = await stock.begin({ scope, txn, store: "stock" }, { deadlineMs: 60_000 });
      await branch.handle.query(`use ${use}`);
      await branch.handle.query(`insert into shop2.sold values ('${txn}')`);
      await prepareBranch(branch);
      await branch.end("unknown");
      await until("its session has ended", async () => !(await stock.prepared()).some(({ isHeld }) => isHeld));
      return txn;
    }

    /** Opening runs recovery, and the list waits for a scan. */
    async function recoverWith(stores: Record<string, CustomParticipant<Handle>>) {
      await using app = await join({ log: decider, ...stores }, QUIET);
      return await app.doubt.list();
    }

    const pools = {
      mysql2: (database?: string) => createPool({ ...options, ...(database && { database }), connectionLimit: 1 }),
      mariadb: (database?: string) =>
        createMariadbPool({ ...options, ...(database && { database }), connectionLimit: 1 }),
    };
    for (const [driver, poolOf] of Object.entries(pools)) {
      await t.test(`${driver}: the pool's database counts, whatever a session has selected`, async (t) => {
        const pool = poolOf("shop2");
        t.teardown(() => pool.end());
        await (pool as Handle).query("use shop3");
        const txn = await leave(mysql(pool) as CustomParticipant<Handle>, { use: "shop3" });
        await commit(txn);
        await recoverWith({ stock: staging.store() });
        t.ok(await isPrepared(txn), "the copy leaves it alone");
        t.same(await recoverWith({ stock: production.store() }), []);
        t.ok(await isSold(txn));
      });

      // mariadb refuses changeUser on MySQL.
      if (driver === "mysql2" || kind === "MariaDB")
        await t.test(`${driver}: the pool's database counts after changeUser`, async (t) => {
          const pool = poolOf("shop2");
          t.teardown(() => pool.end());
          const connection = await pool.getConnection();
          await connection.changeUser({ database: "shop3" });
          await connection.release();
          const txn = await leave(mysql(pool) as CustomParticipant<Handle>);
          await commit(txn);
          await recoverWith({ stock: staging.store() });
          t.ok(await isPrepared(txn), "the copy leaves it alone");
          await recoverWith({ stock: production.store() });
          t.ok(await isSold(txn));
        });

      await t.test(`${driver}: a pool without a default database recovers its own transactions`, async (t) => {
        const [pool, restarted] = [poolOf(), poolOf()];
        t.teardown(() => Promise.all([pool.end(), restarted.end()]));
        const stock = mysql(pool) as CustomParticipant<Handle>;
        await stock.prepared();
        await (pool as Handle).query("use shop3");
        const txn = await leave(stock);
        await commit(txn);
        await recoverWith({ stock: staging.store() });
        t.ok(await isPrepared(txn), "the copy leaves it alone");
        await recoverWith({ stock: mysql(restarted) as CustomParticipant<Handle> });
        t.ok(await isSold(txn));
      });
    }

    await t.test("two databases of one application on one server are not reported as foreign", async (t) => {
      const txn = await leave(production.store(), { txn: OLD_ID + newId().slice(OLD_ID.length) });
      await commit(txn);
      t.same(await recoverWith({ other: staging.store(), stock: production.store() }), []);
      t.ok(await isSold(txn));
    });

    await t.test("after a rename, the operator sees the transactions, and the advice resolves them", async (t) => {
      const committed = await leave(production.store(), { txn: OLD_ID + newId().slice(OLD_ID.length) });
      const undecided = await leave(production.store());
      await commit(committed);
      const entries: LogEntry[] = [];
      await using app = await join({ log: decider, stock: staging.store() }, { log: (entry) => entries.push(entry) });
      await until("both are listed", async () => (await app.doubt.list()).length === 2);
      const advice = /another default database.*If the database was renamed, call `doubt.resolve\(\)`/;
      t.match(await app.doubt.list(), [
        { txn: committed, state: "ending", objections: { commit: advice } },
        { txn: undecided, state: "undecided", objections: { abort: advice } },
      ]);
      await until("it is logged", () =>
        entries.some(({ event, says }) => event === "store-stuck" && advice.test(says)),
      );
      await t.rejects(app.doubt.resolve(committed, "abort", REASON), {
        code: "contradicted",
        message: /with "commit"/,
      });
      await t.rejects(app.doubt.resolve(undecided, "commit", REASON), {
        code: "contradicted",
        message: /with "abort"/,
      });
      await app.doubt.resolve(committed, "commit", REASON);
      await app.doubt.resolve(undecided, "abort", REASON);
      t.same([await isSold(committed), await isSold(undecided), await app.doubt.list()], [true, false, []]);
    });

    await t.test("a client of a server gets the same advice", async (t) => {
      await using cluster = await open({ temporary: true, replicas: 1 });
      const serving = await serve(cluster);
      t.teardown(() => serving.close());
      const [scope, txn] = [(await cluster.status()).cluster, OLD_ID + newId().slice(OLD_ID.length)];
      await leave(production.store(), { scope, txn });
      await using app = await connect(serving.url, { stores: { stock: staging.store() }, ...QUIET });
      await until("it is listed", async () => (await app.doubt.list()).length > 0);
      t.match(await cluster.doubt.list(), [{ txn, objections: { abort: /If the database was renamed/ } }]);
      await app.doubt.resolve(txn, "abort", REASON);
      t.notOk(await isPrepared(txn));
    });

    await t.test("the branches of 0.7.0, whose names lack the database, are resolved", async (t) => {
      const [committed, undecided] = [newId(), newId()];
      for (const txn of [committed, undecided]) {
        const xid = `'ayes:${ownScope}:abcdef:${txn}', 'stock', ${0x41796573}`;
        const pool = pools.mysql2("shop2");
        for (const text of [
          `xa start ${xid}`,
          `insert into sold values ('${txn}')`,
          `xa end ${xid}`,
          `xa prepare ${xid}`,
        ])
          await pool.query(text);
        await pool.end();
      }
      await commit(committed);
      await until("both are resolved", async () => {
        await recoverWith({ stock: production.store() });
        return !(await isPrepared(committed)) && !(await isPrepared(undecided));
      });
      t.same([await isSold(committed), await isSold(undecided)], [true, false]);
    });
  });

for (const setting of [0, 1])
  t.test(`names that differ in case, with lower_case_table_names=${setting}`, { skip: SKIP.MariaDB }, async (t) => {
    const server = await startSqlServer(t, "MariaDB", { lower_case_table_names: setting });
    const shop = await server.database();
    await shop.query("create database if not exists SHOP1; create table sold (id int primary key)");
    const branch = await shop.store().begin({ scope: "scope", txn: newId(), store: "stock" }, { deadlineMs: 60_000 });
    await branch.handle.query("insert into sold values (1)");
    await prepareBranch(branch);
    const listed = await shop.store({ database: "SHOP1" }).prepared();
    await branch.end("aborted");
    t.match(listed, [{ isElsewhere: setting === 0 ? true : undefined }]);
  });

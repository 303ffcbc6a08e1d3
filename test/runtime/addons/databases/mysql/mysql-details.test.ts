/** What MariaDB needs beyond the contract: settings of the session, round trips, deadlocks, and tables that cannot roll back. */

import { createPool as createMariadbPool } from "mariadb";
import { createPool, type Pool, type PoolConnection, type RowDataPacket } from "mysql2/promise";
import { until } from "../../../../../cli/terminal/polling.js";
import { type BranchOptions, mysql } from "../../../../../runtime/client.js";
import { newId } from "../../../../../runtime/encoding/ids.js";
import { FaultProxy } from "../../../../servers/fault-proxy.js";
import { MariadbServer, NO_MARIADB } from "../../../../servers/mariadb-server.js";
import { t } from "../../../../tap.js";

const SCOPE = "0123456789abcdef";

t.test("MariaDB", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  const pool = createPool({ ...server.options, connectionLimit: 1 });
  const outside = createPool(server.options);
  t.teardown(async () => {
    await Promise.all([pool.end(), outside.end()]);
    await server.stop();
  });
  const store = mysql(pool);
  const begin = (options: Partial<BranchOptions> = {}, from = store) =>
    from.begin({ scope: SCOPE, txn: newId(), store: "stock" }, { deadlineMs: 20_000, ...options });
  const ask = async (text: string, client: Pick<PoolConnection, "query"> = outside) =>
    (await client.query<RowDataPacket[]>(text))[0];
  await outside.query("create table stock (id int primary key, n int) engine=innodb");
  await outside.query("insert into stock values (1, 1), (2, 2)");
  const change = "update stock set n = n + 1 where id = 1";

  await t.test("the next user of a connection finds its settings as they were", async (t) => {
    const settings = () => ask("show session variables where variable_name not like '%timestamp%'", pool as never);
    const before = await settings();
    for (const ending of ["committed", "aborted"] as const) {
      const branch = await begin({ isolation: "serializable", deadlineMs: 3210 });
      t.not((await ask("select @@max_statement_time as most", branch.handle))[0]?.most, 0);
      await branch.handle.query(change);
      await branch.prepare();
      await branch.end(ending);
      t.same(await settings(), before, ending);
    }
    await (await begin()).end("aborted");
    t.same(await settings(), before, "not promised");
    await (await begin()).prepare();
    t.same(await settings(), before, "unchanged");
  });

  await t.test("a branch costs three round trips beside its own", async (t) => {
    const count = async () => Number((await ask("show global status like 'Questions'"))[0]?.Value);
    const costOf = async (text: string) => {
      const before = await count();
      const branch = await begin();
      await branch.handle.query(text);
      if ((await branch.prepare()) === "prepared") await branch.end("committed");
      return (await count()) - before - 2;
    };
    t.equal(await costOf(change), 3);
    t.equal(await costOf("select * from stock"), 3);
  });

  await t.test("what a stored function writes is promised", async (t) => {
    await outside.query(
      "create function touched() returns int begin update stock set n = n + 1 where id = 2; return 1; end",
    );
    const reading = await begin();
    await ask(
      "select count(*) from stock, (select distinct n from stock order by n) as other for update",
      reading.handle,
    );
    t.equal(await reading.prepare(), "unchanged");
    const writing = await begin();
    await ask("select touched()", writing.handle);
    t.equal(await writing.prepare(), "prepared");
    await writing.end("committed");
    t.equal((await ask("select n from stock where id = 2"))[0]?.n, 3);
  });

  await t.test("after a deadlock it promises nothing, and runs again", async (t) => {
    const other = mysql(outside);
    const [one, two] = [await begin(), await begin({}, other)];
    await one.handle.query(change);
    await two.handle.query("update stock set n = n + 10 where id = 2");
    const blocked = Promise.allSettled([
      one.handle.query("update stock set n = n + 1 where id = 2"),
      two.handle.query("update stock set n = n + 10 where id = 1"),
    ]);
    const failed = (await blocked).map((result) => result.status === "rejected" && result.reason);
    const victim = failed[0] ? one : two;
    const winner = failed[0] ? two : one;
    t.match(store.explain?.(new Error("wrapped", { cause: failed.find(Boolean) })), {
      code: "conflict",
      detail: /deadlock/i,
    });
    const refused = await victim.prepare().catch((error: unknown) => error);
    t.match(store.explain?.(refused), { code: "conflict" });
    t.equal(await winner.prepare(), "prepared");
    await winner.end("aborted");
  });

  await t.test("the function can neither commit nor change tables", async (t) => {
    const branch = await begin();
    await branch.handle.query(change);
    await t.rejects(async () => branch.handle.commit(), { code: "invalid", message: /COMMIT is not allowed/ });
    await t.rejects(branch.handle.query("create table other (id int)"), { message: /^XAER_RMFAIL/ });
    await t.rejects(branch.handle.query("/* hidden */ commit"), { message: /^XAER_RMFAIL/ });
    branch.handle.release();
    t.equal(await branch.prepare(), "prepared");
    await t.rejects(async () => branch.handle.query(change), { code: "invalid" });
    await branch.end("aborted");
  });

  await t.test("transactions within it are savepoints", async (t) => {
    const branch = await begin();
    await branch.handle.beginTransaction();
    await branch.handle.query("insert into stock values (7, 7)");
    await branch.handle.query({ sql: "start transaction" });
    await branch.handle.query("insert into stock values (8, 8)");
    await branch.handle.rollback();
    await branch.handle.execute("commit");
    await branch.prepare();
    await branch.end("committed");
    t.same(
      (await ask("select id from stock where id > 2")).map(({ id }) => id),
      [7],
    );
  });

  await t.test("the pool's own form of rows does not matter", async (t) => {
    const forms = { ...server.options, rowsAsArray: true, typeCast: () => "x" };
    for (const odd of [createPool(forms), createMariadbPool({ ...forms, metaAsArray: true })]) {
      const other = mysql(odd as Pool);
      const branch = await begin({}, other);
      await branch.handle.query(change);
      await branch.prepare();
      t.equal((await other.prepared(SCOPE)).length, 1);
      await branch.end("aborted");
      await odd.end();
    }
  });

  await t.test(
    "a connection that was lost is replaced, and the only one is refused while it has a transaction",
    async (t) => {
      await pool.query("select 1");
      const [row] = await ask("select connection_id() as id", pool as never);
      await outside.query(`kill ${row?.id}`);
      await (await begin()).end("aborted");
      const careless = await pool.getConnection();
      await careless.query("begin");
      await careless.query(change);
      careless.release();
      await t.rejects(begin(), { code: "invalid", message: /open transaction that Ayes did not begin/ });
      await pool.query("rollback");
      const branch = await begin();
      await branch.handle.query(change);
      t.equal(await branch.prepare(), "prepared");
      await branch.end("aborted");
    },
  );

  await t.test("a lost answer leaves no promise, and no doubt", async (t) => {
    const { database, socketPath, user } = server.options;
    const proxy = await FaultProxy.to(socketPath);
    const far = createPool({ ...proxy.options, user, database });
    const listed = async () => (await store.prepared(SCOPE)).length;
    const first = await begin({}, mysql(far));
    await first.handle.query(change);
    const cutPromise = proxy.mute();
    const promise = first.prepare();
    await until("it has promised", async () => (await listed()) === 1);
    cutPromise();
    await t.rejects(promise, { message: /Connection lost|ECONNRESET/ });
    t.equal(await listed(), 0);
    const [before] = await ask("select n from stock where id = 1");
    const second = await begin({}, mysql(far));
    await second.handle.query(change);
    t.equal(await second.prepare(), "prepared");
    const cutEnd = proxy.mute();
    const end = second.end("committed");
    await until("it has committed", async () => (await listed()) === 0);
    cutEnd();
    await end;
    t.equal((await ask("select n from stock where id = 1"))[0]?.n, before?.n + 1);
    await far.end();
    proxy.close();
  });

  await t.test("a database that does not answer costs the pool no connection", async (t) => {
    const { database, socketPath, user } = server.options;
    const proxy = await FaultProxy.to(socketPath);
    const far = createPool({ ...proxy.options, user, database, connectionLimit: 1 });
    const away = mysql(far);
    await far.query("select 1");
    proxy.mute();
    await t.rejects(begin({ deadlineMs: 100 }, away), {
      code: "unavailable",
      message: /did not respond within 100 ms/,
    });
    await (await begin({}, away)).end("aborted");
    await far.end();
    proxy.close();
  });

  await t.test("a pool without a free connection is named", async (t) => {
    const branch = await begin();
    await t.rejects(begin({ deadlineMs: 50 }), { code: "unavailable", message: /connectionLimit/ });
    await branch.end("aborted");
    await (await begin()).end("aborted");
  });

  await t.test("it says what weakens its promises", async (t) => {
    t.same(await store.check(), []);
    await outside.query("create table logs (id int) engine=myisam");
    await outside.query("set global innodb_flush_log_at_trx_commit = 2");
    const findings = await store.check();
    t.match(findings, [
      { prevents: false, says: /power failure/, next: /innodb_flush_log_at_trx_commit = 1/ },
      { prevents: false, says: /logs \(MyISAM\)/, next: /InnoDB/ },
    ]);
  });
});

/** MariaDB as the database that decides for a group of stores. */

import { setTimeout as sleep } from "node:timers/promises";
import { createPool } from "mysql2/promise";
import { until } from "../../../../../cli/terminal/polling.js";
import { mysql } from "../../../../../runtime/client.js";
import { newId } from "../../../../../runtime/encoding/ids.js";
import { GENEROUS, join } from "../../../../fixture.js";
import { timeLimit } from "../../../../limits.js";
import { FaultProxy } from "../../../../servers/fault-proxy.js";
import { MariadbServer, NO_MARIADB } from "../../../../servers/mariadb-server.js";
import { t } from "../../../../tap.js";

const DAY_S = 24 * 60 * 60;

t.test("a database that decides", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  const pool = createPool(server.options);
  const decider = mysql(pool, { decides: true });
  t.teardown(async () => {
    await pool.end();
    await server.stop();
  });
  await pool.query("create table orders (id int primary key)");
  const orders = async () =>
    ((await pool.query("select id from orders order by id"))[0] as { id: number }[]).map(({ id }) => id);

  await t.test("makes its table and its scope once", async (t) => {
    const scopes = await Promise.all([decider, mysql(pool, { decides: true }), decider].map((one) => one.scope()));
    t.match(scopes[0], /^[\w-]{16}$/);
    t.same(new Set(scopes).size, 1);
  });

  await t.test("commits its work together with the decision, until it is forgotten", async (t) => {
    const txn = newId();
    const branch = await decider.begin(txn, GENEROUS);
    await branch.handle.query("insert into orders values (1)");
    t.equal(await branch.commit(["stock", "files"]), "committed");
    await branch.end();
    t.same(await orders(), [1]);
    t.equal(await decider.verdict(txn), "committed");
    t.same(await decider.decisions(), [{ txn, outcome: "committed", stores: ["stock", "files"] }]);
    await decider.forget([txn]);
    t.same(await decider.decisions(), []);
  });

  await t.test("a question rules out what is not decided, for ever", async (t) => {
    const txn = newId();
    const branch = await decider.begin(txn, GENEROUS);
    await branch.handle.query("insert into orders values (2)");
    t.equal(await decider.verdict(txn), "aborted");
    await t.rejects(branch.commit([]), { code: "abandoned", message: /recovery in another process aborted it/ });
    await branch.end();
    t.equal(await decider.verdict(txn), "aborted");
    t.same(await orders(), [1]);
    t.same(await decider.decisions(), []);
  });

  await t.test("a question waits for a commit that is under way", async (t) => {
    const txn = newId();
    const other = await pool.getConnection();
    await other.beginTransaction();
    await other.query("insert into ayes_decisions values (?, 'committed stock')", [txn]);
    const verdict = decider.verdict(txn);
    const inTime = timeLimit("the question waits");
    // The server makes this list anew when nobody has read it for 0.1 s.
    while ((await waiting()) === 0 && inTime()) await sleep(150);
    await other.commit();
    other.release();
    t.equal(await verdict, "committed");
  });

  async function waiting(): Promise<number> {
    const [rows] = await pool.query("select 1 from information_schema.innodb_lock_waits");
    return (rows as unknown[]).length;
  }

  await t.test("refuses a transaction that is began more than a day ago by its clock", async (t) => {
    const branch = await decider.begin(newId(), GENEROUS);
    await branch.handle.query("insert into orders values (3)");
    await branch.handle.query(`set timestamp = unix_timestamp() + ${DAY_S}`);
    await t.rejects(branch.commit(["stock"]), { code: "abandoned", message: /began more than a day ago/ });
    t.same(await orders(), [1]);
  });

  await t.test("forgets what was ruled out long ago, and no commit", async (t) => {
    const [old, young, committed] = [newId(), newId(), newId()];
    const before = Date.now() - 3 * DAY_S * 1000;
    await pool.query("insert into ayes_decisions values (?, ?), (?, ?), (?, 'committed stock')", [
      ...[old, `aborted ${before}`, young, `aborted ${Date.now()}`],
      committed,
    ]);
    await decider.forget([]);
    const [rows] = await pool.query("select txn from ayes_decisions where txn in (?)", [[old, young, committed]]);
    t.same(new Set((rows as { txn: string }[]).map(({ txn }) => txn)), new Set([young, committed]));
  });

  await t.test("knows how it ended when the answer is lost", async (t) => {
    const txn = newId();
    const branch = await decider.begin(txn, GENEROUS);
    await branch.handle.query("insert into orders values (4)");
    const { threadId } = branch.handle;
    await pool.query(`kill ${threadId}`);
    await t.rejects(branch.commit(["stock"]), { message: /connection|socket|EPIPE|ECONNRESET/i });
    t.equal(await decider.verdict(txn), "aborted");
    t.same(await orders(), [1]);
  });

  await t.test("has committed when only the answer was lost", async (t) => {
    const { database, socketPath, user } = server.options;
    const proxy = await FaultProxy.to(socketPath);
    const far = createPool({ ...proxy.options, user, database });
    const txn = newId();
    const branch = await mysql(far, { decides: true }).begin(txn, GENEROUS);
    await branch.handle.query("insert into orders values (8)");
    const cut = proxy.mute();
    const commit = branch.commit(["stock"]);
    await until("it has committed", async () => (await decider.decisions()).some((decision) => decision.txn === txn));
    cut();
    t.equal(await commit, "committed");
    await branch.end();
    await far.end();
    proxy.close();
  });

  await t.test("ends a decision by XA that a crash has turned into a promise", async (t) => {
    const [txn, scope] = [newId(), await decider.scope()];
    const xid = `'ayes:${scope}:abcdef:${txn}', 'decides', ${0x41796573}`;
    const other = await pool.getConnection();
    for (const text of [
      `xa start ${xid}`,
      "insert into orders values (9)",
      `insert into ayes_decisions values ('${txn}', 'committed stock')`,
      `xa end ${xid}`,
      `xa prepare ${xid}`,
    ]) {
      await other.query(text);
    }
    other.destroy();
    const isThere = async () => (await decider.decisions()).some((decision) => decision.txn === txn);
    await until("it is ended", isThere);
    t.same(await orders(), [1, 8, 9]);
    await pool.query("delete from orders where id = 9");
  });

  await t.test("lets no statement commit what others may undo", async (t) => {
    await pool.query("create procedure hasty() begin insert into orders values (12); commit; end");
    const begin = async () => {
      const branch = await decider.begin(newId(), GENEROUS);
      await branch.handle.query("insert into orders values (11)");
      return branch;
    };
    const branch = await begin();
    for (const text of [
      "/* hidden */ commit",
      "/*!50000 commit */",
      "select 'a;b'; -- c\n commit",
      "create table other (id int)",
      "truncate orders",
      "set @x = 1, autocommit = 1",
      "start transaction with consistent snapshot",
    ]) {
      await t.rejects(
        async () => branch.handle.query(text),
        { code: "invalid", message: /the statement was not sent/ },
        text,
      );
      await t.rejects(async () => branch.handle.prepare(text), { code: "invalid" }, text);
    }
    await branch.handle.query("create temporary table mine (said text) select 'commit; truncate' as said");
    await branch.handle.query("savepoint one");
    await branch.handle.query("rollback to one");
    await branch.end();
    t.same(await orders(), [1, 8]);
    const careless = await begin();
    await careless.handle.query("call hasty()");
    await careless.handle.query("insert into orders values (13)");
    await t.rejects(careless.commit([]), { code: "abandoned", message: /procedure.*may have been committed/ });
    t.same(await orders(), [1, 8, 11, 12], "what comes after the procedure is undone");
    await pool.query("delete from orders where id > 10");
  });

  await t.test("commits nothing after a deadlock that the function has caught", async (t) => {
    await pool.query("create table stock (id int primary key, n int)");
    await pool.query("insert into stock values (1, 0), (2, 0)");
    const add = (id: number) => `update stock set n = n + 1 where id = ${id}`;
    const [one, two] = [await decider.begin(newId(), GENEROUS), await decider.begin(newId(), GENEROUS)];
    await one.handle.query(add(1));
    await two.handle.query(add(2));
    const [first] = await Promise.allSettled([one.handle.query(add(2)), two.handle.query(add(1))]);
    const [victim, winner] = first.status === "rejected" ? [one, two] : [two, one];
    await victim.handle.query("insert into orders values (14)");
    const refused = await victim.commit([]).catch((error: unknown) => error);
    t.match(decider.explain?.(refused), { code: "conflict", detail: /deadlock/ });
    t.equal(await winner.commit([]), "committed");
    t.same(await orders(), [1, 8]);
  });

  await t.test("the next user of a connection finds its settings as they were", async (t) => {
    const alone = createPool({ ...server.options, connectionLimit: 1 });
    const settings = async () =>
      (await alone.query("show session variables where variable_name not like '%timestamp%'"))[0];
    const before = await settings();
    const deciding = mysql(alone, { decides: true });
    const first = await deciding.begin(newId(), { ...GENEROUS, isolation: "serializable" });
    await first.commit([]);
    t.same(await settings(), before, "committed");
    await (await deciding.begin(newId(), GENEROUS)).end();
    t.same(await settings(), before, "undone");
    await alone.end();
  });

  await t.test("gives back a connection whose work was undone", async (t) => {
    const branch = await decider.begin(newId(), GENEROUS);
    await branch.handle.query("insert into orders values (5)");
    await branch.end();
    await t.rejects(async () => branch.handle.query("insert into orders values (6)"), { code: "invalid" });
    t.same(await orders(), [1, 8]);
  });

  await t.test("keeps keys for programs without autocommit, up to the size of a message", async (t) => {
    const quiet = createPool({ ...server.options, connectionLimit: 1 });
    t.teardown(() => quiet.end());
    await quiet.query("set autocommit = 0");
    await using shop = await join({ orders: mysql(quiet) }, { aborts: "throw" });
    await using other = await join({ orders: mysql(pool) }, { aborts: "throw" });
    for (const value of [1, 2, 3]) {
      await other.put("a", value);
      t.equal((await shop.get("a")).value, value);
    }
    const large = Array.from({ length: 9 }, (_, index) => [`large/${index}`, "x".repeat(2 ** 20 - 2)] as const);
    const operations = large.map(([key, value]) => ({ op: "put", key, value }) as const);
    await t.rejects(shop.transact(operations), { code: "too-large", message: /max_allowed_packet/ });
  });

  await t.test("names the table that its user may not create", async (t) => {
    await pool.query("create database other");
    await pool.query("create user reader@localhost identified by 'x'");
    await pool.query("grant select, insert, delete on other.* to reader@localhost");
    const limited = createPool({ ...server.options, user: "reader", password: "x", database: "other" });
    const refusal = await mysql(limited, { decides: true })
      .scope()
      .catch((error: Error) => error.message);
    const [, create = ""] = /(create table .*)$/.exec(String(refusal)) ?? [];
    await pool.query(create);
    t.match(await mysql(limited, { decides: true }).scope(), /^[\w-]{16}$/);
    await limited.end();
  });

  await t.test("says that it does not know when nobody can", async (t) => {
    const branch = await decider.begin(newId(), GENEROUS);
    await branch.handle.query("insert into orders values (7)");
    await server.kill();
    t.equal(await branch.commit(["stock"]), "unknown");
  });
});

/** What a function does with its client of PostgreSQL, and what becomes of connections. */

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { Pool, type PoolClient, type PoolConfig } from "pg";
import { until } from "../../../../../cli/terminal/polling.js";
import { FLUSHED } from "../../../../../runtime/addons/databases/postgres/connection.js";
import { deferred } from "../../../../../runtime/async/deferred.js";
import { type CustomBranch, type CustomParticipant, postgres } from "../../../../../runtime/client.js";
import { newId } from "../../../../../runtime/encoding/ids.js";
import { defaultDeadlines, join } from "../../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { type Test, t } from "../../../../tap.js";

const DEADLINE_MS = 60_000;
const SCOPE = "0123456789abcdef";

type Begun = { branch: CustomBranch<PoolClient>; id: { scope: string; txn: string; store: string } };

async function begin(store: CustomParticipant<PoolClient>, deadlineMs = DEADLINE_MS): Promise<Begun> {
  const id = { scope: SCOPE, txn: newId(), store: "orders" };
  return { id, branch: await store.begin(id, { deadlineMs }) };
}

/** What a server says that stops just when it has accepted a connection: all of it arrives at once. */
const GREETING_AND_END = Buffer.concat([
  Buffer.from("R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I", "latin1"),
  Buffer.from("E\0\0\0\x1dSFATAL\0C57P01\0Mstopping\0\0", "latin1"),
]);

t.test("a server that stops while it greets does not end the program", async (t) => {
  const server = createServer((socket) =>
    socket.on("error", () => undefined).once("data", () => socket.end(GREETING_AND_END)),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close());
  const pool = new Pool({ host: "127.0.0.1", port: (server.address() as AddressInfo).port, user: "ayes" });
  t.teardown(() => pool.end());
  await t.rejects(begin(postgres(pool)), /stopping|terminated|not queryable/);
});

t.test("clients of PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  t.teardown(() => server.stop());
  const outside = new Pool(server.options);
  outside.on("error", () => undefined);
  t.teardown(() => outside.end());
  await outside.query("create table orders (id text)");
  const count = async (id: string) => (await outside.query("select 1 from orders where id = $1", [id])).rows.length;
  const storeOf = (t: Test, options: PoolConfig = {}) => {
    const pool = new Pool({ ...server.options, ...options });
    pool.on("error", () => undefined);
    t.teardown(() => pool.end());
    return { pool, store: postgres(pool) };
  };

  await t.test("a statement that comes during the votes keeps all from committing", async (t) => {
    const [orders, stock] = [storeOf(t), storeOf(t)];
    const voting = deferred();
    const begin = stock.store.begin.bind(stock.store);
    stock.store.begin = async (...args) => {
      const branch = await begin(...args);
      const prepare = branch.prepare.bind(branch);
      branch.prepare = () => prepare().finally(voting.resolve);
      return branch;
    };
    const both = await defaultDeadlines.join({ orders: postgres(orders.pool, { decides: true }), stock: stock.store });
    t.teardown(() => both.close());
    const careless = both.transaction(async (t) => {
      await (await t.join("orders")).query("insert into orders values ('careless')");
      const client = await t.join("stock");
      const rest = async () => {
        await client.query("insert into orders values ('careless')");
        await voting.promise;
        await client.query("insert into orders values ('careless')");
      };
      rest().catch(() => undefined);
    });
    await t.rejects(careless, { code: "invalid", message: /Nothing was written\. Await every statement/ });
    t.equal(await count("careless"), 0);
  });

  await t.test("the first query of a function begins its transaction, whatever its form", async (t) => {
    const { pool } = storeOf(t, { max: 1 });
    const group = await defaultDeadlines.join({ orders: postgres(pool, { decides: true }) }, { aborts: "throw" });
    t.teardown(() => group.close());
    const text = "insert into orders values ($1)";
    const forms: Record<string, (client: PoolClient, id: string) => Promise<unknown>> = {
      text: (client, id) => client.query(`insert into orders values ('${id}')`),
      values: (client, id) => client.query(text, [id]),
      object: (client, id) => client.query({ text, values: [id] }),
      name: (client, id) => client.query({ name: "order", text, values: [id] }),
      callback: (client, id) =>
        new Promise((resolve, reject) => {
          client.query(text, [id], (error, result) => (error ? reject(error) : resolve(result)));
        }),
      "after a value that cannot be sent": async (client, id) => {
        const toPostgres = () => {
          throw new Error("not this one");
        };
        await t.rejects(client.query(text, [{ toPostgres }]), /not this one/);
        return client.query(text, [id]);
      },
    };
    for (const [form, insert] of Object.entries(forms)) {
      const run = (end: () => void) =>
        group.transaction(async (transaction) => {
          t.match(await insert(await transaction.join("orders"), form), { command: "INSERT", rowCount: 1 }, form);
          end();
        });
      const undone = new Error("undone");
      await t.rejects(
        run(() => {
          throw undone;
        }),
        undone,
      );
      t.equal(await count(form), 0, form);
      await run(() => undefined);
      t.equal(await count(form), 1, form);
    }
    const wrong = (...values: string[][]) =>
      group.transaction(async (t) => (await t.join("orders")).query("select nowhere", ...values));
    for (const answer of [wrong(), wrong([])]) {
      t.match(
        await answer.catch((error: unknown) => error),
        { position: "8" },
        "an error tells its place in that query",
      );
    }
  });

  await t.test("a pool that the program has closed is named at once", async (t) => {
    const [orders, stock] = [storeOf(t), new Pool(server.options)];
    const both = await defaultDeadlines.join({
      orders: postgres(orders.pool, { decides: true }),
      stock: postgres(stock),
    });
    t.teardown(() => both.close());
    await stock.end();
    const late = both.transaction(async (t) => void (await t.join("stock")));
    const closed = { code: "invalid", message: /has closed the pool of database "stock"\. Nothing was written/ };
    await t.rejects(late, closed);
    const caught = both.transaction(async (t) => {
      await (await t.join("orders")).query("insert into orders values ('closed')");
      await t.join("stock").catch(() => undefined);
    });
    await t.rejects(caught, closed, "also if the function goes on");
    t.equal(await count("closed"), 0);
  });

  await t.test("a lock that was not free is told with the store that has it", async (t) => {
    const [orders, stock] = [storeOf(t), storeOf(t)];
    const both = await defaultDeadlines.join({ orders: postgres(orders.pool, { decides: true }), stock: stock.store });
    t.teardown(() => both.close());
    await outside.query("insert into orders values ('locked')");
    const holder = await outside.connect();
    await holder.query("begin; delete from orders where id = 'locked'");
    const work = both.transaction(
      async (t) => {
        const [, stock] = [await t.join("orders"), await t.join("stock")];
        await stock.query("delete from orders where id = 'locked'");
      },
      { deadlineMs: 6000, maxAttempts: 2 },
    );
    t.match(await work, { outcome: "aborted", why: { detail: /^database "stock": .*timeout/ } });
    await holder.query("rollback");
    holder.release();
  });

  await t.test("a function that waits for a second connection hears of its pool", async (t) => {
    const { pool } = storeOf(t, { max: 1 });
    const group = await defaultDeadlines.join({ orders: postgres(pool, { decides: true }) });
    t.teardown(() => group.close());
    const work = group.transaction(
      async (t) => {
        await t.join("orders");
        await pool.query("select 1");
      },
      { deadlineMs: 3000 },
    );
    t.match(await work, { outcome: "aborted", why: { detail: /pool of database "orders" has no free connection/ } });
  });

  await t.test("a function that is cancelled while its pool has no free connection has not timed out", async (t) => {
    const { pool } = storeOf(t, { max: 1 });
    const group = await join({ orders: postgres(pool, { decides: true }) });
    t.teardown(() => group.close());
    const cancel = new AbortController();
    const work = group.transaction(
      async (t) => {
        await t.join("orders");
        const waiting = pool.query("select 1");
        cancel.abort();
        await waiting;
      },
      { signal: cancel.signal },
    );
    t.match(await work, { outcome: "aborted", why: { code: "cancelled" } });
  });

  await t.test("a server that stops does not end a program that has no listener for it", async (t) => {
    const pool = new Pool(server.options);
    t.teardown(() => pool.end());
    for (const _ of ["once", "again"]) postgres(pool);
    t.equal(pool.listenerCount("error"), 1);
    await pool.query("select 1");
    await outside.query("select pg_terminate_backend(pid, 60000) from pg_stat_activity where pid <> pg_backend_pid()");
    await until("the pool has noticed", () => pool.totalCount === 0);
    t.equal((await pool.query("select 1 as one")).rows[0].one, 1);
  });

  await t.test("a transaction in the transaction is a savepoint", async (t) => {
    const { store } = storeOf(t);
    const { branch } = await begin(store);
    const { handle: client } = branch;
    await client.query("insert into orders values ('kept')");
    await client.query("begin");
    await client.query({ text: "insert into orders values ($1)", values: ["undone"] });
    await client.query({ text: "rollback" });
    await t.rejects(client.query("commit"), { code: "invalid", message: /Return from the function/ });
    await new Promise<void>((resolve) => {
      client.query("commit", [], (error) => {
        t.match(error, { code: "invalid" });
        resolve();
      });
    });
    client.release();
    t.equal(await count("kept"), 0);
    await branch.prepare();
    await branch.end("committed");
    t.same([await count("kept"), await count("undone")], [1, 0]);
    const late = client.query("insert into orders values ('late')");
    await t.rejects(late, { code: "invalid", message: /has already ended/ });
  });

  await t.test("limits of time end with the transaction", async (t) => {
    const { pool, store } = storeOf(t, { max: 1 });
    const { branch } = await begin(store);
    const { rows } = await branch.handle.query("show statement_timeout");
    t.same(rows, [{ statement_timeout: "1min" }]);
    t.equal(await branch.prepare(), "unchanged");
    t.same((await pool.query("show statement_timeout")).rows, [{ statement_timeout: "0" }]);
  });

  await t.test("a decision waits for its flush, whatever is set", async (t) => {
    const { pool, store } = storeOf(t, { max: 1, options: "-c synchronous_commit=off" });
    const says = /synchronous_commit = off/;
    t.match(
      (await store.check()).filter((finding) => says.test(finding.says)),
      [{ prevents: false }],
    );
    const commits = async () => (await pool.query("show synchronous_commit")).rows;
    await pool.query(`begin; select ${FLUSHED}`);
    t.same(await commits(), [{ synchronous_commit: "on" }]);
    await pool.query("commit");
    t.same(await commits(), [{ synchronous_commit: "off" }]);
  });

  await t.test("one connection is enough, and a second branch does not wait for ever", async (t) => {
    const { store } = storeOf(t, { max: 1 });
    const { branch } = await begin(store);
    await branch.handle.query("insert into orders values ('one')");
    await branch.prepare();
    await t.rejects(begin(store, 50), { code: "unavailable", message: /no free connection in its pool within 50 ms/ });
    await branch.end("committed");
    t.equal(await count("one"), 1);
    const next = await begin(store);
    await next.branch.end("aborted");
  });

  await t.test("a promise whose connection is lost ends over another one", async (t) => {
    const { store } = storeOf(t);
    const { branch, id } = await begin(store);
    await branch.handle.query("insert into orders values ('lost')");
    const { rows } = await branch.handle.query<{ pid: number }>("select pg_backend_pid() as pid");
    await branch.prepare();
    await outside.query("select pg_terminate_backend($1, 60000)", [rows[0]?.pid]);
    await until("it is known to be lost", async () => (await store.prepared(SCOPE))[0]?.isHeld === false);
    t.match(await store.prepared(SCOPE), [{ ...id, locks: ["orders"] }]);
    await branch.end("committed");
    t.same([await count("lost"), await store.prepared(SCOPE)], [1, []]);
  });

  await t.test("a server that does not answer is let go at once", async (t) => {
    const { store } = storeOf(t);
    const { branch, id } = await begin(store);
    await branch.handle.query("insert into orders values ('hangs')");
    const { rows } = await branch.handle.query<{ pid: number }>("select pg_backend_pid() as pid");
    const pid = rows[0]?.pid ?? 0;
    process.kill(pid, "SIGSTOP");
    const promising = t.rejects(branch.prepare(), { message: /Client was closed|Connection terminated/ });
    await branch.end("unknown");
    process.kill(pid, "SIGCONT");
    await promising;
    await until("nothing holds it", async () => !(await store.prepared(SCOPE))[0]?.isHeld);
    await store.end(id, "aborted");
    t.same([await count("hangs"), await store.prepared(SCOPE)], [0, []]);
  });
});

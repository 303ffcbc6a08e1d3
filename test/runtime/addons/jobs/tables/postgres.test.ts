/** What only PostgreSQL has: `ayes_send`, other character sets, poolers, and claims that skip dead rows. */

import { type Client, Pool } from "pg";
import { until } from "../../../../../cli/terminal/polling.js";
import { postgres } from "../../../../../runtime/client.js";
import { join } from "../../../../fixture.js";
import { NO_PGBOUNCER, PgBouncerServer } from "../../../../servers/pgbouncer-server.js";
import { NO_POSTGRES, type PostgresServer } from "../../../../servers/postgres-server.js";
import { startSqlServer } from "../../../../servers/sql-servers.js";
import { t } from "../../../../tap.js";
import { takeWarning } from "../warnings.js";
import { appOn, begin, claim, complete, drained, numbers } from "./scene.js";

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");

  await t.test("ayes_send takes each kind of JSON and its options, also in a prepared transaction", async (t) => {
    const database = await server.database();
    const queue = (await appOn(t, database)).queue("q");
    await queue.send(0);
    const send = async (values: string) => String((await database.query(`select ayes_send(${values}) as id`))[0]?.id);
    for (const data of ["'1'", "'2'::text", "' [3,\n 3]'::json", "jsonb_build_object('n', 4)", "null"])
      await send(`'q', ${data}`);
    for (const data of [5, 6]) t.equal(await send(`'q', '${data}', id => 'once', group_name => 'g'`), "once");
    await send("'q', '7', priority => 1");
    const delayed = await queue.get(await send("'q', '8', delay => '1 hour'"));
    t.equal(Number(delayed?.dueAt) - Number(delayed?.sentAt), 3_600_000);
    await database.query("begin; select ayes_send('q', '9'); prepare transaction 'later'");
    await database.query("commit prepared 'later'");
    t.strictSame(await drained(queue), [7, 0, 1, 2, [3, 3], { n: 4 }, null, 5, 9]);
    await t.rejects(send("'no queue', '1'"), /the name of a queue/);
    await t.rejects(send("'q', 'no JSON'"), /invalid input syntax for type json/);
    await t.rejects(send("'q', to_json(repeat('x', 1048576))"), /must not exceed/);
    await t.rejects(send("'q', '1', id => chr(31)"), /control characters/);
    await t.rejects(send("'q', '1', delay => '-1 s'"), /delay must be/);
  });

  await t.test("data, ids, results and errors survive LATIN1", async (t) => {
    const database = await server.database("encoding 'LATIN1' template template0");
    const queue = (await appOn(t, database)).queue<string>("q");
    const text = "é 🍕 \0 ? $1 \\ '";
    const transaction = await begin(t, database);
    await queue.send(text, { id: "ü🍕", group: "🍕", transaction });
    await transaction.query("commit");
    await queue.send(text, { id: "ü🍕" });
    await queue.drain(
      ({ id, data, attempt }) => {
        if (attempt === 1) throw new Error(data);
        return [id, data];
      },
      { backoffMs: 0 },
    );
    await takeWarning("failed on attempt 1");
    const job = await queue.get("ü🍕");
    t.strictSame([job?.group, job?.data, job?.result], ["🍕", text, ["ü🍕", text]]);
    t.ok(job?.errors[0]?.error.includes(text));
    t.match(await queue.counts(), { done: 1 });
  });

  await t.test("other processes are notified after a commit, also after a prepared one", async (t) => {
    const [database, other] = [await server.database(), await server.database()];
    const listener = (await begin(t, database)) as Client;
    const heard: string[] = [];
    listener.on("notification", ({ payload = "" }) => heard.push(payload.replace(/^\w+ /, "")));
    await listener.query("listen ayes_jobs; commit");
    await (await appOn(t, database)).queue("plain").send(1);
    await using app = await join({ jobs: database.store(), orders: other.store({}, true) }, { aborts: "throw" });
    await app.transaction(async (t) => {
      await (await t.join("orders")).query("create table orders (id integer)");
      t.send("prepared", 1);
    });
    await until("both are announced", () => heard.length >= 2);
    t.strictSame(heard.sort(), ["ready:plain", "ready:prepared"]);
  });

  await t.test("a connection may be reset between sends, but needs an open transaction and the tables", async (t) => {
    const database = await server.database();
    const queue = (await appOn(t, database)).queue("q");
    await queue.send(-1);
    const transaction = await begin(t, database);
    for (const number of numbers(20)) {
      await queue.send(number, { transaction });
      for (const text of ["commit", "discard all", "begin"]) await transaction.query(text);
    }
    await transaction.query("commit");
    await t.rejects(queue.send("late", { transaction }), { code: "invalid", message: /not an open transaction/ });
    t.strictSame(await drained(queue), [-1, ...numbers(20)]);
    await transaction.query("begin; drop table ayes_jobs");
    await t.rejects(queue.send("dropped", { transaction }), {
      code: "invalid",
      message: /without the tables for jobs/,
    });
    await transaction.query("rollback");
  });

  await t.test("commits keep their statements prepared, and survive errors and resets of the session", async (t) => {
    const pool = new Pool({ connectionString: (await server.database()).url, max: 1 });
    const app = await join({ db: postgres(pool, { decides: true }) }, { aborts: "throw" });
    const order = (divisor: number, maxAttempts = 1) =>
      app.transaction(
        async (tx) => {
          await (await tx.join("db")).query("select 1 / $1::integer", [divisor]);
          tx.send("q", divisor);
        },
        { maxAttempts },
      );
    await app.send("q", 0);
    await t.rejects(order(0), /division by zero/);
    for (const reset of ["select", "discard all", "deallocate all"]) await pool.query(reset).then(() => order(1));
    t.ok((await pool.query("select from pg_prepared_statements where name like 'ayes_statement_%'")).rowCount);
    // The server does not report this reset, so it costs a retry.
    await pool.query("do $$ begin execute 'deallocate all'; end $$");
    await order(2, 2);
    t.strictSame(await drained(app.queue("q")), [0, 1, 1, 1, 2]);
    await app.close();
    await pool.end();
  });

  await t.test("jobs run without the stored functions", async (t) => {
    const database = await server.database();
    const [queue, sender] = [(await appOn(t, database)).queue("q"), (await appOn(t, database)).queue("q")];
    await queue.send(1);
    await sender.send("later", { delayMs: 3_600_000 });
    for (const { name } of await database.query(
      "select oid::regproc::text as name from pg_proc where proname ~ '^ayes_(claim|insert|complete)'",
    )) {
      await database.query(`drop routine ${name}`);
    }
    t.strictSame(await drained(queue), [1]);
    await t.rejects(sender.send(0, { transaction: await begin(t, database) }), { code: "invalid" });
    const transaction = await begin(t, database);
    await sender.send(2, { transaction });
    await transaction.query("commit");
    t.strictSame(await drained(queue), [2]);
  });

  await t.test("a job that commits late is found behind the dead rows of a long transaction", async (t) => {
    const database = await server.database();
    const app = await appOn(t, database);
    await app.send("other", 0);
    const [late, long] = [await begin(t, database), await begin(t, database, "repeatable read")];
    await long.query("select 1");
    await app.queue("q").send("late", { transaction: late });
    await database.query("select count(ayes_send('q', '0', priority => n % 2)) from generate_series(1, 20000) n");
    const ids = new Set<string>();
    for (
      let jobs = await claim(app, "q", { limit: 200 });
      jobs.length > 0;
      jobs = await claim(app, "q", { limit: 200 })
    ) {
      for (const { id } of jobs) ids.add(id);
      await complete(app, jobs);
    }
    t.equal(ids.size, 20_000);
    await late.query("commit");
    t.strictSame(await drained(app.queue("q")), ["late"]);
  });

  await t.test("a send gives up when its transaction has the only connection and the tables are missing", async (t) => {
    const pool = new Pool({ connectionString: (await server.database()).url, max: 1 });
    const app = await join({ db: postgres(pool, { decides: true }) }, { aborts: "throw" });
    const transaction = await pool.connect();
    await transaction.query("begin");
    await t.rejects(app.send("q", 1, { transaction }), {
      code: "store-away",
      message: /This call has written nothing.*app\.queue\(\)/s,
    });
    await transaction.query("rollback");
    transaction.release();
    await app.send("q", 2);
    t.strictSame(await drained(app.queue("q")), [2]);
    await app.close();
    await pool.end();
  });

  await t.test("behind PgBouncer in transaction mode", { skip: NO_PGBOUNCER }, async (t) => {
    const bouncer = await PgBouncerServer.start(server.process as PostgresServer, "transaction");
    const pools = [new Pool(bouncer.options), new Pool(bouncer.options)] as const;
    const [sender, working] = [
      await join({ db: postgres(pools[0], { decides: true }) }, { aborts: "throw" }),
      await join({ db: postgres(pools[1], { decides: true }) }),
    ];
    const seen: unknown[] = [];
    working.work("q", ({ data }) => void seen.push(data));
    await sender.send("q", 1, { group: "g" });
    await until("the first job has run", () => seen.length === 1);
    const transaction = await pools[0].connect();
    await transaction.query("begin");
    await sender.send("q", 2, { transaction });
    for (const number of numbers(50)) await sender.send("other", number, { transaction });
    t.strictSame((await transaction.query("select from pg_prepared_statements")).rows, [], "nothing is prepared");
    await transaction.query("commit");
    transaction.release();
    await until("the poll has found the second job", () => seen.length === 2);
    t.strictSame(seen, [1, 2]);
    await Promise.all([sender.close(), working.close()]);
    await Promise.all(pools.map((pool) => pool.end()));
    await bouncer.stop();
  });
});

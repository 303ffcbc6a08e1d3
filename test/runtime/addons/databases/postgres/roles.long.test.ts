/** Roles that a plain transaction cannot judge: in recovery, between concurrent statements, and on a connection that keeps its role. */

import { Client as PgClient, Pool } from "pg";
import { until } from "../../../../../cli/terminal/polling.js";
import { type LogEntry, postgres } from "../../../../../runtime/client.js";
import { newId } from "../../../../../runtime/encoding/ids.js";
import { type Client, HAS_LIBRARIES, type Library } from "../../../../combinations/client.js";
import { kyselyClient, pgClient, postgresJsClient, prismaClient } from "../../../../combinations/postgres-clients.js";
import { join } from "../../../../fixture.js";
import { withGrowingDeadline } from "../../../../limits.js";
import { skipWithout } from "../../../../requirements.js";
import { gateSample } from "../../../../sample.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { t } from "../../../../tap.js";

const LIBRARIES: Readonly<Record<string, Library>> = {
  pg: pgClient,
  "postgres.js": postgresJsClient,
  Kysely: kyselyClient,
  Prisma: prismaClient,
};
const OPTIONS = { deadlineMs: 120_000 };
const skip = NO_POSTGRES || skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);

t.test("roles", { skip }, async (t) => {
  const server = await PostgresServer.start();
  t.teardown(() => server.stop());
  const home = new Pool(server.options);
  t.teardown(() => home.end());
  await home.query("create role web login; create role tenant; create role stranger; grant tenant to web");
  await home.query("create role gateway login noinherit; create role sender; grant sender to gateway");
  await home.query("create database shop owner web");
  const admin = new Pool({ ...server.options, database: "shop" });
  t.teardown(() => admin.end());
  await admin.query("create table seen (fact text); grant all on seen to public");
  const address = { ...server.options, user: "web", database: "shop" };
  const takeFacts = async (): Promise<string[]> =>
    (await admin.query("delete from seen returning fact")).rows.map(({ fact }) => fact).sort();
  const isResolved = async (): Promise<boolean> => (await admin.query("select from pg_prepared_xacts")).rowCount === 0;
  const decider = postgres(home, { decides: true });

  /** Leaves what a release left that prepared a transaction under the role of its function. Returns the name of the transaction. */
  const strand = async (role: string, outcome: "committed" | "undecided"): Promise<string> => {
    const txn = newId();
    const name = `ayes:${await decider.scope()}:1:${txn}:shop`;
    if (outcome === "committed") await home.query("insert into ayes_decisions values ($1, 'committed shop')", [txn]);
    await admin.query(
      `begin; set local role ${role}; insert into seen values ('${outcome}'); prepare transaction '${name}'`,
    );
    return name;
  };

  for (const [name, library] of gateSample(Object.entries(LIBRARIES))) {
    const clientOf = async (decides: boolean): Promise<Client> =>
      (await library({ address, connections: 1, decides })) as Client;
    const log = (): void => undefined;

    await t.test(`${name}: recovery finishes what was prepared under another role`, async (t) => {
      await strand("tenant", "committed");
      await strand("tenant", "undecided");
      const client = await clientOf(false);
      t.teardown(() => client.close());
      await using _app = await join({ home: decider, shop: client.store() }, { log });
      await until("both are resolved", isResolved);
      await client.begin?.(async (tx) => void (await client.run(tx, "insert into seen values (current_user)")));
      t.same(await takeFacts(), ["committed", "web"], "the connection has its own role again");
    });

    await t.test(`${name}: the application's own statement timeout is thrown, and the deadline aborts`, async (t) => {
      const client = await clientOf(true);
      t.teardown(() => client.close());
      await using app = await join({ shop: client.store() }, { log });
      await app.put("warm", 1, OPTIONS);
      let [attempts, sleeps] = [0, 0];
      const sleepAfter = (setting: string) => async (t: { join(name: "shop"): Promise<unknown> }) => {
        attempts += 1;
        const tx = await t.join("shop");
        await client.run(tx, setting);
        sleeps += 1;
        await client.run(tx, "select 1 from pg_sleep(100)");
      };
      const own = app.transaction(sleepAfter("set local statement_timeout = 200"), OPTIONS);
      await t.rejects(own, { message: /statement timeout/ });
      t.equal(attempts, 1);
      const overrun = await withGrowingDeadline(700, async (deadlineMs) => {
        const before = sleeps;
        const result = await app.transaction(sleepAfter("select 1"), { deadlineMs });
        return sleeps > before ? result : undefined;
      });
      t.match(overrun, { outcome: "aborted" });
    });

    await t.test(`${name}: read committed holds after the session's default level has changed`, async (t) => {
      const client = await clientOf(true);
      t.teardown(() => client.close());
      await using app = await join({ shop: client.store() }, { log, aborts: "throw" });
      const record = (isolation: "read committed" | undefined, statement: string) =>
        app.transaction(async (t) => {
          const tx = await t.join("shop", isolation && { isolation });
          await client.run(tx, statement);
          await client.run(tx, "insert into seen values (current_setting('transaction_isolation'))");
        }, OPTIONS);
      await record("read committed", "set default_transaction_isolation = serializable");
      await record("read committed", "select 1");
      await record(undefined, "select 1");
      t.same(await takeFacts(), ["read committed", "read committed", "serializable"]);
    });

    await t.test(`${name}: statements that run during a read of keys keep the tenant's role`, async (t) => {
      const client = await clientOf(true);
      t.teardown(() => client.close());
      await using app = await join({ shop: client.store() }, { log, aborts: "throw" });
      const keys = ["a", "b", "c"];
      for (const key of keys) await app.put(key, `'${key}' ? \\ 👋`);
      const value = await app.transaction(async (t) => {
        const tx = await t.join("shop");
        await client.run(tx, "set local role tenant");
        const write = async (): Promise<void> => {
          for (let row = 0; row < 20; row += 1) await client.run(tx, "insert into seen values (current_user)");
        };
        const [, ...read] = await Promise.all([write(), ...keys.map(async (key) => (await t.get(key)).value)]);
        return read;
      }, OPTIONS);
      t.same(
        value,
        keys.map((key) => `'${key}' ? \\ 👋`),
      );
      t.same(await takeFacts(), Array(20).fill("tenant"));
    });

    await t.test(`${name}: a read of a key and a send run side by side under the tenant's role`, async (t) => {
      const client = await clientOf(true);
      t.teardown(() => client.close());
      await using app = await join({ shop: client.store() }, { log, aborts: "throw" });
      const queue = app.queue<number>("parcels");
      const numbers = [1, 2, 3, 4];
      await queue.send(0);
      for (const number of numbers) await app.put(`parcel/${number}`, number);
      const read = await app.transaction(async (t) => {
        const transaction = (await t.join("shop")) as object;
        await client.run(transaction, "set local role tenant");
        const values: unknown[] = [];
        for (const number of numbers) {
          const [{ value }] = await Promise.all([t.get(`parcel/${number}`), queue.send(number, { transaction })]);
          values.push(value);
        }
        return values;
      }, OPTIONS);
      const received: number[] = [];
      await queue.drain((job) => void received.push(job.data));
      t.same([read, received.sort()], [numbers, [0, ...numbers]]);
    });

    await t.test(`${name}: a transaction of another login sends with the privileges that it has`, async (t) => {
      const client = (await library({
        address: { ...address, user: "gateway" },
        connections: 1,
        decides: true,
      })) as Client;
      t.teardown(() => client.close());
      // The login lacks the privileges of `web`, and it cannot switch to that role.
      for (const role of ["none", "web"]) {
        const pool = new Pool({ ...address, options: `-c role=${role}` });
        t.teardown(() => pool.end());
        await using app = await join({ shop: postgres(pool, { decides: true }) }, { log, aborts: "throw" });
        const queue = app.queue<string>("requests");
        await queue.send("first");
        await admin.query("grant usage on schema ayes to sender; grant all on all tables in schema ayes to sender");
        await admin.query("grant all on all sequences in schema ayes to sender");
        await client.begin?.(async (transaction) => {
          await client.run(transaction, "set local role sender");
          await queue.send("second", { transaction });
        });
        const received: string[] = [];
        await queue.drain((job) => void received.push(job.data));
        t.same(received.sort(), ["first", "second"], `the pool of Ayes has the role ${role}`);
      }
    });

    await t.test(`${name}: a transaction without writes fills its held cursor as the tenant`, async (t) => {
      const client = await clientOf(false);
      t.teardown(() => client.close());
      await using app = await join({ home: decider, shop: client.store() }, { log, aborts: "throw" });
      await app.transaction(async (t) => {
        const tx = await t.join("shop");
        await client.run(tx, "set local role tenant");
        await client.run(tx, "declare held cursor with hold for select current_user::text");
        await t.join("home");
      }, OPTIONS);
      const record = `do $$declare held refcursor := 'held'; fact text;
        begin fetch held into fact; insert into seen values (fact); end$$`;
      await client.begin?.(async (tx) => void (await client.run(tx, record)));
      t.same(await takeFacts(), ["tenant"]);
    });
  }

  await t.test("Kysely: the tenant's role stays after a send whose answer the client has given up on", async (t) => {
    let isImpatient = false;
    /** Fails as the option `query_timeout` does: the server runs the statement, and the transaction stays usable. */
    class Impatient extends PgClient {
      override query(...given: unknown[]): never {
        const answer = Reflect.apply(super.query, this, given);
        const givesUp = isImpatient && /ayes_|^do\b/.test(String(given[0]));
        return (givesUp ? answer.then(() => Promise.reject(new Error("Query read timeout"))) : answer) as never;
      }
    }
    const client = kyselyClient({ address, connections: 2, decides: true, driver: { Client: Impatient } }) as Client;
    t.teardown(() => client.close());
    await using app = await join({ shop: client.store() }, { log: () => undefined, aborts: "throw" });
    await app.send("letters", "creates the tables");
    await client.begin?.(async (transaction) => {
      await client.run(transaction, "set local role tenant");
      isImpatient = true;
      await t.rejects(app.queue("letters").send("late", { transaction }), { message: /Query read timeout/ });
      isImpatient = false;
      await client.run(transaction, "insert into seen values (current_user)");
    });
    t.same(await takeFacts(), ["tenant"]);
  });

  await t.test("recovery gives the statement for a role that the login cannot switch to", async (t) => {
    const name = await strand("stranger", "committed");
    const pool = new Pool(address);
    t.teardown(() => pool.end());
    const entries: LogEntry[] = [];
    await using _app = await join(
      { home: decider, shop: postgres(pool) },
      { log: (entry) => void entries.push(entry) },
    );
    const statement = `commit prepared '${name}'`;
    await until("the log has the statement", () => entries.some(({ says }) => says.includes(statement)));
    await admin.query(statement);
    t.same(await takeFacts(), ["committed"]);
  });

  await t.test("keys and jobs work on a connection that the application has left with another role", async (t) => {
    const pool = new Pool({ ...address, max: 1, idleTimeoutMillis: 0 });
    t.teardown(() => pool.end());
    await using app = await join(
      { shop: postgres(pool, { decides: true }) },
      { log: () => undefined, aborts: "throw" },
    );
    await app.put("left", 1);
    await pool.query("set role tenant");
    await app.put("left", 2);
    await app.send("mails", "hello");
    const received: unknown[] = [];
    await app.queue("mails").drain((job) => void received.push(job.data));
    t.same([(await app.get("left")).value, received], [2, ["hello"]]);
    t.same((await pool.query("select current_user as role")).rows, [{ role: "tenant" }]);
  });
});

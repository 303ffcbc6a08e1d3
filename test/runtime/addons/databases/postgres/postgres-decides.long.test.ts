/** PostgreSQL and PGlite as databases that decide for a group. They need no setting for it. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { PGlite } from "@electric-sql/pglite";
import { Pool } from "pg";
import { until } from "../../../../../cli/terminal/polling.js";
import { PostgresDecider } from "../../../../../runtime/addons/databases/postgres/decider.js";
import {
  type Pool as AnyPool,
  PoolDatabase,
} from "../../../../../runtime/addons/databases/postgres/drivers/pg-pool.js";
import {
  type CustomParticipant,
  type Decider,
  type LogEntry,
  pglite,
  postgres,
} from "../../../../../runtime/client.js";
import { newId } from "../../../../../runtime/encoding/ids.js";
import { defaultDeadlines } from "../../../../fixture.js";
import { NO_PGLITE, newPgliteFolder } from "../../../../servers/pglite-folder.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { type Test, t } from "../../../../tap.js";
import { PlainStore } from "../../../participants/memory-participant.js";

const DEADLINE_MS = 60_000;
const STOPPING = fileURLToPath(new URL("./stopping-program.js", import.meta.url));
const KINDS = ["PostgreSQL", "PGlite"] as const;

type Client = { query(text: string): Promise<{ rows: unknown[] }> };
type Scene = { orders: CustomParticipant<Client>; client: Client };

async function sceneOf(t: Test, kind: (typeof KINDS)[number]): Promise<Scene> {
  if (kind === "PostgreSQL") {
    const pool = await poolOf(t);
    return { orders: postgres(pool), client: pool };
  }
  const folder = await newPgliteFolder();
  const db = new PGlite(folder);
  t.teardown(async () => {
    await db.close();
    rmSync(folder, { recursive: true });
  });
  return { orders: pglite(db), client: db };
}

async function poolOf(t: Test): Promise<Pool> {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  const pool = new Pool(server.options);
  pool.on("error", () => undefined);
  t.teardown(async () => {
    await pool.end();
    await server.stop();
  });
  return pool;
}

for (const kind of KINDS) {
  const skip = kind === "PostgreSQL" ? NO_POSTGRES : NO_PGLITE;
  t.test(`${kind} with default settings decides`, { skip }, async (t) => {
    const { orders, client } = await sceneOf(t, kind);
    await client.query("create table orders (id text primary key deferrable initially deferred, item text)");
    const rows = async (text: string) => (await client.query(text)).rows;
    const stock = new PlainStore();
    const said: LogEntry[] = [];
    const both = await defaultDeadlines.join(
      { stock, orders },
      { aborts: "throw", log: (entry) => void said.push(entry) },
    );
    t.teardown(() => both.close());
    const sell = (id: string) =>
      both.transaction(async (t) => {
        await (await t.join("orders")).query(`insert into orders values ('${id}', 'tea')`);
        (await t.join("stock")).set(id, -1);
      });

    const says = /"orders".*max_prepared_transactions is 0\. Ayes uses it as the deciding database/;
    t.match(
      said.filter(({ event }) => event === "store-decides"),
      [{ level: "info", says }],
    );
    await sell("1");
    t.same(await rows("select * from orders"), [{ id: "1", item: "tea" }]);
    t.same([...stock.committed], [["1", -1]]);
    await t.rejects(sell("1"), { code: "store-refused", message: /duplicate key/ }, "found at its commit");
    t.equal(stock.promises.size, 0);
    await both.transaction(async (t) => void (await t.join("stock")).set("2", -1));
    await both.transaction(async (t) => void (await (await t.join("orders")).query("delete from orders")));
    t.same([await rows("select * from orders"), stock.committed.size], [[], 2], "each of them alone");
    // What was ruled out stays for a while, so that no late commit follows.
    const table = `select txn from ${kind === "PostgreSQL" ? "" : "ayes."}ayes_decisions where said not like 'aborted%'`;
    await until("all commits are forgotten", async () => (await rows(table)).length === 1);
    t.same(await rows(table), [{ txn: "scope" }]);

    const failing = both.transaction(async (t) => {
      const orders = await t.join("orders");
      await orders.query("insert into orders values ('3', 'tea')");
      await orders.query("select nothing").catch(() => undefined);
      (await t.join("stock")).set("3", -1);
    });
    await t.rejects(
      failing,
      {
        code: "store-refused",
        message: /an earlier statement failed \(column "nothing" does not exist\)/,
      },
      "the error was caught",
    );
    t.same([await rows("select * from orders"), stock.committed.size], [[], 2]);
  });
}

t.test("a question and a commit", { skip: NO_POSTGRES }, async (t) => {
  const pool = await poolOf(t);
  await pool.query("create table orders (id text)");
  const decider = postgres(pool, { decides: true });
  const begin = async (by: Decider<Client> = decider) => {
    const txn = newId();
    const branch = await by.begin(txn, { deadlineMs: DEADLINE_MS });
    await branch.handle.query("insert into orders values ('1')");
    return { txn, branch };
  };
  const orders = async () => (await pool.query("select * from orders")).rows.length;

  await t.test("all programs of a group have one scope", async (t) => {
    const scopes = await Promise.all([0, 1, 2, 3].map(() => postgres(pool, { decides: true }).scope()));
    t.same(new Set(scopes).size, 1);
    t.match(scopes[0], /^[\w-]{16}$/);
  });

  await t.test("a question rules out what is not decided", async (t) => {
    const { txn, branch } = await begin();
    t.equal(await decider.verdict(txn), "aborted");
    await t.rejects(branch.commit(["stock"]), { code: "abandoned", message: /recovery in another process aborted it/ });
    await branch.end();
    t.equal(await decider.verdict(txn), "aborted");
    t.equal(await orders(), 0);
  });

  await t.test("a question waits for a commit that is under way", async (t) => {
    const [txn, client] = [newId(), await pool.connect()];
    await client.query(`begin; insert into ayes_decisions values ('${txn}', 'committed stock')`);
    const verdict = decider.verdict(txn);
    await until("it waits", async () => {
      const { rows } = await pool.query("select 1 from pg_stat_activity where wait_event_type = 'Lock'");
      return rows.length === 1;
    });
    await client.query("commit");
    client.release();
    t.equal(await verdict, "committed");
    t.same(await decider.decisions(), [{ txn, outcome: "committed", stores: ["stock"] }]);
    await decider.forget([txn]);
    t.same(await decider.decisions(), []);
  });

  await t.test("what was ruled out long ago is forgotten, by one search in a minute", async (t) => {
    const fresh = new PostgresDecider<Client>(new PoolDatabase(pool as unknown as AnyPool));
    const [old, later, young] = [newId(), newId(), newId()];
    const ruleOut = (txn: string) => pool.query("insert into ayes_decisions values ($1, 'aborted 1000')", [txn]);
    await ruleOut(old);
    await fresh.verdict(young);
    await fresh.forget([newId()]);
    await ruleOut(later);
    await fresh.forget([newId()]);
    const left = await pool.query("select txn from ayes_decisions where txn = any($1) order by txn", [
      [old, later, young],
    ]);
    t.same(left.rows, [{ txn: later }, { txn: young }]);
  });

  await t.test("what began too long ago is not decided", async (t) => {
    const strict = new PostgresDecider<Client>(new PoolDatabase(pool as unknown as AnyPool), 0);
    const { branch } = await begin(strict);
    await t.rejects(branch.commit([]), { code: "abandoned", message: /more than a day ago/ });
    await branch.end();
    t.equal(await orders(), 0);
  });

  await t.test("after a lost connection the table is asked", async (t) => {
    const { txn, branch } = await begin();
    await pool.query(
      "select pg_terminate_backend(pid, 60000) from pg_stat_activity where state like 'idle in transaction%'",
    );
    await t.rejects(branch.commit(["stock"]), {
      code: "abandoned",
      message: /the connection was lost before the commit/,
    });
    await branch.end();
    t.equal(await decider.verdict(txn), "aborted");
    t.equal(await orders(), 0);
  });

  await t.test("without the right to make its table it says how", async (t) => {
    await pool.query("create role guest login; create schema theirs; set search_path = theirs");
    const guest = new Pool({ ...pool.options, user: "guest", options: "-c search_path=theirs" });
    t.teardown(() => guest.end());
    const scope = postgres(guest, { decides: true }).scope();
    await t.rejects(scope, {
      code: "invalid",
      message: /Run this SQL as the owner of the schema: create table ayes_decisions \(/,
    });
  });
});

t.test(
  "a database that decides has begun before others promise, and costs two messages",
  { skip: NO_POSTGRES },
  async (t) => {
    const pool = await poolOf(t);
    await pool.query("create table orders (item text)");
    const sent = new Map<object, string[]>();
    pool.on("acquire", (client) => {
      if (sent.has(client)) return;
      sent.set(client, []);
      const query = client.query.bind(client) as (...given: unknown[]) => never;
      client.query = ((...given: [string | { text: string }]) => {
        sent.get(client)?.push(typeof given[0] === "string" ? given[0] : given[0].text);
        return query(...given);
      }) as never;
    });
    const stock = new PlainStore();
    const open: number[] = [];
    stock.trouble.set("promise", async () => {
      open.push((await pool.query("select from pg_stat_activity where state = 'idle in transaction'")).rows.length);
    });
    await using shop = await defaultDeadlines.join({ orders: postgres(pool), stock }, { aborts: "throw" });
    await shop.put("sold", 0);
    // The first transaction of each connection begins at once.
    await Promise.all([1, 2, 3, 4].map(() => shop.put("sold", 0)));
    await shop.transaction(async (t) => (await t.join("stock")).set("unjoined", 1));
    await shop.transaction(async (t) => {
      await t.join("orders");
      (await t.join("stock")).set("silent", 1);
    });
    for (const texts of sent.values()) texts.length = 0;
    await shop.transaction(async (t) => {
      await (await t.join("orders")).query("insert into orders values ('tea')");
      (await t.join("stock")).set("written", 1);
      t.add("sold", 1);
    });
    t.same(open, [1, 1, 1]);
    const texts = [...sent.values()].find((all) => all.some((text) => text.includes("insert into orders"))) ?? [];
    const own = texts.filter((text) => /^begin|insert into|ayes_write|commit$|^select 1$/.test(text));
    t.match(own, { length: 2, 0: /insert into orders/, 1: /ayes_write.*; commit$/s });
  },
);

t.test(
  "a program that stops with its decision written is overruled at once, and obeys",
  { skip: NO_POSTGRES },
  async (t) => {
    const server = await PostgresServer.start();
    const orders = new Pool(server.options);
    await orders.query("create database stock");
    const places = { orders: server.options, stock: { ...server.options, database: "stock" } };
    const stock = new Pool(places.stock);
    t.teardown(async () => {
      await Promise.all([orders.end(), stock.end()]);
      await server.stop();
    });
    for (const pool of [orders, stock]) await pool.query("create table entries (number int)");
    const program = spawn(process.execPath, [STOPPING, JSON.stringify(places)], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    t.teardown(() => program.kill("SIGKILL"));
    await until("it has promised, and its decision waits for the commit", async () => {
      const { rows: promises } = await orders.query("select from pg_prepared_xacts");
      const { rows: sessions } = await orders.query(`select from pg_stat_activity
      where state = 'idle in transaction' and query like 'insert into public.ayes_decisions%'`);
      return promises.length === 1 && sessions.length === 1;
    });
    const [decider, participant] = [postgres(orders, { decides: true }), postgres(stock)];
    for (const branch of await participant.prepared(await decider.scope())) {
      const verdict = await decider.verdict(branch.txn);
      t.equal(verdict, "aborted");
      await participant.end(branch, verdict);
    }
    const waking = setInterval(() => program.kill("SIGCONT"), 100);
    const [line] = await once(createInterface({ input: program.stdout }), "line");
    clearInterval(waking);
    t.match(JSON.parse(String(line)), { outcome: "aborted", why: { code: "abandoned" } });
    for (const pool of [orders, stock]) t.same((await pool.query("select * from entries")).rows, []);
    t.same((await orders.query("select from pg_prepared_xacts")).rows, []);
  },
);

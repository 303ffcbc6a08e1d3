/** Copies of a shop on one PostgreSQL with default settings: two are killed again and again, and so is the database. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { until } from "../../../cli/terminal/polling.js";
import { postgres } from "../../../runtime/client.js";
import { defaultDeadlines } from "../../fixture.js";
import { rounds } from "../../sample.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { t } from "../../tap.js";
import { Child } from "../kill-loop.js";
import type { Copy } from "./copy-program.js";

const PROGRAM = new URL("copy-program.js", import.meta.url);
const LIVES = rounds(6, 200);

t.test("rows, keys and watches agree", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0, fsync: "on" });
  const pool = new Pool(server.options);
  pool.on("error", () => undefined);
  await pool.query("create table orders (id text primary key)");
  const shop = await defaultDeadlines.join({ orders: postgres(pool) }, { aborts: "throw" });
  const watch = shop.watch({ prefix: ["sold"] });
  await watch.started;
  const seen: string[] = [];
  const watching = (async () => {
    for await (const { changes } of watch) for (const { key } of changes) seen.push(String(key[1]));
  })();
  const acknowledged = new Set<string>();
  const begin = (name: string) => {
    const copy: Copy = { name, options: { ...server.options, application_name: "copy" } };
    return new Child<string>(PROGRAM, [JSON.stringify(copy)], { onLine: (order) => acknowledged.add(order) });
  };
  const lasting = begin("lasting");
  for (let life = 0; life < LIVES; life += 2) {
    const dying = [begin(`${life}`), begin(`${life + 1}`)];
    const before = acknowledged.size;
    await until("some are sold", () => acknowledged.size > before + 20);
    if (life % 6 === 2) await server.restart();
    await sleep(Math.random() * 100);
    await Promise.all(dying.map((copy) => copy.kill()));
  }
  await lasting.kill();
  // A session can still be committing after its client has died.
  const sessions = "select from pg_stat_activity where application_name = 'copy'";
  await until("the sessions of the instances have ended", async () => (await pool.query(sessions)).rowCount === 0);
  const { rows } = await pool.query<{ id: string }>("select id from orders");
  const ids = new Set(rows.map(({ id }) => id));
  const sold = [];
  for await (const { key } of shop.scanAll({ prefix: ["sold"] })) sold.push(String(key[1]));
  t.same(new Set(sold), ids, "each row has its key");
  t.same(
    [...acknowledged].filter((order) => !ids.has(order)),
    [],
    "what was acknowledged is there",
  );
  t.equal((await shop.get("count")).value, ids.size);
  await until("the watch has told all", () => seen.length >= ids.size);
  t.equal(seen.length, ids.size, "each once");
  t.same(new Set(seen), ids);
  await watch.return();
  await watching;
  await shop.close();
  await pool.end();
  await server.stop();
});

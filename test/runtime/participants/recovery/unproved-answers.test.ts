/** An error that does not prove a refusal: the server has done what it was asked, and the program hears otherwise. */

import { Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import { postgres } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { type Forgery, PostgresErrorProxy } from "../../../servers/postgres-error-proxy.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";

const FORGERIES: Readonly<Record<string, Forgery>> = {
  "a panic": { severity: "PANIC", code: "58030" },
  "a full disk": { severity: "PANIC", code: "53100" },
  "the end of a session": { severity: "FATAL", code: "57P01" },
  "a pooler that has lost its server": { severity: "ERROR", code: "XX000", staysOpen: true },
  "an error in another language": { severity: "FEHLER", code: "23505", staysOpen: true },
  "a connection that closes": "cut",
};
/** What the server has done. After a promise that nobody heard of the function may run again. */
const STEPS = ["COMMIT", "PREPARE TRANSACTION", "COMMIT PREPARED"];

t.test("all or nothing, and the answer says which", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const orders = new Pool(server.options);
  await orders.query("create database stock");
  const stock = new Pool({ ...server.options, database: "stock" });
  for (const pool of [orders, stock]) await pool.query("create table entries (id text)");
  const proxy = await PostgresErrorProxy.to(server.socketPath);
  const there = { user: "ayes", ...proxy.options };
  const [deciding, promising] = [
    new Pool({ ...there, database: "postgres" }),
    new Pool({ ...there, database: "stock" }),
  ];
  const both = await join({ orders: postgres(deciding, { decides: true }), stock: postgres(promising) });
  t.teardown(async () => {
    await both.close();
    await Promise.all([orders, stock, deciding, promising].map((pool) => pool.end()));
    proxy.close();
    await server.stop();
  });
  const count = async (pool: Pool, id: string) =>
    (await pool.query("select from entries where id = $1", [id])).rowCount;

  for (const step of STEPS) {
    for (const [what, forgery] of Object.entries(FORGERIES)) {
      await t.test(`${step}: ${what}`, async (t) => {
        const id = `${step} ${what}`;
        proxy.pending = { tag: step, forgery };
        const { outcome } = await both.transaction(async (t) => {
          for (const name of ["orders", "stock"] as const) {
            await (await t.join(name)).query("insert into entries values ($1)", [id]);
          }
        });
        t.equal(proxy.pending, undefined, "the response was replaced");
        t.match(outcome, step === "PREPARE TRANSACTION" ? /^(?:committed|aborted)$/ : "committed");
        await until(
          "nothing is promised",
          async () => (await stock.query("select from pg_prepared_xacts")).rowCount === 0,
        );
        const rows = outcome === "committed" ? 1 : 0;
        t.same([await count(orders, id), await count(stock, id)], [rows, rows]);
      });
    }
  }
});

/** PostgreSQL behind PgBouncer, which gives a connection to each client, or to each transaction. */

import { Pool } from "pg";
import { postgres } from "../../../../../runtime/client.js";
import { join } from "../../../../fixture.js";
import { NO_PGBOUNCER, PgBouncerServer } from "../../../../servers/pgbouncer-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { type Test, t } from "../../../../tap.js";
import { PlainStore } from "../../../participants/memory-participant.js";
import { keepsContract } from "./postgres-contract.js";
import { TABLE, write } from "./postgres-entries.js";

const skip = NO_POSTGRES || NO_PGBOUNCER;

async function serverWith(t: Test, mode: "session" | "transaction") {
  const server = await PostgresServer.start();
  const pooler = await PgBouncerServer.start(server, mode);
  const [outside, inside] = [server, pooler].map(({ options }) => new Pool(options)) as [Pool, Pool];
  for (const pool of [outside, inside]) pool.on("error", () => undefined);
  t.teardown(async () => {
    await Promise.all([outside.end(), inside.end()]);
    await pooler.stop();
    await server.stop();
  });
  await outside.query(TABLE);
  return { server, pooler, outside, inside };
}

t.test("a connection for each client: it keeps the contract", { skip }, async (t) => {
  const { server, pooler, outside } = await serverWith(t, "session");
  const unfit = async () => {
    const { inside } = await serverWith(t, "transaction");
    return { findings: await postgres(inside).check(), setting: "pool_mode = session" };
  };
  keepsContract(t, { server, outside, options: pooler.options, unfit });
});

t.test("a connection for each transaction: it decides for others", { skip }, async (t) => {
  const { inside, outside } = await serverWith(t, "transaction");
  const stock = new PlainStore();
  const both = await join({ orders: postgres(inside), stock }, { aborts: "throw" });
  t.teardown(() => both.close());
  const names = Array.from({ length: 40 }, (_, index) => `order ${index}`);
  const sell = (name: string) =>
    both.transaction(async (t) => {
      await write(await t.join("orders"), name, "tea");
      (await t.join("stock")).set(name, -1);
    });
  await Promise.all(names.map(sell));
  const { rows } = await outside.query<{ name: string }>("select name from entries order by name");
  t.same([rows.map(({ name }) => name), [...stock.committed.keys()].sort()], [[...names].sort(), [...names].sort()]);
});

t.test("a pool of one connection has nothing to compare", { skip }, async (t) => {
  const { server } = await serverWith(t, "session");
  const pool = new Pool({ ...server.options, max: 1 });
  t.teardown(() => pool.end());
  t.same(
    (await postgres(pool).check()).filter(({ prevents }) => prevents),
    [],
  );
  t.equal((await pool.query("select 1 as one")).rows[0].one, 1, "and it is free again");
});

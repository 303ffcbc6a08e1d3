/** The recipe for each ORM commits a row and a job together or not at all, and its worker survives lost connections. */

import { join, postgres } from "ayes";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { sample } from "../../../sample.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { compiled, type Database, ORDERS, POLLING, run, start, TIMEOUT_MS, usePostgres } from "../harness.js";

const RECIPES = ["pg", "prisma", "prisma-8", "drizzle", "kysely", "knex", "typeorm", "sequelize", "mikro-orm"];
/** Makes the COMMIT fail, after the row and the job were both written. */
const REFUSE_AT_COMMIT = [
  "create table items (item text primary key)",
  "alter table orders add foreign key (item) references items deferrable initially deferred",
];

describe.skipIf(NO_POSTGRES)("transactional outbox", { timeout: TIMEOUT_MS }, () => {
  const createDatabase = usePostgres();

  test.for(sample(RECIPES, { stride: 3 }))("%s", async (name) => {
    const database = await createDatabase(ORDERS, ...REFUSE_AT_COMMIT);
    const command = [process.execPath, compiled(`orms/${name}`)];
    if (name === "sequelize" || name === "mikro-orm") database.env.DATABASE_URL = await overTcp(database);
    const refused = await run(command, database.env);
    expect(refused).toMatchObject({ status: 1, output: expect.stringMatching(/orders_item_fkey/) });
    expect(await database.query("select id from orders")).toEqual([]);

    await database.query("insert into items values ('tea')");
    const { output } = start(command, database.env);
    const confirmed = () => [...output().matchAll(/^Confirming order (.+)$/gm)].map(([, id]) => id);
    await expect.poll(confirmed, POLLING).not.toEqual([]);
    const orders = await database.query("select id, item from orders");
    expect(orders).toEqual([{ id: confirmed()[0], item: "tea" }]);

    await database.disconnectClients();
    await send(database, "later");
    await expect.poll(confirmed, POLLING).toContain("later");
    expect(confirmed(), "the refused transaction left no job").toEqual([orders[0]?.id, "later"]);
  });
});

/** These libraries cannot read the path of a socket from a URL. */
async function overTcp({ url }: Database): Promise<string> {
  const { username, pathname, searchParams } = new URL(url);
  const proxy = await FaultProxy.to(`${searchParams.get("host")}/.s.PGSQL.5432`);
  onTestFinished(() => proxy.close());
  return `postgresql://${username}@127.0.0.1:${proxy.options.port}${pathname}`;
}

async function send({ url }: Database, orderId: string): Promise<void> {
  const pool = new Pool({ connectionString: url });
  const app = await join({ db: postgres(pool) });
  await app.send("emails", { orderId });
  await app.close();
  await pool.end();
}

/** A transaction that gets its connection too late to finish leaves that connection to the next transaction. */

import { setTimeout as sleep } from "node:timers/promises";
import { createPool } from "mysql2/promise";
import pg from "pg";
import { mysql, postgres, sqlite } from "../../../runtime/client.js";
import { join, open } from "../../fixture.js";
import { MariadbServer, NO_MARIADB } from "../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { type Test, t } from "../../tap.js";

type App = Pick<Awaited<ReturnType<typeof join>>, "transaction">;

/** Holds a connection for `holdMs`. */
async function order(app: App, holdMs: number, deadlineMs: number) {
  let hasBegun = false;
  const result = await app.transaction(
    async (t) => {
      await t.join("shop");
      hasBegun = true;
      await sleep(holdMs);
    },
    { deadlineMs },
  );
  return { ...result, hasBegun };
}

/** The pool has one connection, so the fifth order would begin with half of the time that it needs. */
async function wastesNothing(t: Test, app: App): Promise<void> {
  await order(app, 0, 60_000);
  const hurried = Array.from({ length: 8 }, () => order(app, 1000, 4700));
  const patient = order(app, 0, 60_000);
  const results = await Promise.all(hurried);
  t.same(new Set(results.filter(({ hasBegun }) => hasBegun).map(({ outcome }) => outcome)), new Set(["committed"]));
  const why = { code: "store-away", detail: /^database "shop" is overloaded/, next: /raise deadlineMs/ };
  t.match(results.at(-1), { outcome: "aborted", hasBegun: false, attempts: 1, why });
  t.match(await patient, { outcome: "committed", attempts: 1 });
}

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const [single, double] = [new pg.Pool({ ...server.options, max: 1 }), new pg.Pool({ ...server.options, max: 2 })];
  const [narrow, wide] = [await join({ shop: postgres(single) }), await join({ shop: postgres(double) })];
  t.teardown(async () => {
    await Promise.all([narrow.close(), wide.close()]);
    await Promise.all([single.end(), double.end()]);
    await server.stop();
  });
  await wastesNothing(t, narrow);

  await order(wide, 0, 60_000);
  const long = [order(wide, 3000, 60_000), order(wide, 3000, 60_000)];
  const results = await Promise.all([...long, ...Array.from({ length: 8 }, () => order(wide, 0, 5800))]);
  t.same(new Set(results.map(({ outcome }) => outcome)), new Set(["committed"]), "short orders behind long ones");
});

t.test("MariaDB", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  const pool = createPool({ ...server.options, connectionLimit: 1 });
  const app = await join({ shop: mysql(pool) });
  t.teardown(async () => {
    await app.close();
    await pool.end();
    await server.stop();
  });
  await wastesNothing(t, app);
});

t.test("SQLite next to a cluster", async (t) => {
  const app = await open({ temporary: true, replicas: 1, stores: { shop: sqlite(`${t.testdir()}/shop.db`) } });
  t.teardown(() => app.close());
  await wastesNothing(t, app);
});

/** A pool serves every request in its queue, also one whose caller has given up. So a stall must not fill that queue. */

import { createPool } from "mysql2/promise";
import pg from "pg";
import { mysql, postgres } from "../../../runtime/client.js";
import { join } from "../../fixture.js";
import { MariadbServer, NO_MARIADB } from "../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { type Test, t } from "../../tap.js";

t.test(
  "writes and scans that time out behind a busy pool leave little work for it",
  { skip: NO_POSTGRES },
  async (t) => {
    const server = await PostgresServer.start();
    const pool = new pg.Pool({ ...server.options, max: 1 });
    const app = await join({ shop: postgres(pool) });
    t.teardown(async () => {
      await app.close();
      await pool.end();
      await server.stop();
    });
    const puts = (options = {}) => Promise.all(Array.from({ length: 300 }, (_, n) => app.put(`key/${n}`, n, options)));
    await app.put("first", 1);

    const held = await pool.connect();
    const scans = Promise.allSettled(
      Array.from({ length: 300 }, () => app.scan({ prefix: "key/" }, { deadlineMs: 500 })),
    );
    const late = await puts({ deadlineMs: 500 });
    t.same(new Set((await scans).map((scan) => "reason" in scan && scan.reason.code)), new Set(["store-away"]));
    const waiting = pool.waitingCount;
    held.release();
    t.match(late.at(-1), { outcome: "aborted", why: { code: "store-away", detail: /"shop" did not respond/ } });
    t.ok(waiting < 100, `${waiting} requests wait in the pool`);
    t.same(new Set((await puts()).map(({ outcome }) => outcome)), new Set(["committed"]), "a patient burst commits");
  },
);

type HeldPool = { hold(): Promise<{ release(): void }>; waiting(): number };

async function outlastsTimeouts(t: Test, app: Awaited<ReturnType<typeof join>>, pool: HeldPool): Promise<void> {
  const sixty = <T>(call: (key: string) => Promise<T>) => Array.from({ length: 60 }, (_, n) => call(`key/${n}`));
  await app.put("first", 1);
  const held = await pool.hold();
  const late = [];
  for (let round = 0; round < 10; round += 1)
    late.push(...(await Promise.all(sixty((key) => app.put(key, 1, { deadlineMs: 200 })))));
  const waiting = pool.waiting();
  await Promise.allSettled(sixty((prefix) => app.scan({ prefix }, { deadlineMs: 200 })));
  const added = pool.waiting() - waiting;
  const patient = Promise.all([Promise.all(sixty((key) => app.put(key, 2))), app.get("first")]);
  await app.put("last", 1, { deadlineMs: 200 });
  held.release();
  t.ok(waiting < 330, `${waiting} requests wait in the pool`);
  t.equal(added, 0, "reads add none");
  t.match(late.at(-1), { outcome: "aborted", why: { code: "store-away", detail: /"shop"/ } });
  const [results, first] = await patient;
  t.same(new Set(results.map(({ outcome }) => outcome)), new Set(["committed"]), "patient calls are not refused");
  t.equal(first.value, 1);
}

t.test("the queue of a pg pool stops growing while calls keep timing out", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new pg.Pool({ ...server.options, max: 1 });
  const app = await join({ shop: postgres(pool) });
  t.teardown(async () => {
    await app.close();
    await pool.end();
    await server.stop();
  });
  await outlastsTimeouts(t, app, { hold: () => pool.connect(), waiting: () => pool.waitingCount });
});

t.test("the queue of a mysql2 pool stops growing while calls keep timing out", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  const pool = createPool({ ...server.options, connectionLimit: 1 });
  const app = await join({ shop: mysql(pool) });
  t.teardown(async () => {
    await app.close();
    await pool.end();
    await server.stop();
  });
  const waiting = (): number => Reflect.get(pool.pool, "_connectionQueue").length;
  await outlastsTimeouts(t, app, { hold: () => pool.getConnection(), waiting });
});

/** What an idle `join` sends to PostgreSQL. The test counts statements, and a slow machine only lowers the count. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { postgres } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";

/** By then, the first refresh after the last commit is over. */
const SETTLE_MS = 6500;
const IDLE_MS = 10_000;

t.test("an idle process sends one statement every five seconds", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  t.teardown(() => server.stop());
  const countIdle = async (decides: boolean) => {
    const pool = new Pool(server.options);
    const app = await join({ db: postgres(pool, { decides: decides as false }) }, { aborts: "throw" });
    await app.put("a", 1, { ttlMs: 3_600_000 });
    return async () => {
      await sleep(SETTLE_MS);
      let statements = 0;
      pool.on("acquire", () => statements++);
      const start = performance.now();
      await sleep(IDLE_MS);
      const [counted, elapsedMs] = [statements, performance.now() - start];
      await app.close();
      await pool.end();
      // The first refresh has three statements, and can be late.
      t.ok(counted <= Math.ceil(elapsedMs / 5000) + 3, `${counted} statements with decides: ${decides}`);
    };
  };
  const counts = [await countIdle(false), await countIdle(true)];
  await Promise.all(counts.map((count) => count()));
});

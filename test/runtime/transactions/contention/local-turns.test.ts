/** A database gives no turns, so the transaction functions of one process take turns among themselves. */

import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { postgres } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";

const CALLS = 60;

t.test("a burst of functions on one key needs few attempts for each", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new pg.Pool(server.options);
  const app = await join({ shop: postgres(pool) });
  t.teardown(async () => {
    await app.close();
    await pool.end();
    await server.stop();
  });
  const increment = (options = {}) =>
    app.transaction(async (t) => {
      const { value = 0 } = await t.get<number>("limit");
      await sleep(20);
      t.put("limit", value + 1);
    }, options);

  const results = await Promise.all(Array.from({ length: CALLS }, () => increment()));
  t.equal((await app.get("limit")).value, CALLS);
  const attempts = results.reduce((sum, result) => sum + result.attempts, 0);
  t.ok(attempts <= 4 * CALLS, `${attempts} attempts`);
  t.match(await increment({ maxAttempts: 1 }), { outcome: "committed" }, "an only attempt is not spent on waiting");
});

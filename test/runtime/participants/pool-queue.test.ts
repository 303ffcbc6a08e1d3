/** A pool serves every request in its queue, also one whose caller has given up. So a stall must not fill that queue. */

import pg from "pg";
import { postgres } from "../../../runtime/client.js";
import { join } from "../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { t } from "../../tap.js";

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

/** Prisma 5 calls a transaction function although its BEGIN has failed. */

import { deferred } from "../../../runtime/async/deferred.js";
import { newId } from "../../../runtime/encoding/ids.js";
import { NO_LIBRARIES } from "../../oldest/libraries.js";
import { SKIP } from "../../servers/sql-servers.js";
import { t } from "../../tap.js";
import { insert, servers, start } from "./shared-pool-scene.js";
import { ROWS, type Untyped } from "./shared-pools.js";

const skip = NO_LIBRARIES || SKIP.PostgreSQL;
t.teardown(async () => {
  await servers.stop();
  // The engine of Prisma 5 leaves the timer of each transaction running.
  setTimeout(() => process.exit(), 3000).unref();
});

t.test("after a BEGIN that Prisma has sent in vain, no statement commits by itself", { skip }, async (t) => {
  for (const row of ROWS.filter(({ library }) => library.startsWith("Prisma"))) {
    await t.test(row.name, async (t) => {
      const { app, pool, proxy, orders } = await start(t, row, 2);
      await app.close();
      await pool.borrow((query) =>
        query("begin").then(() => t.rejects(query("select 1 / 0"), { message: /division/ })),
      );
      const ended = deferred();
      t.teardown(() => ended.resolve());
      // The application waits for the failed connection and keeps it, so the statement after the BEGIN gets the sound one.
      const keepNext = () =>
        new Promise((taken) => pool.borrow(() => Promise.resolve(taken(0)).then(() => ended.promise)));
      const action = () => new Promise((waits) => pool.borrow(() => Promise.all([keepNext(), waits(0)])));
      proxy.sequence.push({ statement: /BEGIN/, moment: "before", action });
      const branch = await (pool.adapter as Untyped).decider.begin(newId(), { deadlineMs: 60_000, isLazy: false });
      await pool.run(branch.handle, insert("aborted"));
      await branch.end();
      t.same(await orders(), []);
    });
  }
});

/** PostgreSQL keeps the plans of our functions. Whatever its statistics said when it made them, they must not read the backlog. */

import { Pool } from "pg";
import { postgres } from "../../../../../runtime/client.js";
import { join } from "../../../../fixture.js";
import { NO_POSTGRES } from "../../../../servers/postgres-server.js";
import { startSqlServer } from "../../../../servers/sql-servers.js";
import { t } from "../../../../tap.js";
import { numbers } from "./scene.js";

const BACKLOG = 5000;
const STATISTICS = { "no statistics": undefined, "an empty table": 0, "one job": 1, "no running job": 2000 };

t.test("plans", { skip: NO_POSTGRES }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  for (const [name, analyzed] of Object.entries(STATISTICS)) {
    await t.test(name, async (t) => {
      // A single connection has all the plans, and reports all the reads.
      const pool = new Pool({ connectionString: (await server.database()).url, max: 1, idleTimeoutMillis: 0 }).on(
        "error",
        () => undefined,
      );
      t.teardown(() => pool.end());
      await using app = await join({ db: postgres(pool, { decides: true }) }, { aborts: "throw" });
      const queue = app.queue<number>("q");
      const fill = (count: number) =>
        app.transaction((tx) => void numbers(count).map(() => tx.send(queue, 0, { delayMs: 3_600_000 })));
      const run = async (round: number) => {
        for (const n of numbers(6)) await queue.send(n, { id: `${round}-${n}`, ...(n > 3 && { group: `g${n}` }) });
        await queue.drain((job) => {
          if (job.data === 0) return job.transaction(() => 1);
          return job.data === 1 ? job.step("only", () => 1) : undefined;
        });
      };
      const reads = async () => {
        await pool.query("select pg_stat_force_next_flush()");
        const { rows } =
          await pool.query(`select seq_tup_read + (select sum(idx_tup_read) from pg_stat_user_indexes i where i.relid = t.relid) as count
          from pg_stat_user_tables t where relname = 'ayes_jobs'`);
        return Number(rows[0].count);
      };
      await fill(1);
      await pool.query("truncate ayes_jobs; alter table ayes_jobs set (autovacuum_enabled = false)");
      if (analyzed !== undefined) await fill(analyzed).then(() => pool.query("vacuum analyze ayes_jobs"));
      await run(1);
      await fill(BACKLOG);
      const before = await reads();
      await run(2);
      const count = (await reads()) - before;
      t.ok(count > 0 && count < BACKLOG / 2, `${count} rows were read`);
    });
  }
});

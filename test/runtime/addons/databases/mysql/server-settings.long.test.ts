/** Keys and jobs work with a setting of MariaDB or MySQL, or `join` names that setting. */

import { until } from "../../../../../cli/terminal/polling.js";
import { join } from "../../../../fixture.js";
import { SKIP, startSqlServer } from "../../../../servers/sql-servers.js";
import { startsWith, t } from "../../../../tap.js";

for (const kind of ["MariaDB", "MySQL"] as const) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const database = await (await startSqlServer(t, kind, { log_bin: "binlog" })).database();
    const said: string[] = [];
    const start = () =>
      join(
        { db: database.store({ connectionLimit: 1 }, true) },
        { aborts: "throw", log: ({ says }) => said.push(says) },
      );

    await database.query("set global sql_safe_updates = 1");
    const app = await start();
    const ids = Array.from({ length: 20 }, (_, number) => `id ${number}`);
    for (const ttlMs of [60_000, 1]) {
      await app.transaction((tx) => void ids.map((id) => tx.put(id, 0, { ttlMs })));
      if (ttlMs > 1) await app.transaction((tx) => void ids.map((id) => tx.del(id)));
    }
    const cancelled = await app.send("q", 0, { delayMs: 60_000 });
    await Promise.all(ids.map((id) => app.send("q", id, { group: id })));
    app.work("q", (job) => job.transaction((tx) => tx.cancel("q", cancelled)), { keepMs: 0 });
    const left = `select 1 from ayes_jobs union select 2 from ayes_keys where name like '%id %'
      union select 3 from ayes_decisions where said like 'committed%'`;
    await until("all rows are deleted", async () => (await database.query(left)).length === 0);
    const own = await app.transaction(async (tx) => (await tx.join("db")).query("select @@sql_safe_updates as safe"));
    t.match(own, startsWith([[{ safe: 1 }]]), "the application keeps its setting");
    await app.close();
    t.notMatch(said.join(), /safe update|binlog_format/);

    await database.query("set global binlog_format = 'STATEMENT'");
    await (await start()).close();
    t.match(said.join(), /binlog_format = STATEMENT/);
  });
}

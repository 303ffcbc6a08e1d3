/** Claiming ahead changes neither cancellation nor order. */

import { setTimeout as sleep } from "node:timers/promises";
import { repeatedAfterStalls } from "../../../limits.js";
import { t } from "../../../tap.js";
import { DATABASES } from "./joined.js";
import { inDatabase } from "./shops.js";

// PostgreSQL claims with a stored function, and SQLite with the statements that MariaDB and MySQL use too.
for (const [name, database] of Object.entries({ PostgreSQL: DATABASES.PostgreSQL, SQLite: DATABASES.SQLite })) {
  t.test(name, { skip: database.skip }, async (t) => {
    const { programs, close } = await inDatabase(database);
    t.teardown(close);
    const [app] = programs;
    let runs = 0;
    const run = async (): Promise<number[]> => {
      const name = `mails-${++runs}`;
      await app.transaction((tx) => {
        for (let n = 0; n < 500; n += 1) tx.send(name, n, { id: `job-${n}` });
      });
      const queue = app.queue<number>(name);
      const order: number[] = [];
      await queue.drain(
        async ({ data }) => {
          order.push(data);
          if (data === 150) t.ok(await queue.cancel("job-151"));
          if (data === 300) await sleep(600);
        },
        { concurrency: 1 },
      );
      t.notOk(order.includes(151), "the cancelled job has not started");
      t.equal(order.length, 499);
      return order.filter((n, position) => position - n > 20);
    };
    // After a stall, the worker hands its waiting jobs back while its next claim may be on its way, and that claim overtakes them.
    const overtaken = await repeatedAfterStalls(run, (overtaken) => overtaken.length === 0);
    t.same(overtaken, [], "the jobs behind the slow job have kept their places");
  });
}

/** Claiming ahead changes neither cancellation nor order. */

import { setTimeout as sleep } from "node:timers/promises";
import { t } from "../../tap.js";
import { DATABASES } from "./joined.js";
import { inDatabase } from "./shops.js";

// PostgreSQL claims with a stored function, and SQLite with the statements that MariaDB and MySQL use too.
for (const [name, database] of Object.entries({ PostgreSQL: DATABASES.PostgreSQL, SQLite: DATABASES.SQLite })) {
  t.test(name, { skip: database.skip }, async (t) => {
    const { programs, close } = await inDatabase(database);
    t.teardown(close);
    const [app] = programs;
    await app.transaction((tx) => {
      for (let n = 0; n < 500; n += 1) tx.send("mails", n, { id: `job-${n}` });
    });
    const queue = app.queue<number>("mails");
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
    t.same(
      order.filter((n, position) => position - n > 20),
      [],
      "the jobs behind the slow job have kept their places",
    );
  });
}

/** Runs the session cases of the drivers, and what those cases leave out: the numbers that jobs and watches read. */

import { until } from "../../../cli/terminal/polling.js";
import { defaultDeadlines } from "../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { t } from "../../tap.js";
import { type Client, HAS_LIBRARIES } from "../client.js";
import { MYSQL_DRIVERS, onMariadb, onPostgres, POSTGRES_DRIVERS } from "./drivers.js";
import { testSessions } from "./judge.js";

testSessions(t, onPostgres(POSTGRES_DRIVERS), 1, 1);
testSessions(t, onMariadb(MYSQL_DRIVERS), 1, 1);

t.test("jobs and watches", { skip: NO_POSTGRES || !HAS_LIBRARIES }, async (t) => {
  const server = await PostgresServer.start();
  t.teardown(() => server.stop());
  for (const [index, [name, library]] of Object.entries(POSTGRES_DRIVERS).entries()) {
    await t.test(name, async (t) => {
      const client = (await library({ address: server.options, connections: 2, decides: true })) as Client;
      const app = await defaultDeadlines.join({ db: client.store() }, { log: () => undefined });
      t.teardown(() => app.close().then(() => client.close()));
      const mails = app.queue<number>(`mails${index}`);
      await mails.send(200, { delayMs: 1, priority: 200 });
      await mails.send(0, { id: "later", delayMs: 3_600_000, priority: 200 });
      t.match(await mails.get("later"), { state: "waiting", priority: 200 });
      const ran: unknown[] = [];
      await until("the delayed job has run", () =>
        mails.drain(({ data }) => void ran.push(data)).then(() => ran.length > 0),
      );
      t.same(ran, [200]);

      const cancelled = await app.transaction((tx) => {
        tx.put("order", "paid");
        tx.cancel(`mails${index}`, "later");
      });
      await app.put("next order", index);
      const watch = app.watch({ since: String(Reflect.get(cancelled, "position")) });
      for await (const event of watch) {
        t.match(
          event,
          { changes: [{ key: "next order", value: index }] },
          "a watch continues from the commit's position",
        );
        break;
      }
    });
  }
});

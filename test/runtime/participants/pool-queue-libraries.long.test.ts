/** With each library of PostgreSQL, the statements that have timed out leave only a bounded amount of work in the pool. */

import { setImmediate } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import { deferred } from "../../../runtime/async/deferred.js";
import { LIBRARIES } from "../../combinations/application.js";
import { HAS_LIBRARIES } from "../../combinations/client.js";
import { createDatabase } from "../../combinations/provisioning.js";
import { Servers } from "../../combinations/servers.js";
import { join } from "../../fixture.js";
import { skipWithout } from "../../requirements.js";
import { FaultProxy } from "../../servers/fault-proxy.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { t } from "../../tap.js";

const NAMES = [
  "pg",
  "postgres.js",
  "Drizzle over pg",
  "Drizzle over postgres.js",
  "Kysely",
  "Knex",
  "TypeORM",
  "Prisma",
] as const;
const CALLS = 600;
const skip = NO_POSTGRES || skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);

t.test("lookups that time out behind a busy pool", { skip }, async (t) => {
  const servers = new Servers();
  t.teardown(() => servers.stop());
  const check = async (name: (typeof NAMES)[number]): Promise<void> => {
    const database = await createDatabase(servers, { side: "first", database: "PostgreSQL", role: "cannot prepare" });
    t.teardown(() => database.close());
    const { host, port = 5432 } = database.address;
    const proxy = await FaultProxy.to(`${host}/.s.PGSQL.${port}`);
    t.teardown(() => proxy.close());
    let sent = "";
    proxy.rule = () => ({
      request(chunk, forward) {
        sent += chunk.toString("latin1");
        forward(chunk);
      },
    });
    const address = { ...database.address, ...proxy.options };
    const client = await LIBRARIES[name]({ address, connections: 2, decides: true });
    t.teardown(() => client.close());
    await using app = await join({ db: client.store() }, { log: () => undefined });
    const mails = app.queue("mails");
    await mails.send("first", { id: "first" });
    await mails.get("first");

    const release = deferred();
    const holders = [deferred(), deferred()].map((held) => {
      const hold = () => {
        held.resolve();
        return release.promise;
      };
      return { held: held.promise, ended: Promise.resolve(client.occupy(hold)) };
    });
    await Promise.all(holders.map(({ held }) => held));
    const lookups = [];
    for (let n = 0; n < CALLS; n += 1, await setImmediate())
      lookups.push(mails.get(`late-${n}-`).catch(() => "failed"));
    const ends = new Set(await Promise.all(lookups));
    release.resolve();
    await Promise.all(holders.map(({ ended }) => ended));

    t.same(ends, new Set(["failed"]), name);
    await until(`${name} has served its queue`, () => mails.get("first").then(Boolean, () => false));
    const late = new Set(sent.match(/late-\d+-/g)).size;
    t.ok(late <= 256, `${name} has sent ${late} statements whose callers had given up`);
  };
  await Promise.all(NAMES.map(check));
});

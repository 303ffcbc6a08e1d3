/** A process of 0.11.0 and one of this checkout share a database, as they do during a rolling deploy. */

import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningStore, Stores } from "../../../../runtime/client.js";
import { library as current, generous } from "../../../fixture.js";
import { gateRounds, gateSample } from "../../../sample.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { t } from "../../../tap.js";
import { NO_HISTORY, released } from "../../released.js";

const ORDERS = gateRounds(30, 60);

for (const kind of sampledKinds("MariaDB")) {
  t.test(kind, { skip: SKIP[kind] || NO_HISTORY }, async (t) => {
    const old = await released();
    // Each statement uses up a number, as a refused commit does.
    const gap =
      kind === "PostgreSQL"
        ? "select nextval('ayes_changes_number_seq')"
        : "begin; insert ignore into ayes_changes (txn, changes, made) values ('', '', 0); rollback";
    const server = await startSqlServer(t, kind);
    const pairs = {
      "0.11.0 has created the tables": [old, current],
      "0.11.0 joins this version's tables": [current, old],
    };
    for (const [name, releases] of gateSample(Object.entries(pairs), { first: kind === "PostgreSQL" ? 0 : 1 })) {
      await t.test(name, async (t) => {
        const database = await server.database();
        const shops: ReturningStore<Stores>[] = [];
        for (const release of releases) {
          const shop = await generous(release.join)({ db: database.store({}, false, release) });
          t.teardown(() => shop.close());
          await shop.put("sold", 0);
          shops.push(shop);
        }
        // Each version starts from a position of the other one.
        const positions = await Promise.all(shops.map(async (shop) => String((await shop.get("sold")).position)));
        const watched = shops.map((shop, index) => {
          const [watch, values] = [shop.watch({ prefix: "sold", since: positions[1 - index] }), [] as unknown[]];
          const following = async () => {
            for await (const { changes } of watch) if (values.push(changes[0]?.value) === 2 * ORDERS) break;
            return values;
          };
          return following();
        });
        for (const shop of shops) shop.work("mails", (job) => job.transaction((t) => t.add("mailed", 1)));
        const sell = async (shop: (typeof shops)[number]) => {
          for (let order = 0; order < ORDERS; order += 1) {
            await shop.transaction(async (t) => {
              await t.get("sold");
              t.add("sold", 1);
              t.send("mails", order);
            });
            if (order % 6 === 0) await database.query(gap);
          }
        };
        await Promise.all(shops.map(sell));
        const all = Array.from({ length: 2 * ORDERS }, (_, index) => index + 1);
        t.same(await Promise.all(watched), [all, all], "both watches report every commit in order");
        const mailed = async () => Number((await shops[0]?.get("mailed"))?.value);
        await until("the jobs are done", async () => (await mailed()) >= 2 * ORDERS);
        t.equal(await mailed(), 2 * ORDERS);
      });
    }
  });
}

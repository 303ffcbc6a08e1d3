/** Programs are killed while they take orders and work their jobs: no order without its jobs, and no job without its order. */

import t from "tap";
import { rounds, sample } from "../../sample.js";
import { NO_ETCD } from "../../servers/etcd-server.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { killWorkers } from "./killer.js";
import { WAYS } from "./orders.js";

const KILLS = rounds(2, 12);

for (const name of sample(["open", "connect", "join", "etcd"] as const)) {
  t.test(`${KILLS} kills, with ${name}`, { skip: NO_POSTGRES || (name === "etcd" && NO_ETCD) }, async (t) => {
    const way = await WAYS[name]();
    t.teardown(way.close);
    const { flaws, orders } = await killWorkers(way, KILLS);
    t.same(flaws, []);
    t.ok(orders > 0, `${orders} orders`);
  });
}

/** Processes are killed and frozen while they take orders and run their jobs. `invariants.ts` says what must hold afterwards. */

import t from "tap";
import { rounds } from "../../sample.js";
import { NO_ETCD } from "../../servers/etcd-server.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { killWorkers } from "./killer.js";
import { WAYS } from "./ways.js";

const KILLS = rounds(3, 12);

for (const [name, start] of Object.entries(WAYS)) {
  t.test(`${KILLS} kills, with ${name}`, { skip: NO_POSTGRES || (name === "etcd" && NO_ETCD) }, async (t) => {
    const way = await start();
    t.teardown(way.close);
    const { violations, ...tally } = await killWorkers(way, KILLS);
    t.same(violations, []);
    t.ok(tally.orders > 0, JSON.stringify(tally));
  });
}

/** Adds a short run of the kill loop to a test file. `invariants.ts` says what must hold afterwards. */

import type { Test } from "tap";
import { rounds } from "../../sample.js";
import { NO_ETCD } from "../../servers/etcd-server.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { killWorkers } from "./killer.js";
import { WAYS } from "./ways.js";

const KILLS = rounds(2, 12);

export function testKills(t: Test, name: keyof typeof WAYS): void {
  t.test(`${KILLS} kills, with ${name}`, { skip: NO_POSTGRES || (name === "etcd" && NO_ETCD) }, async (t) => {
    const way = await WAYS[name]();
    t.teardown(way.close);
    const { violations, ...tally } = await killWorkers(way, KILLS);
    t.same(violations, []);
    t.ok(tally.orders > 0, JSON.stringify(tally));
  });
}

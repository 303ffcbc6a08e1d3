/** Every order ends whole or fully undone, with one charge at most, wherever its worker is killed. */

import { POINTS } from "../../../cli/commands/demo/saga/checkout.js";
import { gateSample, sample } from "../../sample.js";
import { NO_ETCD } from "../../servers/etcd-server.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { t } from "../../tap.js";
import { killSagas } from "./killer.js";
import { WAYS } from "./ways.js";

// Under every seed, a quarter of the points meet the tables, and another quarter meet one of the three engines that keep jobs as keys.
// The gate takes half of each quarter.
const KEY_WAYS = ["open", "connect", "etcd"] as const;

for (const name of ["join", ...sample(KEY_WAYS, { stride: KEY_WAYS.length })] as const) {
  const points = gateSample(sample(POINTS, { stride: 4, first: name === "join" ? 0 : 2 }), { outerStride: 4 });
  t.test(`${name}: ${points.join(", ")}`, { skip: NO_POSTGRES || (name === "etcd" && NO_ETCD) }, async (t) => {
    const way = await WAYS[name]();
    t.teardown(way.close);
    const { violations, ...tally } = await killSagas(way, 1, points);
    t.same(violations, []);
    t.equal(tally.whole + tally.undone, points.length + 5, JSON.stringify(tally));
  });
}

/** Every order ends whole or fully undone, with one charge at most, wherever its worker is killed. */

import { POINTS } from "../../../cli/commands/demo/saga/checkout.js";
import { NO_ETCD } from "../../servers/etcd-server.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { t } from "../../tap.js";
import { killSagas } from "./killer.js";
import { WAYS } from "./ways.js";

// The tables meet every point. The three engines that share the key store share the points.
const KEY_WAYS = ["open", "connect", "etcd"] as const;

for (const name of ["join", ...KEY_WAYS] as const) {
  const points = POINTS.filter((_, index) => name === "join" || KEY_WAYS[index % KEY_WAYS.length] === name);
  t.test(`${name}: ${points.join(", ")}`, { skip: NO_POSTGRES || (name === "etcd" && NO_ETCD) }, async (t) => {
    const way = await WAYS[name]();
    t.teardown(way.close);
    const { violations, ...tally } = await killSagas(way, 1, points);
    t.same(violations, []);
    t.equal(tally.whole + tally.undone, points.length + 5, JSON.stringify(tally));
  });
}

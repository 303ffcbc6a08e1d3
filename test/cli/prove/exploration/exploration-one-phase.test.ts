/** One phase for one replica: the explorer sees every order of its messages, crashes and recoveries, mixed with two phases. */

import { exploreCluster } from "../../../../cli/prove/exploration/report.js";
import { rounds } from "../../../sample.js";
import { t } from "../../../tap.js";

t.test("what a client is told stands at the replica, and all is settled in the end", async (t) => {
  for (const bounds of [
    { participants: 1, crashes: 2, onePhase: "mixed" },
    { participants: 1, crashes: rounds(0, 1), transactions: 2, onePhase: "always" },
  ] as const) {
    const { violation, distinctStates } = exploreCluster(bounds);
    t.equal(violation, null, JSON.stringify(bounds));
    t.ok(distinctStates > 1000, `${distinctStates} states`);
  }
});

/** A server counts the votes, while the first send of an id and a repeated one reach it in any order. */

import { exploreCluster } from "../../../../cli/prove/exploration/report.js";
import { rounds } from "../../../sample.js";
import { t } from "../../../tap.js";

t.test("an id ends in one way, whichever send arrives first", { timeout: 1_800_000 }, async (t) => {
  const { violation, distinctStates } = exploreCluster({ participants: 2, crashes: rounds(0, 1), byVotes: "server" });
  t.equal(violation, null);
  t.ok(distinctStates > 1000, `${distinctStates} states`);
});

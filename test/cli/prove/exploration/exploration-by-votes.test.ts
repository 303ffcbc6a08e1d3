/** Commits by votes: the explorer sees every order of votes, of what clients say, and of crashes and recoveries. */

import { exploreCluster } from "../../../../cli/prove/exploration/report.js";
import { t } from "../../../tap.js";

t.test("what a client says stands in the promises of all, and all is settled in the end", async (t) => {
  const { violation, distinctStates } = exploreCluster({ participants: 2, crashes: 2, byVotes: "always" });
  t.equal(violation, null);
  t.ok(distinctStates > 20_000, `${distinctStates} states`);
});

t.test("a participant is blocked when its client says nothing, and another replica is down", async (t) => {
  const { blocking, violation } = exploreCluster({ participants: 2, crashes: 1, byVotes: "always" });
  t.equal(violation, null, "and never otherwise than the theory says");
  t.ok(blocking.reasons.some(({ down, prepared }) => down === 1 && prepared === 1));
});

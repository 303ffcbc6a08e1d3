/** Commits by votes of three participants, and under ids that others ask about and that come again. */

import { exploreCluster } from "../../../../cli/prove/exploration/report.js";
import { rounds } from "../../../sample.js";
import { t } from "../../../tap.js";

t.test("whoever asks, and whatever comes again, it ends in one way", { timeout: 600_000 }, async (t) => {
  for (const bounds of [
    { participants: 3, crashes: rounds(0, 1), byVotes: "always" },
    // With two crashes they are a third of a million.
    { participants: 2, crashes: rounds(1, 2), byVotes: "mixed" },
    // What is counted is a whole, of which a part is sent again by itself.
    { participants: 2, crashes: 0, byVotes: "joint" },
  ] as const) {
    const { violation, distinctStates } = exploreCluster(bounds);
    t.equal(violation, null, JSON.stringify(bounds));
    t.ok(distinctStates > 6000, `${distinctStates} states`);
  }
});

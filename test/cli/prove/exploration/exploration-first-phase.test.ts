/** PA10: votes that are asked for before the decision, in every order with it, with crashes and recoveries. */

import { exploreCluster, shortestWay } from "../../../../cli/prove/exploration/report.js";
import { t } from "../../../tap.js";

const SMALL = { participants: 2, crashes: 1 } as const;

t.test("every order of the two requests keeps the invariants", async (t) => {
  for (const bounds of [SMALL, { ...SMALL, register: true }, { participants: 1, crashes: 2 }]) {
    const { violation, distinctStates } = exploreCluster({ ...bounds, firstPhase: "mixed" });
    t.equal(violation, null, JSON.stringify(bounds));
    t.ok(distinctStates > 1000, `${distinctStates} states`);
  }
});

t.test("votes alone never commit", async (t) => {
  const isCommitted = (actors: Parameters<Parameters<typeof shortestWay>[1]>[0]) =>
    actors.some(({ disk: { log } }) => log.some((record) => "outcome" in record && record.outcome === "committed"));
  t.ok(shortestWay({ ...SMALL, firstPhase: "mixed" }, isCommitted).lines.length > 0);
  t.same(shortestWay({ ...SMALL, firstPhase: "always" }, isCommitted).lines, []);
});

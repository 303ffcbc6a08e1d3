/** With a register two-phase commit does not block: the explorer sees every order of its answers, crashes and recoveries. */

import { exploreCluster } from "../../../../cli/prove/exploration/report.js";
import { t } from "../../../tap.js";

t.test("no state blocks, and none splits", async (t) => {
  for (const bounds of [
    { participants: 1, crashes: 2 },
    { participants: 2, crashes: 1 },
  ]) {
    const { violation, blocking } = exploreCluster({ ...bounds, register: true });
    t.equal(violation, null);
    t.equal(blocking.states, 0, JSON.stringify(bounds));
  }
  const bounds = { participants: 2, crashes: 0 };
  const [bare, asking] = [exploreCluster(bounds), exploreCluster({ ...bounds, register: true })];
  t.ok(asking.distinctStates > bare.distinctStates, "the register's answers are explored too");
});

t.test("a store decides, and others may ask it at any time", async (t) => {
  for (const bounds of [
    { participants: 1, crashes: 2 },
    { participants: 2, crashes: 1 },
  ]) {
    const { violation, distinctStates, blocking } = exploreCluster({ ...bounds, decider: true });
    t.equal(violation, null);
    t.equal(blocking.states, 0, "nobody waits for a node");
    t.ok(distinctStates > 1000, `${distinctStates} states`);
  }
});

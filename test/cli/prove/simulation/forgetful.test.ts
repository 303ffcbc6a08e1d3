/** The simulator with in-sync replicas that forget outcomes soon. */

import { planOf } from "../../../../cli/prove/simulation/plan.js";
import { simulate } from "../../../../cli/prove/simulation/run.js";
import { t } from "../../../tap.js";

const SEEDS = {
  "UP2: an id that was forgotten while a replica was down does not run again": 100,
  "UP6: a replica that has discarded a change of the view is not accused": 141,
};

for (const [name, seed] of Object.entries(SEEDS)) {
  t.test(name, async (t) => {
    const plan = planOf(seed, "3pc", { membership: "up-set", operator: true, forgets: true });
    plan.settings.retainedOutcomes = 8;
    // These seeds show their cases without lost messages.
    plan.weather.loss = 0;
    const lines: string[] = [];
    t.same(simulate(plan, (line) => lines.push(line)).violations, []);
    t.match(lines.join("\n"), /concluded \S+ aborted \(expired\)/, "this seed still has a discarded transaction");
  });
}

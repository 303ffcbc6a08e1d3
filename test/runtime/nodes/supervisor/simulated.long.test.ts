/** Whatever its hosts and its operator do, the supervisor keeps the rules in `simulated-world.ts`. */

import { gateSample, seeds } from "../../../sample.js";
import { t } from "../../../tap.js";
import { simulateSupervisor } from "./simulated-world.js";

t.test("ten thousand seeds keep the rules, and reach every public state", async (t) => {
  const failed: string[] = [];
  const states = new Set<string | undefined>();
  for (const seed of gateSample(seeds(10_000), { stride: 4 })) {
    const { violation, story } = await simulateSupervisor(seed);
    for (const line of story) if (!line.startsWith(">")) states.add(line.split(" ")[1]);
    if (violation && failed.push(`seed ${seed}, ${violation}\n${story.join(", ")}`) === 3) break;
  }
  t.same(failed, []);
  t.same([...states].sort(), ["down", "gave-up", "held", "starting", "stopped", "up"]);
});

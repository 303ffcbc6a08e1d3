/** Runs seeds until one breaks a promise. Started in a copy of the compiled code, which may be a mutant. */

import { parseArgs } from "node:util";
import { type Mix, planOf } from "../../cli/prove/simulation/plan.js";
import { simulate } from "../../cli/prove/simulation/run.js";

/** What a hunt ends with, as one line of JSON. `skipped`: why its test does not run on this machine. */
export type Hunt = { found: boolean; seeds: number; by: string; skipped?: string };

const { values } = parseArgs({
  options: {
    seeds: { type: "string", default: "1000" },
    protocol: { type: "string", default: "2pc" },
    faults: { type: "string" },
  },
});
process.stdout.write(`${JSON.stringify(hunt(Number(values.seeds), values.protocol as Mix))}\n`);

function hunt(most: number, protocol: Mix): Hunt {
  const variant = { restore: values.faults === "restore", operator: values.faults === "operator" };
  for (let seed = 1; seed <= most; seed += 1) {
    const [violation] = simulate(planOf(seed, protocol, variant)).violations;
    if (violation) return { found: true, seeds: seed, by: `${violation.promise}: ${violation.says}` };
  }
  return { found: false, seeds: most, by: "" };
}

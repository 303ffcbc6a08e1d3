/** Runs seeds until one breaks a promise. Started in a copy of the compiled code, which may be a mutant. */

import { parseArgs } from "node:util";
import { type Mix, type Plan, planOf } from "../../cli/prove/simulation/plan.js";
import { simulate } from "../../cli/prove/simulation/run.js";
import type { Membership } from "../../runtime/api/cluster/shape.js";

/** What a hunt ends with, as one line of JSON. `skipped`: why its test does not run on this machine. */
export type Hunt = { found: boolean; seeds: number; by: string; skipped?: string };

const { values } = parseArgs({
  options: {
    seeds: { type: "string", default: "1000" },
    protocol: { type: "string", default: "2pc" },
    membership: { type: "string", default: "all" },
    faults: { type: "string" },
  },
});
process.stdout.write(`${JSON.stringify(hunt(Number(values.seeds), values.protocol as Mix))}\n`);

function planWith(faults: string | undefined, seed: number, protocol: Mix): Plan {
  const membership = values.membership as Membership;
  if (faults !== "repairs")
    return planOf(seed, protocol, { membership, restore: faults === "restore", operator: faults === "operator" });
  const plan = planOf(seed, protocol, { membership, operator: true });
  const asRepair = (fault: Plan["faults"][number]): Plan["faults"] =>
    fault.kind === "errand"
      ? [{ ...fault, errand: { command: "repair", node: fault.errand.node, isRemote: false } }]
      : [];
  return { ...plan, faults: plan.faults.flatMap(asRepair) };
}

function hunt(most: number, protocol: Mix): Hunt {
  for (let seed = 1; seed <= most; seed += 1) {
    const [violation] = simulate(planWith(values.faults, seed, protocol)).violations;
    if (violation) return { found: true, seeds: seed, by: `${violation.promise}: ${violation.says}` };
  }
  return { found: false, seeds: most, by: "" };
}

/**
 * `npm run recovery` checks that a steady load is carried again after a stall or an overload. It runs trials with fresh seeds for
 * `--minutes`, or one trial with `--seed`. `--target`, `--load` and `--disturbance` narrow the choice, and `--checkout` names the
 * folder of another built version. The trials measure real time, so they need a machine that does little else.
 */

import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { Random } from "../../../cli/prove/simulation/random.js";
import { DISTURBANCES } from "./disturbances.js";
import { LOADS } from "./loads.js";
import { TARGETS, type TargetName } from "./targets.js";
import { runTrial } from "./trial.js";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "20" },
    seed: { type: "string" },
    target: { type: "string", multiple: true },
    load: { type: "string", multiple: true },
    disturbance: { type: "string", multiple: true },
    checkout: { type: "string", default: fileURLToPath(new URL("../../../../", import.meta.url)) },
  },
});

function combinations(): { target: TargetName; load: string; disturbance: string }[] {
  const among = (all: object, named?: string[]) => Object.keys(all).filter((name) => named?.includes(name) ?? true);
  return (among(TARGETS, values.target) as TargetName[]).flatMap((target) =>
    among(LOADS, values.load)
      .filter((load) => !LOADS[load]?.except?.includes(target))
      .flatMap((load) => among(DISTURBANCES, values.disturbance).map((disturbance) => ({ target, load, disturbance })))
      .filter(({ disturbance }) => DISTURBANCES[disturbance]?.only?.includes(target) ?? true),
  );
}

async function runSeed(seed: number): Promise<boolean> {
  const random = new Random(seed);
  const { target: name, load, disturbance } = random.pick(combinations());
  const protocol = random.chance(0.2) && name !== "join" ? "3pc" : "2pc";
  const deadlineMs = random.pick([3000, 5000]);
  // An overload must outlast the deadline, or the queues would absorb it.
  const forMs = Math.round(deadlineMs * (disturbance === "tenfold-rate" ? 3 : random.pick([0.6, 1.3])));
  const folder = mkdtempSync(join(tmpdir(), "ayes-recovery-"));
  const [checkout, trace] = [resolve(values.checkout), random.chance(0.5) || name === "open" || name === "join"];
  const plan = { checkout, folder, protocol, trace, deadlineMs, load, disturbance, forMs } as const;
  const target = await TARGETS[name](plan);
  try {
    const { figures, violations } = await runTrial(target, plan, random);
    const what = `${name} (${protocol}, ${trace ? "default" : "--no-trace"}, deadline ${deadlineMs} ms), ${load}, ${disturbance} for ${forMs} ms`;
    console.log(`${violations.length === 0 ? "clean " : "FAILED"} seed ${seed}: ${what}: ${figures}`);
    for (const violation of violations) console.log(`         ${violation}`);
    return violations.length === 0;
  } finally {
    await target.close();
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  }
}

if (combinations().length === 0) throw new Error("No trial has this target, this load and this disturbance.");
if (values.seed !== undefined) process.exit((await runSeed(Number(values.seed))) ? 0 : 1);

// Each trial has its own process, so that a collapse does not affect the next one.
let [trials, failures] = [0, 0];
for (const until = performance.now() + 60_000 * Number(values.minutes); performance.now() < until; trials += 1) {
  const words = [...process.argv.slice(1), "--seed", String(randomInt(2 ** 31))];
  if (spawnSync(process.execPath, words, { stdio: "inherit" }).status !== 0) failures += 1;
}
console.log(`${trials} trials, ${failures} failed`);
process.exitCode = failures === 0 ? 0 : 1;

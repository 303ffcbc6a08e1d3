/** `npm run differential`: runs generated programs with fresh seeds for some minutes, or with one seed. */

import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { days } from "./day-programs.js";
import type { Part } from "./search.js";
import { withParts } from "./with-parts.js";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "10" },
    programs: { type: "string" },
    "hang-seconds": { type: "string", default: "100" },
    "keep-going": { type: "boolean", default: false },
    seed: { type: "string" },
    part: { type: "string", multiple: true },
  },
});
const until = performance.now() + 60_000 * Number(values.minutes);
const run = {
  hangMs: 1000 * Number(values["hang-seconds"]),
  keepsGoing: values["keep-going"],
};

async function runPart(name: string, part: Part): Promise<void> {
  const seed = Number(values.seed ?? randomInt(2 ** 31));
  // A day starts its own cluster, and takes seconds.
  const programs = Number(values.programs ?? (part === days ? 5 : 100));
  const beganAt = performance.now();
  const reports = await part({ ...run, seed, programs });
  const seconds = Math.round((performance.now() - beganAt) / 1000);
  for (const report of reports) console.log(`${name}: FAILED with ${report}`);
  console.log(`${name}: seed ${seed}, ${reports.length} failures, ${seconds} s`);
  if (reports.length > 0) process.exitCode = 1;
}

await withParts(async (opened) => {
  const parts: typeof opened = { ...opened, days };
  do {
    for (const name of values.part ?? Object.keys(parts)) {
      const part = parts[name];
      if (!part) throw new Error(`There is no part "${name}". The parts are ${Object.keys(parts).join(", ")}.`);
      await runPart(name, part);
    }
  } while (values.seed === undefined && !process.exitCode && performance.now() < until);
});

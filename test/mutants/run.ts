/** `npm run mutants`: every planted bug, what found it, and after how many seeds. A bug that survives is a failure. */

import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { shardOf } from "../runner/shard.js";
import { ALL } from "./all.js";
import type { Hunt } from "./hunt.js";
import { examine } from "./lab.js";

const { values } = parseArgs({
  options: {
    seeds: { type: "string", default: "3000" },
    json: { type: "boolean", default: false },
    only: { type: "string" },
    shard: { type: "string", default: "1/1" },
  },
});
const matching = [...ALL].filter(({ name }) => values.only === undefined || name.includes(values.only));
const left = shardOf(matching, values.shard);
const names = left.map(({ name }) => name);
let survivors = 0;
let untried = 0;

function lineOf(name: string, { found, seeds, by, skipped }: Hunt): string {
  if (found) return `found     ${name} | ${seeds > 0 ? `seed ${seeds} | ` : ""}${by}`;
  if (skipped) return `not tried ${name} | ${skipped}`;
  return `SURVIVED  ${name} | ${by || `${seeds} seeds`}`;
}

async function work(): Promise<void> {
  for (let mutant = left.shift(); mutant; mutant = left.shift()) {
    const hunt = await examine(mutant, Number(values.seeds));
    const { found, seeds, by, skipped } = hunt;
    if (skipped) untried += 1;
    else if (!found) survivors += 1;
    if (values.json) console.log(JSON.stringify({ mutant: mutant.name, found, seeds, by, skipped }));
    else console.log(lineOf(mutant.name, hunt));
  }
}

await Promise.all(Array.from({ length: availableParallelism() }, work));
console.log(
  values.json
    ? JSON.stringify({ mutants: names.length, survivors, untried })
    : `${names.length} mutants, ${survivors} survived${untried > 0 ? `, ${untried} not tried` : ""}`,
);
process.exitCode = survivors > 0 ? 1 : 0;

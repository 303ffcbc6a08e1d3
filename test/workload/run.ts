/** `npm run workload`: runs the job workload for any number of seeds or minutes. */

import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { OPERATIONS } from "./application/operations.js";
import { FAULTS } from "./driver/faults.js";
import { failureOf, summaryOf } from "./driver/report.js";
import { SETUPS } from "./driver/setups.js";
import { type Options, runWorkload } from "./driver/workload.js";

const HELP = `Usage: npm run workload -- [options]
  --setup A,B       default: all of ${Object.keys(SETUPS).join(", ")}
  --seed N          the first seed; default: a random one
  --seeds N         how many seeds to run in each setup; default: 1
  --minutes N       starts runs with further seeds until this time has passed
  --seconds N       the planned length of one run, without the waits for recovery; default: 60
  --faults A,B      "none", or some of ${Object.keys(FAULTS).join(", ")}
  --operations A,B  some of ${Object.keys(OPERATIONS).join(", ")}
  --parallel N      how many runs are under way at a time; default: 1
  --package DIR     tests another built checkout, or an installed package`;

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: {
    setup: text,
    seed: text,
    seeds: text,
    minutes: text,
    seconds: text,
    faults: text,
    operations: text,
    parallel: text,
    package: text,
    help: { type: "boolean" },
  },
});
if (values.help) {
  console.log(HELP);
  process.exit(0);
}

function refuse(problem: string): never {
  console.error(`${problem}\n${HELP}`);
  process.exit(2);
}

function numberOf(name: keyof typeof values, otherwise: number, least = 1): number {
  if (values[name] === undefined) return otherwise;
  const number = Number(values[name]);
  return Number.isSafeInteger(number) && number >= least
    ? number
    : refuse(`--${name} must be a whole number of at least ${least}.`);
}

function namesOf<Name extends string>(option: "setup" | "faults" | "operations", known: Record<Name, unknown>): Name[] {
  const names = values[option]?.split(",") ?? Object.keys(known);
  for (const name of names) if (!Object.hasOwn(known, name)) refuse(`--${option} does not accept "${name}".`);
  return names as Name[];
}

const setups = namesOf("setup", SETUPS).filter((name) => {
  const reason = SETUPS[name].skip();
  if (reason) console.log(`skipped ${name}: ${reason}`);
  return !reason;
});
if (setups.length === 0) refuse("No setup can run on this machine.");

function* chosenRuns(): Generator<Options> {
  const first = numberOf("seed", randomInt(1_000_000), 0);
  const seeds = numberOf("seeds", values.minutes === undefined ? 1 : Number.POSITIVE_INFINITY);
  const endsAt = Date.now() + 60_000 * numberOf("minutes", Number.POSITIVE_INFINITY);
  const faults = values.faults === "none" ? [] : values.faults ? namesOf("faults", FAULTS) : undefined;
  const operations = values.operations ? namesOf("operations", OPERATIONS) : undefined;
  for (let seed = first; seed < first + seeds; seed += 1) {
    for (const setup of setups) {
      if (Date.now() > endsAt) return;
      yield { setup, seed, seconds: numberOf("seconds", 60), faults, operations, package: values.package };
    }
  }
}

const runs = chosenRuns();
const counts = { ok: 0, FAILED: 0 };

async function work(): Promise<void> {
  for (const options of runs) {
    const result = await runWorkload(options);
    const verdict = result.violations.length === 0 ? "ok" : "FAILED";
    counts[verdict] += 1;
    console.log([`${verdict} ${summaryOf(result)}`, ...failureOf(result)].join("\n  "));
  }
}

// An exit runs the handlers that stop the servers and the frozen processes.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));
process.setMaxListeners(0);
await Promise.all(Array.from({ length: numberOf("parallel", 1) }, work));
console.log(`${counts.ok + counts.FAILED} runs, ${counts.FAILED} failed`);
process.exitCode = counts.FAILED > 0 ? 1 : 0;

/** Runs the scenarios in the full product of the configurations, or in a part of it. */

import { parseArgs } from "node:util";
import { differencesIn } from "./check.js";
import { allConfigurations, type Configuration, DIMENSIONS, type Dimension, nameOf } from "./configurations.js";
import { coveringArray } from "./covering.js";
import { queueScenariosOf } from "./queues/scenarios.js";
import { scenariosOf, titleOf } from "./scenarios.js";
import { reasonToSkip, Servers } from "./servers.js";
import { filterExpectedWarnings } from "./warnings.js";

const USAGE = `usage: npm run combinations -- [DIMENSION=VALUE,...] [--covering] [--slice K/N] [--scenario PATTERN] [--list]

  DIMENSION=VALUE,...  only configurations with these values; the name of a failed test selects its configuration
  --covering           only the configurations that CI runs
  --slice K/N          every Nth configuration, beginning with the Kth
  --scenario PATTERN   only scenarios whose title matches this regular expression; "^queue" selects the calls of queues
  --list               prints the configurations and runs nothing

${Object.entries(DIMENSIONS)
  .map(([name, values]) => `  ${name}: ${values.join(" | ")}`)
  .join("\n")}`;

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    covering: { type: "boolean" },
    slice: { type: "string", default: "1/1" },
    scenario: { type: "string", default: "" },
    list: { type: "boolean" },
    help: { type: "boolean" },
  },
});

function selected(): Configuration[] {
  const wanted = positionals.flatMap((text) => text.split(",")).map((pair) => pair.split("="));
  const [first = 0, stride = 0] = options.slice.split("/").map(Number);
  return (options.covering ? coveringArray() : allConfigurations())
    .filter((configuration) => wanted.every(([name, value]) => configuration[name as Dimension] === value))
    .filter((_, place) => place % stride === first - 1);
}

async function runOne(configuration: Configuration, servers: Servers): Promise<"passed" | "failed" | "skipped"> {
  const pattern = new RegExp(options.scenario);
  const scenarios = scenariosOf(configuration).filter((scenario) => pattern.test(titleOf(scenario)));
  const queueScenarios = queueScenariosOf(configuration).filter(({ title }) => pattern.test(title));
  const count = scenarios.length + queueScenarios.length;
  const skip = reasonToSkip(configuration) || (count === 0 && "no scenario matches");
  if (skip) {
    console.log(`skipped '${nameOf(configuration)}' (${skip})`);
    return "skipped";
  }
  const began = performance.now();
  const differences = await differencesIn({ configuration, scenarios, queueScenarios }, servers);
  const verdict = differences.length > 0 ? "failed" : "passed";
  const tookMs = Math.round(performance.now() - began);
  console.log(`${verdict} '${nameOf(configuration)}' (${count} scenarios, ${tookMs} ms)`);
  for (const difference of differences) console.log(`  ${difference}`);
  return verdict;
}

async function runAll(configurations: readonly Configuration[]): Promise<void> {
  const servers = new Servers();
  const counts = { passed: 0, failed: 0, skipped: 0 };
  for (const configuration of configurations) counts[await runOne(configuration, servers)] += 1;
  await servers.stop();
  console.log(`${counts.passed} configurations passed, ${counts.failed} failed, ${counts.skipped} were skipped`);
  // A pool that did not close would keep the process alive.
  process.exit(counts.failed > 0 || counts.passed === 0 ? 1 : 0);
}

const configurations = options.help ? [] : selected();
if (configurations.length === 0) {
  console.log(options.help ? USAGE : `No configuration has these values.\n\n${USAGE}`);
  process.exitCode = options.help ? 0 : 2;
} else if (options.list) {
  for (const configuration of configurations) console.log(nameOf(configuration));
} else {
  filterExpectedWarnings();
  await runAll(configurations);
}

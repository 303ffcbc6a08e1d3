/** Checks that the configurations and scenarios of CI cover what they claim to cover. This test needs no server. */

import { readFileSync } from "node:fs";
import { contains, t } from "../tap.js";
import { type Configuration, DIMENSIONS, type Dimension, ruleAgainst } from "./configurations.js";
import { isFullySupported, PAIRS, plansOfCi } from "./covering.js";
import { QUEUE_SCENARIOS, queueScenariosOf } from "./queues/scenarios.js";
import { CALLERS, ENDINGS, type Scenario, scenariosOf, TOUCHES, titleOf } from "./scenarios.js";
import { SHARDS } from "./shards.js";

type Values = Partial<Record<Dimension, string>>;

const plans = plansOfCi();
const chosen = plans.map(({ configuration }) => configuration);
const supported = chosen.filter(isFullySupported);

function has(configuration: Configuration, values: Values): boolean {
  return Object.entries(values).every(([name, value]) => configuration[name as Dimension] === value);
}

function productOf(names: readonly Dimension[]): Values[] {
  return names.reduce<Values[]>(
    (begun, name) => begun.flatMap((values) => DIMENSIONS[name].map((value) => ({ ...values, [name]: value }))),
    [{}],
  );
}

/** Values are impossible if a rule excludes them, or if rules exclude them with every value of one more dimension. */
function reasonsAgainst(values: Values): string | undefined {
  const open = (Object.keys(DIMENSIONS) as Dimension[]).filter((name) => !(name in values));
  for (const names of [[], ...open.map((name) => [name])]) {
    const rules = productOf(names).map((more) => ruleAgainst({ ...values, ...more } as Partial<Configuration>));
    if (rules.every(Boolean)) return [...new Set(rules.map((rule) => rule?.reason))].join(", and ");
  }
  return undefined;
}

function missingAmong(configurations: readonly Configuration[], wanted: readonly Values[]): Values[] {
  return wanted.filter((values) => !configurations.some((one) => has(one, values)) && !reasonsAgainst(values));
}

t.test("every pair of values occurs, unless a rule excludes it", async (t) => {
  const pairs = PAIRS.flatMap(productOf);
  t.same(missingAmong(chosen, pairs), []);
  const excluded = new Map<string, string[]>();
  for (const pair of pairs) {
    const reasons = reasonsAgainst(pair);
    if (reasons) excluded.set(reasons, [...(excluded.get(reasons) ?? []), Object.values(pair).join(" + ")]);
  }
  for (const [reasons, names] of excluded) t.comment(`${reasons}: ${names.join("; ")}`);
  t.comment(`${chosen.length} configurations cover ${pairs.length - [...excluded.values()].flat().length} pairs`);
});

t.test("every kind of scenario occurs with every value of a configuration", async (t) => {
  const seen = new Set<string>();
  for (const { configuration, scenarios } of plans) {
    for (const { touches, ending, caller } of scenarios) {
      for (const [name, value] of Object.entries(configuration)) {
        for (const kind of [touches, ending, caller]) seen.add(`${kind} with ${name}=${value}`);
      }
    }
  }
  // A commit without a spare connection is a part of the value `pool=exhausted`, so no other pool has that ending.
  const kinds = [...Object.keys(TOUCHES), ...CALLERS, ...ENDINGS.filter((name) => !name.includes("spare"))];
  const values = Object.entries(DIMENSIONS).flatMap(([name, all]) => all.map((value) => `${name}=${value}`));
  const missing = kinds
    .flatMap((kind) => values.map((value) => `${kind} with ${value}`))
    .filter((pair) => !seen.has(pair));
  const needTwo = ["rows of both", "second rows and blind writes", "everything with the decider last"];
  t.same(
    missing,
    needTwo.map((touches) => `${touches} with second=none`),
  );
  t.comment(`${plans.flatMap(({ scenarios }) => scenarios).length} scenarios are run`);
});

t.test("every scenario runs with every entry point that can stage it", async (t) => {
  const titles = (configuration: Configuration, scenarios: readonly Scenario[]) =>
    scenarios.map((scenario) => `${titleOf(scenario)}, with ${configuration.entry}`);
  const run = new Set(plans.flatMap(({ configuration, scenarios }) => titles(configuration, scenarios)));
  const possible = chosen.flatMap((configuration) => titles(configuration, scenariosOf(configuration)));
  t.same(
    [...new Set(possible)].filter((title) => !run.has(title)),
    [],
  );
});

t.test("every scenario outside a job runs with every value, also in the database that keeps the keys", async (t) => {
  const titles = (configuration: Configuration, scenarios: readonly Scenario[]) =>
    scenarios
      .filter(({ caller }) => caller === "transaction")
      .flatMap((scenario) => Object.entries(configuration).map((value) => `${titleOf(scenario)}, with ${value}`));
  for (const some of [plans, plans.filter(({ configuration }) => configuration.keys === "first")]) {
    const missing = new Set(some.flatMap(({ configuration }) => titles(configuration, scenariosOf(configuration))));
    for (const title of some.flatMap(({ configuration, scenarios }) => titles(configuration, scenarios)))
      missing.delete(title);
    t.same([...missing], []);
  }
});

t.test(
  "every scenario of queues runs in every engine, and with jobs in every library, database and pool",
  async (t) => {
    const names = ["library", "database", "role", "isolation", "charset", "privileges", "pool"] as const;
    const wanted = [
      ...productOf(["entry"]),
      ...names.flatMap((name) => productOf([name])).map((values) => ({ ...values, keys: "first" })),
    ];
    for (const scenario of QUEUE_SCENARIOS) {
      const running = plans
        .filter(({ queueScenarios }) => queueScenarios.includes(scenario))
        .map(({ configuration }) => configuration);
      const possible = wanted.filter((values) =>
        chosen.some((one) => has(one, values) && queueScenariosOf(one).includes(scenario)),
      );
      t.same(missingAmong(running, possible), [], `${scenario.title}: ${running.length} configurations`);
    }
  },
);

t.test("the combinations that have hidden defects before occur, and no refusal masks them", async (t) => {
  const keysIn = (values: Values, ...names: Dimension[]) =>
    productOf(names).map((more): Values => ({ keys: "first", ...values, ...more }));
  const whileAnotherDecides = ["PostgreSQL cannot prepare", "MariaDB decides", "SQLite cannot prepare"].flatMap(
    (second) => keysIn({ role: "prepares", second }, "database"),
  );
  t.same(missingAmong(supported, whileAnotherDecides), [], "keys in a prepared database while another one decides");
  t.same(missingAmong(supported, keysIn({}, "library", "role")), [], "keys through each library, in each role");
  t.same(missingAmong(supported, keysIn({}, "database", "isolation")), [], "keys under each isolation level");
  t.same(missingAmong(supported, keysIn({}, "library", "charset")), [], "keys in each character set");
});

t.test("every shard has a test file", async (t) => {
  for (const [database, count] of Object.entries(SHARDS)) {
    for (let shard = 1; shard <= count; shard += 1) {
      const file = new URL(`runs/${database.toLowerCase()}-${shard}.long.test.js`, import.meta.url);
      t.match(readFileSync(file, "utf8"), contains(`testShard(t, "${database}", ${shard})`));
    }
  }
});

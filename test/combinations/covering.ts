/** Chooses the configurations that CI runs: a covering array of all pairs, and of the triples in which defects are likely. */

import { sample, takesAll } from "../sample.js";
import { allConfigurations, type Configuration, DIMENSIONS, type Dimension } from "./configurations.js";
import { refusalOf } from "./model.js";
import { queueScenariosOf } from "./queues/scenarios.js";
import type { QueueScenario } from "./queues/scene.js";
import { CALLERS, type Scenario, scenariosOf } from "./scenarios.js";

const NAMES = Object.keys(DIMENSIONS) as Dimension[];

export const PAIRS: readonly Dimension[][] = NAMES.flatMap((one, place) =>
  NAMES.slice(place + 1).map((other) => [one, other]),
);

/** Each kind of database keeps the keys, as the deciding database and as a prepared one, with each kind of second database. */
const TRIPLES: readonly Dimension[][] = [
  ["keys", "database", "role"],
  ["keys", "database", "second"],
  ["keys", "role", "second"],
  ["entry", "database", "role"],
];

/** A library or a setting affects the statements for keys only where the keys are, so these pairs occur again with `keys=first`. */
const PAIRS_WITH_KEYS: readonly Dimension[][] = [
  ["database", "isolation"],
  ["database", "charset"],
  ["database", "privileges"],
  ["database", "pool"],
  ["isolation", "pool"],
  ["isolation", "role"],
  ["library", "role"],
  ["library", "pool"],
  ["library", "charset"],
];

/** One configuration of this many runs a scenario. A scenario in a job takes about three times as much processor time. */
const TURNS = { transaction: 5, "job.transaction": 15, everything: 2, queue: 3 };
/** This many consecutive seeds have the same plans, and each seed runs one part of the configurations. */
export const PARTS = 6;
const DEMANDING: Scenario = { number: 0, touches: "everything", ending: "commit", caller: "job.transaction" };

/** Whether Ayes commits a function that touches everything. A refusal would hide what the other values of a configuration do. */
export function isFullySupported(configuration: Configuration): boolean {
  return refusalOf(configuration, DEMANDING) === undefined;
}

/** Returns the same configurations every time. A tuple is left to a configuration with refusals only if no other one has the tuple. */
export function coveringArray(): Configuration[] {
  const all = allConfigurations();
  const covered = new Set<number>();
  return [all.filter(isFullySupported), all.filter((one) => !isFullySupported(one))].flatMap((candidates) =>
    cover(candidates, covered),
  );
}

export type Plan = { configuration: Configuration; scenarios: Scenario[]; queueScenarios: QueueScenario[] };

/**
 * Lists what CI runs with `PARTS` consecutive seeds. Every configuration runs the scenarios that `isAlwaysRun` names. The configurations
 * take turns at the other scenarios, so 15 consecutive lists run every scenario everywhere. If the turns of a list miss a label, the
 * first configuration with that label runs the scenario too.
 */
export function plansOfCi(): Plan[] {
  const turns = coveringArray().map((configuration, place) => {
    const all = scenariosOf(configuration);
    const own = CALLERS.flatMap((caller) => {
      const stride = TURNS[caller];
      const called = all.filter((one) => one.caller === caller);
      return sample(called, { stride, first: place % stride, outerStride: PARTS });
    });
    const widest = all.filter(({ touches, caller }) => touches === "everything" && caller === "transaction");
    own.push(...sample(widest, { stride: TURNS.everything, first: place % TURNS.everything, outerStride: PARTS }));
    return { configuration, all, own };
  });
  const staged = new Set(turns.flatMap(({ configuration, own }) => own.flatMap((one) => labelsOf(configuration, one))));
  return turns.map(({ configuration, all, own }, place) => {
    const scenarios = all.filter((one) => {
      const before = staged.size;
      for (const label of labelsOf(configuration, one)) staged.add(label);
      return staged.size > before || isAlwaysRun(one) || own.includes(one);
    });
    return { configuration, scenarios, queueScenarios: queueScenariosFor(configuration, place, staged) };
  });
}

function isAlwaysRun({ number, touches, ending }: Scenario): boolean {
  // Scenario 0 is the first use of the databases, during which play.ts exhausts the pool for longer.
  return number === 0 || (touches === "everything" && ending.startsWith("commit"));
}

/** Lists what a scenario must meet under every seed. A scenario in a job is expensive, so it has only one label. */
function labelsOf(configuration: Configuration, { number, caller }: Scenario): string[] {
  const { entry, keys, database, role, second } = configuration;
  const values = NAMES.map((name) => `${name}=${configuration[name]}`);
  const others = [
    ...values,
    ...(keys === "first" ? [...values, `${database} ${role}`].map((one) => `keys with ${one}`) : []),
    `${role} ${second}`,
  ];
  return [`${entry} ${keys}`, ...(caller === "transaction" ? others : [])].map((label) => `${number} ${label}`);
}

/**
 * A scenario of queues runs in the first configuration that keeps the jobs with an engine, a library or a setting. A scenario that
 * does not wait also runs with each pair of these. If it writes rows, it depends on the other dimensions too, so all configurations
 * take turns at it.
 */
function queueScenariosFor(configuration: Configuration, place: number, staged: Set<string>): QueueScenario[] {
  const { entry, keys, second, database, library, pool } = configuration;
  const settings = NAMES.filter((name) => name !== "second").map((name) => `${name}=${configuration[name]}`);
  const elsewhere = [keys === "second" ? second : entry];
  const labels = keys === "first" ? [...settings, `${database} ${pool}`] : elsewhere;
  const pairs = keys === "first" ? [...settings.map((one) => `${database} ${one}`), `${library} ${pool}`] : [];
  const all = queueScenariosOf(configuration);
  const writing = all.filter(({ writesRows, waits }) => writesRows && !waits);
  // The first scenario can be the first use of jobs, which check.ts tests in every configuration.
  const own = [all[0], ...sample(writing, { stride: TURNS.queue, first: place % TURNS.queue, outerStride: PARTS })];
  const needed = all.filter((scenario) => {
    const { title, waits } = scenario;
    const before = staged.size;
    for (const label of waits ? labels : [...labels, ...pairs]) staged.add(`${title} ${label}`);
    return staged.size > before || own.includes(scenario);
  });
  return takesAll ? all : needed;
}

type Candidate = { configuration: Configuration; tuples: number[] };

/** Takes the tuples from the rarest to the most frequent, and for each the candidate that covers the most new tuples with it. */
function cover(configurations: readonly Configuration[], covered: Set<number>): Configuration[] {
  const having = new Map<number, Candidate[]>();
  for (const configuration of configurations) {
    const candidate = { configuration, tuples: tuplesOf(configuration).filter((tuple) => !covered.has(tuple)) };
    for (const tuple of candidate.tuples) having.get(tuple)?.push(candidate) ?? having.set(tuple, [candidate]);
  }
  const chosen: Configuration[] = [];
  for (const [tuple, candidates] of [...having].sort(([, one], [, other]) => one.length - other.length)) {
    if (covered.has(tuple)) continue;
    const gains = candidates.map(({ tuples }) => tuples.reduce((sum, one) => sum + (covered.has(one) ? 0 : 1), 0));
    const best = candidates[gains.indexOf(gains.reduce((one, other) => Math.max(one, other)))] as Candidate;
    for (const one of best.tuples) covered.add(one);
    chosen.push(best.configuration);
  }
  return chosen;
}

const GROUPS = [...PAIRS, ...TRIPLES, ...PAIRS_WITH_KEYS].map((names) => names.map((name) => NAMES.indexOf(name)));
const GROUPS_WITHOUT_KEYS = GROUPS.slice(0, -PAIRS_WITH_KEYS.length);
/** No dimension has this many values. */
const RADIX = 32;

/** Numbers stand for the tuples because the configurations of the full product have millions of tuples. */
function tuplesOf(configuration: Configuration): number[] {
  const digits = NAMES.map((name) => (DIMENSIONS[name] as readonly string[]).indexOf(configuration[name]));
  return (configuration.keys === "first" ? GROUPS : GROUPS_WITHOUT_KEYS).map(
    (places, group) => group + GROUPS.length * places.reduce((sum, place) => sum * RADIX + (digits[place] ?? 0), 0),
  );
}

/** The scenarios: what a transaction function touches, how it ends, and who calls it. */

import {
  type Configuration,
  type Database,
  databaseAt,
  roleAt,
  type Side,
  sidesOf,
  usesSnapshots,
} from "./configurations.js";

export type KeyUse = "read" | "scanned" | "written" | "deleted" | "added to";
export type Touches = {
  rows: readonly Side[];
  keys: readonly KeyUse[];
  sendsJob?: true;
  hasId?: true;
  /** Ayes may retry a function that joins the deciding database last. All other functions join that database first. */
  joinsDeciderLast?: true;
};

const WRITES = ["written", "deleted", "added to"] as const;
const EVERYTHING = { rows: ["first", "second"], keys: ["read", ...WRITES], sendsJob: true, hasId: true } as const;

/** Each use of keys occurs alone, because one use can hide a defect of another: a key that was read makes Ayes check the others. */
export const TOUCHES: Readonly<Record<string, Touches>> = {
  "first rows": { rows: ["first"], keys: [] },
  "rows of both": { rows: ["first", "second"], keys: [] },
  "keys and a job": { ...EVERYTHING, rows: [] },
  "first rows and a key read": { rows: ["first"], keys: ["read"] },
  "first rows and a scan": { rows: ["first"], keys: ["scanned", "written"] },
  "first rows and a key written": { rows: ["first"], keys: ["written"] },
  "first rows and a key deleted": { rows: ["first"], keys: ["deleted"] },
  "first rows and a key added to": { rows: ["first"], keys: ["added to"] },
  "first rows and a job": { rows: ["first"], keys: [], sendsJob: true },
  "first rows and an id": { rows: ["first"], keys: [], hasId: true },
  "second rows and blind writes": { rows: ["second"], keys: WRITES, sendsJob: true },
  everything: EVERYTHING,
  "everything with the decider last": { ...EVERYTHING, joinsDeciderLast: true },
};

export const ENDINGS = [
  "commit",
  "commit without a spare connection",
  "t.abort",
  "throw",
  "immediate violation",
  "deferred violation",
  "key conflict",
  "row conflict",
  "repeated id",
  "concurrent id",
] as const;

export const CALLERS = ["transaction", "job.transaction"] as const;

export type Scenario = {
  /** Every scenario has rows, keys and a queue of its own, which are named after this number. */
  number: number;
  touches: string;
  ending: (typeof ENDINGS)[number];
  caller: (typeof CALLERS)[number];
};

const ALL: readonly Scenario[] = CALLERS.flatMap((caller) =>
  Object.keys(TOUCHES).flatMap((touches) => ENDINGS.map((ending) => ({ touches, ending, caller }))),
).map((scenario, number) => ({ number, ...scenario }));

export function scenariosOf(configuration: Configuration): Scenario[] {
  return ALL.filter((scenario) => reasonAgainst(configuration, scenario) === undefined);
}

/** Says why a scenario cannot be staged in a configuration. A scenario that Ayes refuses can be staged, and the refusal is checked. */
export function reasonAgainst(configuration: Configuration, scenario: Scenario): string | undefined {
  const { rows, keys, hasId, joinsDeciderLast } = touchesOf(scenario);
  const { ending, caller } = scenario;
  const hasSecond = configuration.second !== "none";
  // This ending waits for a third of a second, so only the functions that read keys and write them have it.
  const takesSpares =
    configuration.pool === "exhausted" &&
    configuration.database !== "PGlite" &&
    ["everything", "first rows and a scan"].includes(scenario.touches);
  const reasons: [applies: boolean | undefined, reason: string][] = [
    [!hasSecond && rows.includes("second") && scenario.touches !== "everything", "there is no second database"],
    [joinsDeciderLast && ending !== "commit" && ending !== "key conflict", "the order matters only to a commit"],
    [ending === "commit without a spare connection" && !takesSpares, "the application takes no spare connections"],
    [
      lacksSecondConnection(configuration, scenario) && /conflict|deferred/.test(ending),
      "the commit is refused before that",
    ],
    [ending === "immediate violation" && rows.length === 0, "only rows violate constraints"],
    [ending === "deferred violation" && !deferringSide(configuration, scenario), "no constraint can be deferred"],
    [ending === "row conflict" && !contestedSide(configuration, scenario), "no row can have a concurrent writer"],
    [ending === "key conflict" && keys.length === 0, "the function uses no key"],
    [ending.endsWith(" id") && !hasId, "the function has no idempotency key"],
    [ending === "concurrent id" && caller === "job.transaction", "job.transaction takes no idempotency key"],
  ];
  return reasons.find(([applies]) => applies)?.[1];
}

export function titleOf({ number, touches, ending, caller }: Scenario): string {
  return `${number}: ${touches}, ${ending}, in ${caller}`;
}

export function touchesOf({ touches }: Scenario): Touches {
  return TOUCHES[touches] as Touches;
}

export function readsPrice(scenario: Scenario): boolean {
  return touchesOf(scenario).keys.some((use) => use === "read" || use === "scanned");
}

/** A snapshot does not show keys that others have created since, so Ayes checks a scan over another connection. */
export function needsSecondConnection(configuration: Configuration, scenario: Scenario): boolean {
  return configuration.keys === "first" && usesSnapshots(configuration) && touchesOf(scenario).keys.includes("scanned");
}

export function lacksSecondConnection(configuration: Configuration, scenario: Scenario): boolean {
  return configuration.pool === "one connection" && needsSecondConnection(configuration, scenario);
}

/** Lists the databases that the function joins, in the order in which it joins them. */
export function joinedSides(configuration: Configuration, scenario: Scenario): Side[] {
  const { rows, joinsDeciderLast = false } = touchesOf(scenario);
  const sides = sidesOf(configuration).filter((side) => rows.includes(side));
  const isDeciderLast = sides.length === 2 && roleAt(configuration, "first") === "prepares";
  return isDeciderLast === joinsDeciderLast ? sides : sides.reverse();
}

/** Finds the database in which the function violates a deferred constraint. MariaDB and MySQL have no such constraints. */
export function deferringSide(configuration: Configuration, scenario: Scenario): Side | undefined {
  return sideAmong(["PostgreSQL", "PGlite", "SQLite"], configuration, scenario);
}

/** Finds the database in which a concurrent writer changes a row. Embedded databases admit one writer at a time. */
export function contestedSide(configuration: Configuration, scenario: Scenario): Side | undefined {
  return sideAmong(["PostgreSQL", "MariaDB", "MySQL"], configuration, scenario);
}

function sideAmong(databases: readonly Database[], configuration: Configuration, scenario: Scenario): Side | undefined {
  const { rows } = touchesOf(scenario);
  return sidesOf(configuration).find(
    (side) => rows.includes(side) && databases.includes(databaseAt(configuration, side)),
  );
}

/** Keys, values, ids and job data contain an emoji, which neither LATIN1 nor utf8mb3 can represent. */
export function namesOf({ number }: Scenario) {
  const prefix = `🍵/${number}/`;
  return {
    prefix,
    order: `${number}-order`,
    shelf: `${number}-shelf`,
    price: `${prefix}price`,
    label: `${prefix}label`,
    note: `${prefix}note`,
    takings: `${prefix}takings`,
    id: `🧾 ${number}`,
    queue: `mails-${number}`,
  };
}

export const SOLD_OUT = "sold out 🫖";
export const MAIL = { text: "thank you 🙏" };

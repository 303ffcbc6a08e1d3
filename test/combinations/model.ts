/** The model: what the manual says a scenario must lead to. It computes with plain objects and imports nothing from Ayes. */

import { type Configuration, databaseAt, roleAt, type Side, sidesOf, usesSnapshots } from "./configurations.js";
import {
  contestedSide,
  joinedSides,
  lacksSecondConnection,
  MAIL,
  namesOf,
  needsSecondConnection,
  readsPrice,
  type Scenario,
  SOLD_OUT,
  touchesOf,
} from "./scenarios.js";

export type Keys = Record<string, string | number>;
export type State = {
  /** The column `item` by the column `id`, for each database. */
  rows: Partial<Record<Side, Record<string, string>>>;
  keys: Keys;
  /** The data of the jobs that the function has sent. */
  mails: unknown[];
  /** What has become of the job whose handler has called the function. */
  job?: "done" | "failed";
  prepared: string[];
};

export type Expected = {
  state: State;
  /** The answers to the calls, as `answers.ts` words them. One of these lists must match. */
  answers: (string | RegExp)[][];
  runs: { least: number; most: number };
};

const COMMITTING: readonly Scenario["ending"][] = [
  "commit",
  "commit without a spare connection",
  "key conflict",
  "row conflict",
  "repeated id",
];
const PRICE = "3 💶";
const RIVAL_PRICE = "4 💶";
export const RIVAL_ANSWER = "the rival was first 🏁";
export const LABEL = "green 🍃";

export function initialState(configuration: Configuration, scenario: Scenario): State {
  const { shelf, price, note, takings } = namesOf(scenario);
  const rows = Object.fromEntries(sidesOf(configuration).map((side) => [side, { [shelf]: "full" }]));
  // In a conflict the rival creates the note, so that the function deletes a key that its snapshot lacks.
  const keys = { [price]: PRICE, [takings]: 500, ...(scenario.ending !== "key conflict" && { [note]: "old 📝" }) };
  return { rows, keys, mails: [], prepared: [] };
}

/** The concurrent writer changes, creates or deletes every key that a function can use. Undefined stands for a deletion. */
export function rivalWrites(scenario: Scenario): Record<string, string | undefined> {
  const { price, label, note, takings } = namesOf(scenario);
  return { [price]: RIVAL_PRICE, [label]: "black 🖤", [note]: "new 📝", [takings]: undefined };
}

export function expectedOf(configuration: Configuration, scenario: Scenario): Expected {
  const { ending, caller } = scenario;
  const refusal = refusalOf(configuration, scenario);
  const commits = !refusal && COMMITTING.includes(ending);
  const state = initialState(configuration, scenario);
  // The rival commits while the function runs, so the only serial order has the rival first.
  applyRival(state, configuration, scenario);
  if (commits) applyFunction(state, configuration, scenario);
  if (caller === "job.transaction") state.job = commits ? "done" : "failed";
  const answers = answersOf(scenario);
  const runs = runsOf(configuration, scenario);
  if (!refusal) return { state, answers: [answers], runs };
  // A function can come to its own end before it comes to the step that Ayes refuses.
  const ownEnd = COMMITTING.includes(ending) ? [] : [answers];
  const most = ending === "repeated id" ? 2 * runs.most : runs.most;
  return { state, answers: [answers.map(() => refusal), ...ownEnd], runs: { least: answers.length, most } };
}

function applyRival(state: State, configuration: Configuration, scenario: Scenario): void {
  const side = contestedSide(configuration, scenario);
  if (scenario.ending === "row conflict" && side) setRow(state, side, namesOf(scenario).shelf, "rival");
  if (scenario.ending !== "key conflict") return;
  for (const [key, value] of Object.entries(rivalWrites(scenario))) {
    if (value === undefined) delete state.keys[key];
    else state.keys[key] = value;
  }
}

function applyFunction(state: State, configuration: Configuration, scenario: Scenario): void {
  const { order, shelf, label, note, takings } = namesOf(scenario);
  const { keys, sendsJob } = touchesOf(scenario);
  for (const side of joinedSides(configuration, scenario)) setRow(state, side, order, "tea");
  const contested = contestedSide(configuration, scenario);
  if (scenario.ending === "row conflict" && contested) setRow(state, contested, shelf, "empty");
  if (keys.includes("written")) state.keys[label] = LABEL;
  if (keys.includes("deleted")) delete state.keys[note];
  if (keys.includes("added to")) state.keys[takings] = Number(state.keys[takings] ?? 0) + 1;
  if (sendsJob) state.mails.push(MAIL);
}

function setRow({ rows }: State, side: Side, id: string, item: string): void {
  rows[side] = { ...rows[side], [id]: item };
}

function answersOf(scenario: Scenario): (string | RegExp)[] {
  const price = scenario.ending === "key conflict" ? RIVAL_PRICE : PRICE;
  const committed = `committed: sold for ${readsPrice(scenario) ? price : "nothing 🎁"}`;
  switch (scenario.ending) {
    case "t.abort":
      return [`aborted with declined: ${SOLD_OUT}`];
    case "throw":
    case "immediate violation":
      return ["threw the function's own error"];
    case "deferred violation":
      return [/^aborted with store-refused: .*foreign key/is];
    case "repeated id":
      return [
        committed,
        scenario.caller === "transaction" ? committed : /^aborted with declined: job .* is already completed by /,
      ];
    case "concurrent id":
      return [`committed: ${RIVAL_ANSWER}`];
    default:
      return [committed];
  }
}

function runsOf(configuration: Configuration, scenario: Scenario): Expected["runs"] {
  const { joinsDeciderLast } = touchesOf(scenario);
  const { ending } = scenario;
  const hasSnapshot = joinedSides(configuration, scenario).includes("first") && usesSnapshots(configuration);
  // MariaDB's setting protects the application's rows from the first read on, but never causes a retry for a key.
  const hasRead = configuration.keys === "first" && readsPrice(scenario);
  const protectsRows = hasSnapshot || (configuration.isolation === "innodb_snapshot_isolation" && hasRead);
  // A function that gets no second connection is retried, because the application may return one.
  if (lacksSecondConnection(configuration, scenario) && ending === "commit") return { least: 1, most: 2 };
  if (ending === "commit without a spare connection" && needsSecondConnection(configuration, scenario))
    return { least: 1, most: 4 };
  const isStale =
    (ending === "key conflict" && readsPrice(scenario)) ||
    (ending === "row conflict" && protectsRows && contestedSide(configuration, scenario) === "first");
  // A blind write over a snapshot may be applied to the latest value or be retried.
  const mayBeStale = ending === "key conflict" && hasSnapshot && configuration.keys === "first";
  const retries = [isStale || mayBeStale, joinsDeciderLast].filter(Boolean).length;
  return { least: isStale ? 2 : 1, most: 1 + retries };
}

/** Returns the error for a function that Ayes does not support. The error must give the reason. */
export function refusalOf(configuration: Configuration, scenario: Scenario): RegExp | undefined {
  const { keys, sendsJob, hasId } = touchesOf(scenario);
  const usesKeys = keys.length > 0 || sendsJob || hasId || scenario.caller === "job.transaction";
  const joined = joinedSides(configuration, scenario);
  const used = sidesOf(configuration).filter(
    (side) => joined.includes(side) || (usesKeys && configuration.keys === side),
  );
  const [decider, another] = used.filter((side) => roleAt(configuration, side) !== "prepares");
  if (another) return /^threw invalid: (?=.*"first")(?=.*"second").*(promise|prepare)/;
  if (decider && usesKeys && configuration.entry === "etcd") {
    return new RegExp(`^threw invalid: (?=.*"${decider}")(?=.*etcd).*(promise|prepare)`);
  }
  return lacksSecondConnection(configuration, scenario)
    ? /^aborted with overloaded: .*pool.*second connection/
    : undefined;
}

/** Whether the function, once it has joined its databases, holds a lock that a concurrent writer of keys has to wait for. */
export function locksKeys(configuration: Configuration, scenario: Scenario): boolean {
  const { keys } = configuration;
  if (keys === "outside" || !joinedSides(configuration, scenario).includes(keys)) return false;
  const database = databaseAt(configuration, keys);
  if (database === "SQLite" || database === "PGlite") return true;
  // In InnoDB every read of a serializable transaction takes a shared lock.
  const isSerializable = keys === "first" && configuration.isolation.startsWith("serializable");
  return database !== "PostgreSQL" && isSerializable && readsPrice(scenario);
}

/** What the manual says about queues where that depends on the configuration. It imports nothing from Ayes. */

import { type Configuration, databaseAt, type Side } from "../configurations.js";
import { refusalOf } from "../model.js";
import { joinedSides, type Scenario } from "../scenarios.js";

/** The transaction functions of these scenarios write a row to each database, and change jobs. */
const FUNCTION: Scenario = { number: 0, touches: "rows of both", ending: "commit", caller: "job.transaction" };

export function sidesOfFunction(configuration: Configuration): Side[] {
  return joinedSides(configuration, FUNCTION);
}

export function refusalOfFunction(configuration: Configuration): RegExp | undefined {
  return refusalOf(configuration, FUNCTION);
}

/** The error for the option `transaction` with a transaction on this database. It must say what to do instead. */
export function refusalOfTransaction({ keys }: Configuration, side: Side): RegExp | undefined {
  if (keys === "outside") return /^threw invalid: .*only with join\(\).*t\.send/s;
  return keys === side ? undefined : /^threw invalid: .*jobs are stored in/s;
}

/** Creating the job tables takes a connection. If the application's transaction has the only one, the very first send is refused. */
export function isRefusedOnce(
  { keys, pool, database, privileges }: Configuration,
  side: Side,
  answer: string,
): boolean {
  const mayLackTables = keys === "first" && side === "first" && privileges !== "documented";
  const hasNoSpare = pool === "one connection" && database !== "PGlite";
  return (
    mayLackTables && hasNoSpare && /^threw store-away: .*needs a connection.*written nothing\. Try again/s.test(answer)
  );
}

/** Whether a function that has joined its databases keeps all others from changing jobs. */
export function locksJobs(configuration: Configuration): boolean {
  const { keys } = configuration;
  return keys !== "outside" && ["SQLite", "PGlite"].includes(databaseAt(configuration, keys));
}

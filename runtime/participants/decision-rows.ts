/**
 * The decision log of a deciding database: a table of two columns, `txn` and `said`. A transaction writes its own commit, which names
 * the prepared participants. Recovery writes an abort for a transaction that has not committed.
 */

import { randomBytes } from "node:crypto";
import { AyesError } from "../api/errors.js";
import type { Decision, Ending } from "../api/participants.js";

export const DECISIONS_TABLE = "ayes_decisions";
/** The row that holds the scope of the group. All others have the id of a transaction. */
export const SCOPE_ROW = "scope";

const DAY_S = 24 * 60 * 60;
/** How long a row says that a transaction was ruled out, by the clock of the database. Commits never go by time. */
export const RULED_OUT_S = 2 * DAY_S;
/**
 * The greatest age at which a transaction is decided, by the same clock and from before any participant prepares: a process may
 * wake after the row that ruled it out has gone.
 */
export const OLDEST_S = DAY_S;

/** How long `verdict` waits for a commit that is in flight. */
export const VERDICT_MS = 5000;
const ID = /^[\w-]{1,64}$/;

/** A decision log. `table` is a qualified name, because a transaction function may switch to another schema. */
export type DecisionTable = { scope: string; table: string };

/** The role may not create the table of decisions. The advice ends with the SQL to run, so that more SQL can be appended. */
export class MissingTable extends AyesError {
  constructor(detail: string, next: string) {
    super("invalid", detail, { next });
  }
}

/** A new scope, for the names of branches. */
export function newScope(): string {
  return randomBytes(12).toString("base64url");
}

/** How a row names a cluster that is prepared, with the position there. No participant has such a name. */
export function clusterAt(position: string): string {
  return `@${position}`;
}

/** The position of a commit in this cluster, if the cluster has prepared it. */
export function positionIn(cluster: string, stores: readonly string[]): string | undefined {
  return stores.find((store) => store.startsWith(clusterAt(`${cluster}.`)))?.slice(1);
}

/** What the row of a commit says. */
export function committedText(stores: readonly string[]): string {
  return `committed ${stores.join(",")}`;
}

/** What the row of a transaction says that was ruled out, in milliseconds since 1970 by the clock of the database. */
export function abortedText(atMs: number): string {
  return `aborted ${atMs}`;
}

export function decisionIn(txn: string, said: string): Decision {
  const [outcome, stores = ""] = said.split(" ");
  if (outcome !== "committed" && outcome !== "aborted")
    throw new Error(`the row for transaction ${txn} in ${DECISIONS_TABLE} has an invalid value: ${said}`);
  const ending: Ending = outcome;
  return { txn, outcome: ending, stores: ending === "committed" && stores !== "" ? stores.split(",") : [] };
}

/** The outcome in a row that must exist, because `verdict` has inserted an abort if it was missing. */
export function outcomeIn(table: string, txn: string, said: string | undefined): Ending {
  if (said !== undefined) return decisionIn(txn, said).outcome;
  throw new AyesError("unavailable", `the outcome of transaction ${txn} could not be read from ${table}`);
}

/** Returns an id that is safe inside an SQL literal, and throws for any other. */
export function checkedId(id: string): string {
  if (!ID.test(id)) throw new AyesError("invalid", `${JSON.stringify(id)} is not a valid transaction id`);
  return id;
}

export function quotedId(id: string): string {
  return `'${checkedId(id)}'`;
}

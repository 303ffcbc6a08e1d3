/** Positions as texts that name their cluster, so that one of another cluster is refused. */

import { Hash } from "../../actors/data/hash.js";
import type { Change, Position } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import { describe } from "../support/json-shape.js";

/** The position before all changes that are kept. */
export const BEGIN = "begin";

/** Five letters. Small numbers become text much faster than large ones. */
const MARKS = 36 ** 5;
/** Takes the place of a mark in the position after all commits of a number. */
const ALL = "all";
const MARKED = /^([^.]+)\.(all|[0-9a-z]{5})(\.\d+)$/;

/** A short hash of a transaction id. */
export function markOf(txn: string): string {
  return txn === "" ? "" : ((new Hash().text(txn).digest() % MARKS) | 0).toString(36).padStart(5, "0");
}

/** The position after one commit of a cluster. Concurrent commits can share a number (POS3), so the text also marks the transaction. */
export function positionAfter(cluster: string, { position, txn }: Pick<Change, "position" | "txn">): string {
  return positionText(`${cluster}.${markOf(txn)}`, position);
}

/** The position after all commits of a cluster up to this number. */
export function positionAfterAll(cluster: string, position: Position): string {
  return positionText(placeAfterAll(cluster), position);
}

/** The part of such a position before its number. */
export function placeAfterAll(cluster: string): string {
  return `${cluster}.${ALL}`;
}

/** How a watch of a cluster resumes: it reads the changes above `since`, and `unseen` removes those that precede its position. */
export type Resumption = { since: Position; unseen(changes: readonly Change[]): readonly Change[] };

/** Throws `invalid` for a text that is not a position of this cluster. */
export function resumptionAt(cluster: string, text: string): Resumption {
  const [, name, mark, number] = MARKED.exec(text) ?? [];
  const last = positionIn(cluster, mark === undefined ? text : `${name}${number}`);
  if (mark === ALL || last === 0) return { since: last, unseen: (changes) => changes };
  // A position without a mark proves only that the first commit of its number was seen.
  const isLastSeen = ({ position, txn }: Change): boolean =>
    position === last && (mark === undefined || mark === markOf(txn));
  return { since: last - 1, unseen: (changes) => changes.slice(changes.findIndex(isLastSeen) + 1) };
}

export function positionText(cluster: string, position: Position): string {
  return `${cluster}.${position}`;
}

/** Throws `invalid` for what is no position of this cluster. */
export function positionIn(cluster: string, text: string): Position {
  const dot = text.lastIndexOf(".");
  const number = text.slice(dot + 1);
  if (dot < 1 || !/^(0|[1-9][0-9]{0,15})$/.test(number)) {
    throw new AyesError(
      "invalid",
      `${describe(text)} is not a valid position. Use the position of a watch event, a read or a commit result`,
    );
  }
  if (text.slice(0, dot) !== cluster) {
    throw new AyesError(
      "invalid",
      `the position belongs to cluster ${text.slice(0, dot)}, not to this cluster (${cluster})`,
    );
  }
  return Number(number);
}

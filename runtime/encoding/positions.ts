/** Positions as texts that name their cluster, so that one of another cluster is refused. */

import type { Position } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import { describe } from "../support/json-shape.js";

/** The position before all changes that are kept. */
export const BEGIN = "begin";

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

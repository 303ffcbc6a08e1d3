/** Finds the commands in the advice of a node's status, so that a headline can offer a button for each. */

import type { NodeStatus } from "../../../runtime/api/cluster/status.js";
import { needsRestart } from "../live/states.js";

export type Remedy = { action: "restart" | "resume" | "repair" | "remove"; node: string; force: boolean };

/** Advice names a command between backticks, or consists only of the command. */
const COMMAND = /(?:^|`ayes (?:node )?)(restart|resume|repair|remove) ([^\s`]+)( force)?(?:`|$)/g;

/** A node that is down and has no advice only needs a restart. */
export function remediesFor(node: NodeStatus): Remedy[] {
  const { id, next } = node;
  if (next === undefined) return needsRestart(id, [node]) ? [{ action: "restart", node: id, force: false }] : [];
  return [...next.matchAll(COMMAND)].map(([, action, named = id, force]) => {
    return { action: action as Remedy["action"], node: named, force: force !== undefined };
  });
}

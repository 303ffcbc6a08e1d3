/** Finds the process of a node, and sends it signals. */

import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";

export function nodeOf({ nodes }: Status, id: string): NodeStatus {
  const node = nodes.find((candidate) => candidate.id === id);
  if (!node) throw new Error(`there is no node ${id}`);
  return node;
}

/** Sends a signal. False when the process is gone already. */
export function signal(pid: number, name: NodeJS.Signals): boolean {
  return tryOr(false, () => process.kill(pid, name));
}

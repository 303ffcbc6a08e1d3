/** Says which writes a faulty node stops. `status` and the dashboard's banner both follow this rule. */

import type { NodeStatus, Status } from "../../runtime/api/cluster/status.js";
import { listed } from "../../runtime/support/text.js";

/** `some` depends on the path of a write. `keyed` means the two-phase writes whose own id selects this coordinator. */
export type StoppedWrites = "all" | "two-phase" | "some" | "keyed" | "none";

export function writesStoppedBy({ role, state, reason }: NodeStatus, status: Status): StoppedWrites {
  if (state === "up" && reason !== "its disk is full") return "none";
  const { nodes, membership, protocol, register } = status;
  const serving = nodes.filter((other) => other.state === "up");
  // Other nodes can replace a node that has crashed, but not a node that hangs or has a full disk.
  const isRunning = state === "up" || state === "silent";
  if (role !== "coordinator")
    return membership === "all" || isRunning || serving.every((other) => other.role === "coordinator") ? "all" : "none";
  const replicas = nodes.filter((other) => other.role !== "coordinator").length;
  // VOTE1. A client that counts the votes of a two-phase commit sends nothing to a running coordinator.
  if (isRunning) return protocol === "3pc" && nodes.length - replicas === 1 ? "all" : "some";
  if (serving.some((other) => other.role !== "replica")) return "keyed";
  // ONE5. The only replica coordinates a write with a new id. In three-phase commit, any replica can coordinate.
  return replicas === 1 && protocol === "2pc" && !register ? "some" : "two-phase";
}

export function nodesStopping(writes: StoppedWrites, status: Status): NodeStatus[] {
  return status.nodes.filter((node) => writesStoppedBy(node, status) === writes);
}

export function keyedText(nodes: readonly NodeStatus[]): string {
  return `Writes work, but a two-phase write with an idempotency key may need ${listed(nodes.map(({ id }) => id))}.`;
}

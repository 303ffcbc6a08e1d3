/** Kills the process of a node as `kill -9` does, and waits until it is gone. */

import { nodeOf } from "../../cli/prove/torture/nodes.js";
import type { Status } from "../../runtime/api/cluster/status.js";
import { killProcesses } from "../servers/kill-processes.js";

export function killHard(status: Status, node: string): Promise<void> {
  const { pid } = nodeOf(status, node);
  if (pid === undefined || pid === process.pid) throw new Error(`${node} has no process of its own`);
  return killProcesses([pid]);
}

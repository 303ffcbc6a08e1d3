/** Kills the process of a node, as `kill -9` does. */

import { nodeOf } from "../../cli/prove/torture/nodes.js";
import type { Status } from "../../runtime/api/cluster/status.js";

export function killHard(status: Status, node: string): void {
  const { pid } = nodeOf(status, node);
  if (pid === undefined || pid === process.pid) throw new Error(`${node} has no process of its own`);
  process.kill(pid, "SIGKILL");
}

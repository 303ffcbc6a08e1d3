/** Kills processes as `kill -9` does, and waits until they are gone. */

import { readFileSync } from "node:fs";
import { nodeOf } from "../../cli/prove/torture/nodes.js";
import { until } from "../../cli/terminal/polling.js";
import type { Status } from "../../runtime/api/cluster/status.js";
import { tryOr } from "../../runtime/support/thrown-values.js";

export function killHard(status: Status, node: string): Promise<void> {
  const { pid } = nodeOf(status, node);
  if (pid === undefined || pid === process.pid) throw new Error(`${node} has no process of its own`);
  return killProcesses([pid]);
}

/** Signals all of them in the same turn of the event loop. */
export function killProcesses(pids: readonly number[]): Promise<void> {
  for (const pid of pids) process.kill(pid, "SIGKILL");
  return until(`the killed processes ${pids.join(", ")} are gone`, () => pids.every(isGone));
}

/** Nobody may reap a zombie, but it has released its files and ports once its other threads have ended. */
function isGone(pid: number): boolean {
  const status = tryOr("", () => readFileSync(`/proc/${pid}/status`, "utf8"));
  return /^State:\s+Z.*^Threads:\s+1$/ms.test(status) || !tryOr(false, () => process.kill(pid, 0));
}

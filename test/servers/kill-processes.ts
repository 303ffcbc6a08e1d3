/** Kills processes, and waits until they are gone. The example projects compile this file, so it cannot import the product. */

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const LIMIT_MS = 60_000;

/** Signals all of them in the same turn of the event loop. */
export async function killProcesses(pids: readonly number[]): Promise<void> {
  for (const pid of pids) process.kill(pid, "SIGKILL");
  for (const endAt = performance.now() + LIMIT_MS; !pids.every(isGone); await sleep(5))
    if (performance.now() > endAt) throw new Error(`the killed processes ${pids.join(", ")} have not all ended`);
}

/** A zombie may never be reaped, but it has released its files and ports once its other threads have ended. */
function isGone(pid: number): boolean {
  try {
    process.kill(pid, 0);
    const status = process.platform === "linux" ? readFileSync(`/proc/${pid}/status`, "utf8") : "";
    return /^State:\s+Z.*^Threads:\s+1$/ms.test(status);
  } catch {
    return true;
  }
}

/**
 * A database ends a transaction that is idle for longer than its deadline, so that a frozen process loses its locks. The deadline does not
 * count the transfer of a file, so the branches send heartbeats for as long as its clock stands still.
 */

import { AdapterBranch } from "./sql-branch/branch.js";

/** The shortest timeout of MySQL and MariaDB is a second. */
const HEARTBEAT_MS = 250;
/** The time left is rounded, so its end moves by a millisecond while the clock runs. */
const TOLERANCE_MS = 20;

/** Returns the function that stops the heartbeats. */
export function keepAliveWhileStopped(branches: ReadonlyMap<string, object>, leftMs: () => number): () => void {
  let endsAt = performance.now() + leftMs();
  const timer = setInterval(() => {
    const left = leftMs();
    // The time left never falls below 1, so the end of a deadline that has passed moves too.
    if (left <= 1 || performance.now() + left - endsAt < TOLERANCE_MS) return;
    endsAt = performance.now() + left;
    for (const branch of branches.values()) if (branch instanceof AdapterBranch) branch.keepAlive();
  }, HEARTBEAT_MS).unref();
  return () => clearInterval(timer);
}

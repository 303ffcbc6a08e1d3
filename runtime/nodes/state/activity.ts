/** Asks the operating system what a node is doing while it does not respond. */

import { execFileSync } from "node:child_process";
import { readFileSync, readlinkSync } from "node:fs";
import { basename } from "node:path";
import type { Millis } from "../../../actors/transaction.js";
import { tryOr } from "../../support/thrown-values.js";

export type Activity = {
  /** A `running` node may also be waiting for a processor. */
  state: "running" | "disk" | "stopped" | "asleep";
  /** The processor time since its start. Only Linux shows this. */
  processorMs?: Millis;
  /** The pages that it has read from disk since its start. */
  pageReads?: number;
};

/** The letters of proc(5) and ps(1). macOS has U in place of D. */
const STATES: Readonly<Record<string, Activity["state"]>> = {
  R: "running",
  D: "disk",
  U: "disk",
  T: "stopped",
  t: "stopped",
};
/** The unit of the times in /proc. */
const TICK_MS = 10;
const PS_TIMEOUT_MS = 1000;

/** The number that Linux has for the calling thread, and 0 on other systems. */
export function ownTask(): number {
  return tryOr(0, () => Number(basename(readlinkSync("/proc/thread-self"))));
}

/** `task` is the node's `ownTask`. `pid` is set if the node has its own process. A node that the system does not show counts as running. */
export function activityOf(task: number, pid: number | undefined): Activity {
  return tryOr<Activity, Activity>({ state: "running" }, () => {
    if (task === 0) return { state: pid === undefined || process.platform === "win32" ? "running" : stateByPs(pid) };
    const stat = readFileSync(`/proc/${task}/task/${task}/stat`, "utf8");
    // The fields follow the thread's name, which can contain any character.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const processorMs = (Number(fields[11]) + Number(fields[12])) * TICK_MS;
    return { state: STATES[fields[0] ?? ""] ?? "asleep", processorMs, pageReads: Number(fields[9]) };
  });
}

function stateByPs(pid: number): Activity["state"] {
  const state = execFileSync("ps", ["-o", "state=", "-p", String(pid)], { encoding: "utf8", timeout: PS_TIMEOUT_MS });
  return STATES[state.trim().charAt(0)] ?? "asleep";
}

/** Words that run a program as on another system, in a mount namespace of its own. */

import { spawnSync } from "node:child_process";
import type { Within } from "../../../cli/ayes.js";

const mounting = (what: string): Within => ["unshare", "--mount", "sh", "-c", `mount ${what} /proc && exec "$@"`, "sh"];

/** As on macOS and Windows. */
export const WITHOUT_PROC = mounting("-t tmpfs none");
/** As under systemd's `ProcSubset=pid`. */
export const ONLY_PROCESSES = mounting("-t proc -o subset=pid proc");

export const NO_MOUNTS =
  spawnSync("unshare", [...ONLY_PROCESSES.slice(1), "true"]).status !== 0 &&
  "only root on Linux can mount another /proc";

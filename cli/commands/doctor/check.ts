/** The form of every check of `ayes doctor`: what it gets, and what it says. */

import type { Holder } from "../../../runtime/cluster/data-folder/lock-file.js";
import type { UpFlags } from "../server/up.js";

/** The planned deployment of a cluster: its folder, its shape and its address. */
export type Deployment = {
  /** The data folder, absolute. It need not exist. */
  folder: string;
  /** The folder itself, or the nearest one above it that exists: the same disk, and the rights that count. */
  ground: string;
  /** The process that has the folder open. */
  owner: Holder | undefined;
  /** Why the folder cannot be opened, though no process has it open. */
  refused?: unknown;
  /** The options of `ayes up`. */
  flags: UpFlags;
  host: string;
  port: number;
};

/** One sentence about the deployment. With a `fix` it is a finding, and that is what to do. A warning does not change the exit code. */
export type CheckResult = { says: string; fix?: string; isWarning?: true };

export type Check = { name: string; look(deployment: Deployment): CheckResult[] | Promise<CheckResult[]> };

/** Warns of a data folder that others may read, and refuses a new one on a network. */

import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileSystemOf } from "../../../storage/file-system.js";
import { AyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";

const OTHERS = 0o077;

/** Sandboxes and virtual machines also show a local disk as one of these. */
const MAY_BE_LOCAL = /^(9p|FUSE)$|shared folder/;

/** Data that is stored already must stay within reach, so only a folder without nodes is refused. */
export function requireLocalDisk(folder: string): void {
  const flaw = networkFlaw(folder);
  if (!flaw || MAY_BE_LOCAL.test(flaw.name) || existsSync(join(folder, "nodes"))) return;
  throw new AyesError("invalid", `${flaw.says}. No data was created`, {
    next: `${flaw.next}, with --data or the option data`,
  });
}

/** Writes warnings to the log. The cluster opens all the same. */
export function warnOf(folder: string, log: Log | undefined): void {
  warnOfRights(folder, log);
  const flaw = networkFlaw(folder);
  if (flaw)
    log?.({ level: "warn", event: "folder-on-network", says: `${flaw.says}. Keep the data on a local disk`, folder });
}

/** Folders that Ayes makes are for their owner alone. One made by hand may be open to others. */
function warnOfRights(folder: string, log: Log | undefined): void {
  if (process.platform === "win32") return;
  const mode = statSync(folder).mode & 0o777;
  if ((mode & OTHERS) === 0) return;
  const says = `other users can access the data folder ${folder} (mode ${mode.toString(8)}). Restrict it with \`chmod 700\``;
  log?.({ level: "warn", event: "folder-open-to-others", says, folder, mode: mode.toString(8) });
}

/** Explains why a folder on a network is unsafe, and what to do; undefined for one on this computer. */
export function networkFlaw(folder: string): { name: string; says: string; next: string } | undefined {
  const found = fileSystemOf(folder);
  if (found?.kind !== "network") return undefined;
  const says = `${folder} is on a network file system (${found.name}). Ayes uses memory-mapped files, which can be corrupted there`;
  return { name: found.name, says, next: "keep the data on a local disk" };
}

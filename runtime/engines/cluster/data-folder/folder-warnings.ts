/** Warns of a data folder that others may read, or that lies on a network. */

import { statSync } from "node:fs";
import { fileSystemOf } from "../../../../storage/file-system.js";
import type { Log } from "../../../api/log.js";

const OTHERS = 0o077;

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
export function networkFlaw(folder: string): { says: string; next: string } | undefined {
  const found = fileSystemOf(folder);
  if (found?.kind !== "network") return undefined;
  const says = `${folder} is on a network file system (${found.name}). Ayes uses memory-mapped files, which can be corrupted there`;
  return { says, next: "keep the data on a local disk" };
}

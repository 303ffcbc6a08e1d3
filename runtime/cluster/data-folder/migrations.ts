/** Brings the files of a data folder, other than those of its nodes, to their current form. Every step can be repeated after a crash. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { flushFolder, replaceFile } from "../../../storage/system.js";
import { writable } from "./cluster-file.js";

/**
 * Up to 0.6.0, these files had the extension `.json`, and nodemon restarts an application whenever such a file changes. If a folder has
 * both names, the file with the extension is the later one: 0.6.0 has written it, or it comes from an archive.
 */
const RENAMED = ["epochs", "in-sync", "failures"];

/** The caller must hold the folder's lock. */
export function migrateFolder(folder: string): void {
  for (const path of RENAMED.map((name) => join(folder, name))) {
    if (!existsSync(`${path}.json`)) continue;
    writable(folder, () => {
      replaceFile(`${path}.json`, path);
      flushFolder(folder);
    });
  }
}

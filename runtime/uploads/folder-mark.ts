/**
 * The hidden file that identifies the folder of `disk`. A path cannot do that: it differs between containers, and an empty mount point has
 * it too. The first line is the folder's id. An operator can add the ids of other storages, whose files have moved into the folder.
 */

import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { flushFile, flushFolder, linkOrCopy } from "../../storage/system.js";

export const MARK = ".ayes-uploads";

export function idsOf(folder: string): string[] {
  const lines = readFileSync(join(folder, MARK), "utf8").split("\n");
  return lines.map((line) => line.trim()).filter(Boolean);
}

/** Returns the id of the folder. Processes can race to mark a folder, and the first link wins. */
export function markFolder(folder: string): string | undefined {
  const [mark, id] = [join(folder, MARK), `disk-${randomBytes(12).toString("hex")}`];
  if (existsSync(mark)) return idsOf(folder)[0];
  const draft = `${mark}.${id}`;
  try {
    writeFileSync(draft, `${id}\n`);
    flushFile(draft);
    linkOrCopy(draft, mark);
  } catch (error) {
    if (!existsSync(mark)) throw error;
  } finally {
    rmSync(draft, { force: true });
  }
  flushFolder(folder);
  return idsOf(folder)[0];
}

/** Damages a store as a stray write would. */

import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { fileOf } from "../../storage/lmdb/environment.js";

/** Damages the key `key-77` in its place among the data, so that what it names would not be found. */
export function harm(folder: string): void {
  const bytes = readFileSync(fileOf(folder));
  const file = openSync(fileOf(folder), "r+");
  for (let at = bytes.indexOf("key-77"); at >= 0; at = bytes.indexOf("key-77", at + 1)) {
    // In rows of changes its length stands before it.
    if (bytes[at - 1] === 0) writeSync(file, "k", at + 4);
  }
  closeSync(file);
}

/** Damages a store as a stray write would. */

import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { fileOf } from "../../storage/lmdb/environment.js";
import { stamped, vouchFor } from "../../storage/lmdb/untouched.js";

/**
 * Damages the key `key-77` in its place among the data, so that what it names would not be found. An `offset` behind the key
 * damages its value instead.
 */
export function harm(folder: string, offset = 4): void {
  const bytes = readFileSync(fileOf(folder));
  const file = openSync(fileOf(folder), "r+");
  for (let at = bytes.indexOf("key-77"); at >= 0; at = bytes.indexOf("key-77", at + 1)) {
    // In rows of changes its length stands before it.
    if (bytes[at - 1] === 0) writeSync(file, Buffer.of(bytes.readUInt8(at + offset) ^ 0x5c), 0, 1, at + offset);
  }
  closeSync(file);
}

/** The same as a disk does it, which changes no times. The next start then checks no rows. */
export function harmSilently(folder: string, offset?: number): void {
  harm(folder, offset);
  vouchFor(folder, stamped(folder));
}

/** Symbolic links in a data folder. The service that owns the folder can put one in place of any file, and root runs commands there. */

import { constants, lstatSync, openSync, type Stats, statSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { Broken } from "../actors/protocol.js";

/** Windows lacks this flag. */
export const NO_LINK: number = constants.O_NOFOLLOW ?? 0;

export function isLink(path: string): boolean {
  return statOf(lstatSync, path)?.isSymbolicLink() ?? false;
}

/** Creates or empties a file. A link in its place is removed, and its target stays as it is. */
export function createFile(path: string): number {
  if (isLink(path)) unlinkSync(path);
  return openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC | NO_LINK, 0o600);
}

/**
 * For what an operator may have moved to another disk. Root follows another user's link only to a target of that same user, so the
 * link gives its owner no further rights. Throws `Broken`.
 */
export function requireHarmless(path: string): void {
  if (process.geteuid?.() !== 0) return;
  const link = statOf(lstatSync, path);
  if (!link?.isSymbolicLink() || link.uid === 0 || statOf(statSync, path)?.uid === link.uid) return;
  const finding = `${path} is a symbolic link of user ${link.uid}, who does not own its target, so root has not followed it`;
  throw new Broken("not-writable", `${finding}. Run the command as that user, or remove the link if it is unwanted`);
}

/** The same for all in a node's folder that LMDB opens, or that holds further files. The folder itself may be any link. */
export function requireHarmlessIn(folder: string): void {
  for (const name of ["lmdb", "lmdb/data.mdb", "lmdb/lock.mdb", "contents", "staged"])
    requireHarmless(join(folder, name));
}

/** The caller's own use of the path reports any error. */
function statOf(stat: typeof statSync, path: string): Stats | undefined {
  try {
    return stat(path, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

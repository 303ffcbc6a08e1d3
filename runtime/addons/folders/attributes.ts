/**
 * Keeps owner, group and permissions of a file when another one takes its place.
 * Node can neither read nor write access lists, extended attributes and flags, so these are lost, as are further hard links.
 */

import type { Stats } from "node:fs";
import { chmod, chown, copyFile, link, lstat, utimes } from "node:fs/promises";
import { fileFlushed } from "../../../storage/system.js";

const MODE = 0o7777;
const GROUP = 0o070;

/**
 * Gives a file the owner, group and permissions of the one that it will replace. Until then it must stand where only its owner
 * can read it.
 */
export async function takeOver(file: string, old: Stats): Promise<void> {
  const fresh = await lstat(file);
  const { uid, gid } = fresh;
  const isOwned = (uid === old.uid && gid === old.gid) || (await chowned(file, old.uid, old.gid));
  // Only root can give a file away, but the group can be any that one belongs to.
  const hasGroup = isOwned || gid === old.gid || (await chowned(file, uid, old.gid));
  const mode = isOwned ? old.mode & MODE : ownMode(old.mode, hasGroup);
  // Disks with one mode for all files refuse `chmod`, so it is called only for a difference.
  if ((fresh.mode & MODE) !== mode) await chmod(file, mode);
}

/** Gives a file a second name, or, on a disk without hard links, makes a durable copy with its attributes. */
export async function giveSecondName(file: string, name: string): Promise<void> {
  const isLinked = await link(file, name).then(
    () => true,
    () => false,
  );
  if (isLinked) return;
  const old = await lstat(file);
  await copyFile(file, name);
  await chmod(name, 0o600);
  await fileFlushed(name);
  await takeOver(name, old);
  await utimes(name, old.atime, old.mtime);
}

function chowned(file: string, uid: number, gid: number): Promise<boolean> {
  return chown(file, uid, gid).then(
    () => true,
    () => false,
  );
}

/** Drops set-user-id for another owner, and gives another group no more rights than all users. */
function ownMode(old: number, hasGroup: boolean): number {
  const mode = old & 0o777;
  return hasGroup ? mode : mode & (~GROUP | (mode << 3));
}

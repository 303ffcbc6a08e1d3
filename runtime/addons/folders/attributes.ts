/**
 * Keeps the owner, the group, the permissions and, on Linux, the ACL of a file when another one takes its place. Other extended attributes,
 * flags and further hard links are lost.
 */

import type { Stats } from "node:fs";
import { chmod, chown, copyFile, link, lstat, utimes } from "node:fs/promises";
import { createRequire } from "node:module";
import type * as Xattr from "@napi-rs/xattr";
import { fileFlushed } from "../../../storage/system.js";
import { tryOr } from "../../support/thrown-values.js";

const MODE = 0o7777;
const ACL = "system.posix_acl_access";
let xattr: typeof Xattr | undefined;

/**
 * Gives a file the owner, group and permissions of the one that it will replace. Until then it must stand where only its owner
 * can read it.
 */
export async function takeOver(file: string, oldFile: string, old: Stats): Promise<void> {
  const { uid, gid } = await lstat(file);
  const isOwned = (uid === old.uid && gid === old.gid) || (await chowned(file, old.uid, old.gid));
  // Only root can give a file away, but the group can be any that one belongs to.
  const hasGroup = isOwned || gid === old.gid || (await chowned(file, uid, old.gid));
  const hasAcl = process.platform !== "linux" || tryOr(false, () => copyAcl(oldFile, file));
  // Set-user-id is dropped for another owner.
  const mode = old.mode & (isOwned ? MODE : 0o777) & (hasGroup && hasAcl ? MODE : commonRights(old.mode));
  // Disks with one mode for all files refuse `chmod`, so it is called only for a difference.
  if (((await lstat(file)).mode & MODE) !== mode) await chmod(file, mode);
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
  await takeOver(name, file, old);
  await utimes(name, old.atime, old.mtime);
}

function chowned(file: string, uid: number, gid: number): Promise<boolean> {
  return chown(file, uid, gid).then(
    () => true,
    () => false,
  );
}

/** Also removes an ACL that the new file has inherited from its folder. The package is native, so bundlers must not see it. */
function copyAcl(from: string, to: string): true {
  xattr ??= createRequire(import.meta.url)("@napi-rs/xattr") as typeof Xattr;
  const acl = xattr.getAttributeSync(from, ACL);
  if (acl) xattr.setAttributeSync(to, ACL, acl);
  else if (xattr.getAttributeSync(to, ACL)) xattr.removeAttributeSync(to, ACL);
  return true;
}

/** A mask that leaves the group and the other users only the rights that both have. With an ACL, the group's bits are not the group's rights. */
function commonRights(mode: number): number {
  return 0o7700 | ((mode & (mode >> 3) & 0o7) * 0o11);
}

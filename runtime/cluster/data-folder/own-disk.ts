/** Recognizes a node that has a disk of its own, and one whose disk is missing. */

import { existsSync, lstatSync, readFileSync, readlinkSync, realpathSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { AyesError } from "../../api/errors.js";
import { tryOr } from "../../support/thrown-values.js";

/** Whether the folder of a node is a symbolic link or a mount point. */
export function hasOwnDisk(folder: string): boolean {
  const entry = lstatSync(folder, { throwIfNoEntry: false });
  return (
    entry !== undefined && (entry.isSymbolicLink() || entry.dev !== statSync(dirname(folder)).dev || isMounted(folder))
  );
}

/** A bind mount from the same file system has the device number of its parent. Only Linux has such mounts, and lists them. */
function isMounted(folder: string): boolean {
  const mounts = tryOr("", () => readFileSync("/proc/self/mountinfo", "utf8"));
  const escaped = realpathSync(folder).replaceAll(
    /[ \t\n\\]/g,
    (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, "0")}`,
  );
  return mounts.split("\n").some((mount) => mount.split(" ")[4] === escaped);
}

/** Describes a link whose target cannot be reached. Returns undefined for every other folder. */
export function brokenLinkOf(folder: string): string | undefined {
  const target = existsSync(folder) ? undefined : tryOr(undefined, () => readlinkSync(folder));
  return target && `${folder} is a link to ${target}, which is missing or cannot be read`;
}

/** Refuses a broken link. If Ayes created its target, the node could land below the mount point of an absent disk. */
export function requireDisk(folder: string): void {
  const broken = brokenLinkOf(folder);
  if (broken === undefined) return;
  throw new AyesError("not-writable", `${broken}. Nothing was changed`, {
    next: "mount the disk and create that folder on it, or delete the link to use the disk of the data folder",
  });
}

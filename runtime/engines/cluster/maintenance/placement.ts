/**
 * Replaces the folder of a node by a new store, in several steps. After a crash the next opening finishes them or takes them
 * back.
 *
 * A draft that is complete gets the name `ID.new` first. From then on it takes the place if nothing stands there, and is
 * thrown away if the old folder still does.
 */

import { existsSync, lstatSync, readdirSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { NodeId } from "../../../../actors/transaction.js";
import { flushFolder } from "../../../../storage/system.js";
import { AyesError } from "../../../api/errors.js";
import { messageOf } from "../../../support/thrown-values.js";

/** Refuses a mounted folder, which cannot be moved, before a store is copied. */
export function requireMovable(folder: string): void {
  const here = lstatSync(folder, { throwIfNoEntry: false });
  if (!here?.isDirectory() || here.dev === statSync(join(folder, "..")).dev) return;
  throw new AyesError("not-writable", `${folder} is a mount point, so it cannot be moved aside. Unmount it first`);
}

export function draftOf(folder: string): string {
  return `${folder}.draft`;
}

/** Puts the draft in its place. The old folder is kept; its new name says what became of it. */
export function place(folder: string, became: "damaged" | "replaced" | "removed"): string | undefined {
  const parent = join(folder, "..");
  const complete = `${folder}.new`;
  const kept = existsSync(folder) ? asideOf(folder, became) : undefined;
  try {
    renameSync(draftOf(folder), complete);
    flushFolder(parent);
    if (kept !== undefined) renameSync(folder, kept);
    renameSync(complete, folder);
    flushFolder(parent);
  } catch (error) {
    throw new AyesError("not-writable", `cannot move the new storage into ${folder}: ${messageOf(error)}`);
  }
  return kept;
}

/** Finishes or takes back what a crash has left half done. Call it before any node starts. */
export function finishPlacements(folder: string, members: readonly NodeId[]): void {
  const parent = join(folder, "nodes");
  if (!existsSync(parent)) return;
  for (const name of readdirSync(parent)) {
    const [node = "", rest] = name.split(".");
    if (rest === "new" && members.includes(node) && !existsSync(join(parent, node))) {
      renameSync(join(parent, name), join(parent, node));
      flushFolder(parent);
    } else if (rest === "new" || rest === "draft") rmSync(join(parent, name), { recursive: true, force: true });
  }
}

function asideOf(folder: string, became: string): string {
  return `${folder}.${became}-${new Date().toISOString().replaceAll(/[-:.]/g, "")}`;
}

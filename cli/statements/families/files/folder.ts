/** Lists a folder of this computer with all its subfolders. */

import { readdir } from "node:fs/promises";
import { join, posix } from "node:path";
import { isOwnName } from "../../../../runtime/addons/folders/layout.js";
import { onDisk } from "../../../terminal/local-problem.js";
import { Problem } from "../../../terminal/problem.js";
import { type LocalEntry, lookAt, requireForeign } from "./ordinary.js";

/** A file: its path within the folder, and its place on this computer. */
export type LocalFile = { path: string; place: string } & Omit<LocalEntry, "kind">;
/** A path that no copy touches, and the reason. */
export type Skipped = { path: string; why: string };

export type FolderContent = {
  /** In the order of their paths. */
  files: LocalFile[];
  skipped: Skipped[];
  /** Names that are not UTF-8, as nearly as they can be shown. */
  unreadable: string[];
  /** Ayes's own folders, which a copy omits without a report. */
  internal: string[];
};

/** Folders of copies that are not complete yet. */
export const PARTIAL = /^\.ayes-copy-/;

/** Lists all ordinary files. Does not follow links, and leaves out the own files of attached folders. */
export async function walk(root: string): Promise<FolderContent> {
  await requireForeign(root);
  await requireFolder(root);
  const found: FolderContent = { files: [], skipped: [], unreadable: [], internal: [] };
  const folders = [""];
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    for (const { name, isFolder, isInternal } of await entriesOf(join(root, folder))) {
      const path = posix.join(folder, name.text);
      if (!name.isText) found.unreadable.push(path);
      else if (isInternal) found.internal.push(path);
      else if (isFolder) folders.push(path);
      else await take(found, root, path);
    }
  }
  found.files.sort((left, right) => (left.path < right.path ? -1 : 1));
  return found;
}

async function take(found: FolderContent, root: string, path: string): Promise<void> {
  const place = join(root, path);
  const seen = await lookAt(place);
  if (!seen) return;
  const { kind, ...about } = seen;
  if (kind === "file") found.files.push({ path, place, ...about });
  else found.skipped.push({ path, why: kind });
}

type DirectoryEntry = { name: { text: string; isText: boolean }; isFolder: boolean; isInternal: boolean };

/** Reads names as bytes: they need not be UTF-8. */
async function entriesOf(place: string): Promise<DirectoryEntry[]> {
  const entries = await onDisk(place, readdir(place, { withFileTypes: true, encoding: "buffer" }));
  return entries.map((entry) => {
    const text = entry.name.toString();
    const isInternal = isOwnName(text) || (entry.isDirectory() && PARTIAL.test(text));
    return { name: { text, isText: Buffer.from(text).equals(entry.name) }, isFolder: entry.isDirectory(), isInternal };
  });
}

/** Takes a link to a folder only with a slash behind it, as other programs do. */
async function requireFolder(root: string): Promise<void> {
  const found = await lookAt(root);
  if (!found) throw new Problem(`there is no local folder ${JSON.stringify(root)}`);
  if (found.kind === "folder") return;
  const hint = found.kind === "symbolic link" ? `. To follow the link, write ${JSON.stringify(`${root}/`)}` : "";
  throw new Problem(`${JSON.stringify(root)} is a ${found.kind}, not a folder${hint}`);
}

/** Finds the part of a path that is a folder of Ayes's own. */
export function ownFolderIn(path: string): string | undefined {
  const parts = path.split("/");
  const index = parts.findIndex(isOwnName);
  return index < 0 ? undefined : parts.slice(0, index + 1).join("/");
}

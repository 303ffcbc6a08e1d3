/** Checks before an attached folder votes yes: all files are as they were read, and the new ones can be written. */

import { join } from "node:path";
import { isHeld, requireMovable } from "../../../storage/system.js";
import { AyesError } from "../../api/errors.js";
import { heldError } from "../../validation/held-files.js";
import { aliasesIn, uncreatable } from "./disk-names.js";
import type { FolderDraft } from "./draft.js";
import type { Intent, Step } from "./intent.js";
import { onDisk } from "./layout.js";
import { entriesIn, listFiles } from "./listing.js";
import { isFolder, look, parentsOf, requireWay } from "./plain-file.js";
import { Spellings } from "./spellings.js";

/** Throws the reason to say no. */
export async function examine(draft: FolderDraft, version: string | null): Promise<void> {
  const { name, layout } = draft.folder;
  if (draft.version !== version) throw changedBy(name, version);
  await locate(draft).catch(onDisk);
  for (const [path, before] of draft.seen) {
    const now = await digestAt(layout.dir, draft.placeOf(path)).catch(onDisk);
    if (now !== before) {
      const detail = `a file in folder ${JSON.stringify(name)} has changed since the transaction read it`;
      throw new AyesError("check-failed", detail, { file: path });
    }
  }
  for (const [prefix, before] of draft.listed) {
    const now = await listFiles(layout.dir, prefix).catch(onDisk);
    if (JSON.stringify(now) === JSON.stringify(before)) continue;
    throw new AyesError(
      "check-failed",
      `files were added to or removed from folder ${JSON.stringify(name)} since the transaction listed it`,
    );
  }
  await requireDistinctNames(draft).catch(onDisk);
  const emptied = emptiedBy(draft);
  for (const [path, after] of draft.writes) {
    await requireWay(layout.dir, draft.placeOf(path), emptied).catch(onDisk);
    if (after) requireNoFileAbove(draft, path);
    if (!draft.seen.get(path)) continue;
    await requireMovable(join(layout.dir, draft.placeOf(path))).catch((error: NodeJS.ErrnoException) => {
      const what = `the file ${JSON.stringify(path)} in folder ${JSON.stringify(name)}`;
      throw isHeld(error) ? heldError(what, error, "Nothing was written", { file: path }) : onDisk(error);
    });
  }
  await requireEmptied(draft);
}

/**
 * A file may take the place of a folder whose files all go in the same transaction. Rejects with `path-taken` when something
 * else is in that folder.
 */
export async function requireEmptied(draft: FolderDraft): Promise<void> {
  const { dir } = draft.folder.layout;
  const emptied = emptiedBy(draft);
  for (const [path, after] of draft.writes) {
    const folder = draft.placeOf(path);
    if (!after || !(await isFolder(dir, folder).catch(onDisk))) continue;
    for await (const { place } of entriesIn(dir, folder)) {
      if (emptied.has(place)) continue;
      const detail = `the path is a folder that contains ${JSON.stringify(place)}, which this transaction does not delete`;
      throw new AyesError("path-taken", detail, { file: path });
    }
  }
}

/** A commit cannot fail after the vote, so the disk must be able to create each name, and must not take it for another one. */
async function requireDistinctNames(draft: FolderDraft): Promise<void> {
  const { dir, own } = draft.folder.layout;
  const placesOf = (paths: readonly string[]): string[] => paths.map((path) => draft.placeOf(path));
  const changed = [...draft.writes.keys()];
  const written = changed.filter((path) => draft.writes.get(path));
  const [problem] = [...(await aliasesIn(dir, placesOf(changed))), ...(await uncreatable(own, placesOf(written)))];
  if (!problem) return;
  const file = changed.find((path) => `${draft.placeOf(path)}/`.startsWith(`${problem.place}/`)) ?? problem.place;
  throw new AyesError("path-taken", problem.why, {
    file,
    next: "use another name, or the exact name of the existing file",
  });
}

/** The paths of files that are deleted. */
function emptiedBy(draft: FolderDraft): ReadonlySet<string> {
  const deleted = [...draft.writes].filter(([, after]) => after === null);
  return new Set(deleted.map(([path]) => draft.placeOf(path)));
}

/** Finds out anew how paths are spelled on the disk, once for all. */
async function locate({ folder, seen, places }: FolderDraft): Promise<void> {
  const spellings = new Spellings(folder.layout.dir);
  for (const path of seen.keys()) places.set(path, await spellings.placeOf(path, places.get(path)));
}

/** `null` when there is no file. */
async function digestAt(dir: string, place: string): Promise<string | null> {
  if (await isFolder(dir, place)) return null;
  return (await look(dir, place))?.digest ?? null;
}

/** The promise, with names as the disk spells them. */
export function intentOf(draft: FolderDraft, txn: string): Intent {
  const { version, undoes, seen, writes } = draft;
  const steps = [...writes].map(([written, after]): Step => {
    const before = seen.get(written) ?? null;
    const path = draft.placeOf(written);
    return after
      ? { path, before, after: after.digest, staged: after.name }
      : { path, before, after: null, staged: null };
  });
  return { txn, prior: version ?? null, ...(undoes !== undefined && { undoes }), steps };
}

/** A conflict between transactions: the function is run again. */
export function changedBy(name: string, winner: string | null): AyesError {
  const about = winner === null ? {} : { winner };
  return new AyesError("conflict", `a concurrent write to folder ${JSON.stringify(name)}`, about);
}

function requireNoFileAbove({ writes }: FolderDraft, path: string): void {
  const above = parentsOf(path).find((parent) => writes.get(parent));
  if (above === undefined) return;
  throw new AyesError(
    "path-taken",
    `this transaction writes ${JSON.stringify(above)} as a file, so it cannot also be a folder`,
    { file: path },
  );
}

/** Lists an ordinary folder, with the path of each file in NFC, as in Ayes, and as it is spelled on the disk. */

import type { Dirent } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { isOwnName, missing } from "./layout.js";
import { sameName } from "./spellings.js";

/** An entry that is no folder. `place`: its path as it is spelled on the disk. */
export type Found = { path: string; place: string; isFile: boolean };

/** The paths of all regular files that begin with this, in order. Rejects with `path-taken` when two files have the same. */
export async function listFiles(dir: string, prefix: string): Promise<string[]> {
  const places = new Map<string, string>();
  for await (const { path, place, isFile } of entriesIn(dir, "", prefix)) {
    if (!isFile || !path.startsWith(prefix)) continue;
    const other = places.get(path);
    if (other !== undefined) throw sameName(path, other, place);
    places.set(path, place);
  }
  return [...places.keys()].sort();
}

/** All that is in a folder, however deep; with a prefix only where paths may begin with it. What is Ayes's own is left out. */
export async function* entriesIn(dir: string, folder = "", prefix = ""): AsyncGenerator<Found> {
  const entries = await readdir(join(dir, folder), { withFileTypes: true, encoding: "buffer" }).catch(missing);
  for (const entry of entries ?? []) {
    const name = textOf(entry);
    if (name === undefined || isOwnName(name)) continue;
    const place = folder === "" ? name : `${folder}/${name}`;
    const path = place.normalize("NFC");
    if (!entry.isDirectory()) yield { path, place, isFile: entry.isFile() };
    else if (path.startsWith(prefix) || prefix.startsWith(`${path}/`)) yield* entriesIn(dir, place, prefix);
  }
}

/** A disk does not know which texts its names are: one that is none has no path. */
function textOf({ name }: Dirent<Buffer>): string | undefined {
  const text = name.toString();
  return Buffer.from(text).equals(name) ? text : undefined;
}

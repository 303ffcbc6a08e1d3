/**
 * Finds files by names that look the same. To a disk, "ü" as one character and "ü" as a u with two dots are two names; people,
 * and the paths of Ayes, which are in NFC, know one.
 */

import { lstat, readdir } from "node:fs/promises";
import { join } from "node:path";
import { AyesError } from "../../api/errors.js";
import { unicodeEscape } from "../../support/text.js";
import { missing } from "./layout.js";

/** Characters that another one turns into in NFC (the sign of kelvin becomes K), and all that may be written in parts. */
const IN_SEVERAL_FORMS = /[^ -~]|[K;`]/;

/** The spellings in one folder, each folder read once: what another program changes meanwhile is not seen. */
export class Spellings {
  readonly #root: string;
  readonly #folders = new Map<string, Promise<Map<string, string[]>>>();

  constructor(root: string) {
    this.#root = root;
  }

  /**
   * Where the file at a path in NFC stands within the folder. A part of the path that is not there is spelled as in `wanted`.
   * Rejects with `path-taken` when two files have this path.
   */
  async placeOf(path: string, wanted = path): Promise<string> {
    const parts = path.split("/");
    let places = [""];
    for (const [index, part] of parts.entries()) {
      const [place = ""] = places;
      const isPlain = places.length === 1 && !IN_SEVERAL_FORMS.test(part);
      const found = isPlain ? [under(place, part)] : await this.#find(places, part);
      if (found.length === 0) return under(place, wanted.split("/").slice(index).join("/"));
      places = found;
    }
    const [place = "", other] = places;
    if (other === undefined) return place;
    throw sameName(path, place, other);
  }

  async #find(folders: readonly string[], part: string): Promise<string[]> {
    const found: string[] = [];
    for (const folder of folders) {
      for (const name of (await this.#namesIn(folder)).get(part) ?? []) found.push(under(folder, name));
    }
    return found;
  }

  /** The names in a folder, by what they are in NFC. No link is followed. */
  #namesIn(folder: string): Promise<Map<string, string[]>> {
    return this.#folders.getOrInsertComputed(folder, () => readNames(join(this.#root, folder)));
  }
}

/** Two files that no path can tell apart. */
export function sameName(path: string, one: string, other: string): AyesError {
  const names = `${escaped(one)} and ${escaped(other)}`;
  return new AyesError("path-taken", `the file names ${names} differ only in their Unicode normalization`, {
    next: "rename one of the files",
    file: path,
  });
}

function under(folder: string, path: string): string {
  return folder === "" ? path : `${folder}/${path}`;
}

async function readNames(place: string): Promise<Map<string, string[]>> {
  const isFolder = (await lstat(place).catch(missing))?.isDirectory() ?? false;
  const names = isFolder ? ((await readdir(place).catch(missing)) ?? []) : [];
  return Map.groupBy(names, (name) => name.normalize("NFC"));
}

/** Escapes letters that are not ASCII, so that spellings that look the same can be told apart. */
function escaped(name: string): string {
  return JSON.stringify(name).replace(/[^ -~]/g, unicodeEscape);
}

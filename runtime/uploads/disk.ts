/** Keeps uploads in a folder. A file is written under another name, flushed and renamed, so that a key never names half a file. */

import { createHash } from "node:crypto";
import { lstatSync, mkdirSync, type Stats, statSync } from "node:fs";
import { mkdir, rename, unlink, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { fileFlushed, flushFile, flushFolder, folderFlushed } from "../../storage/system.js";
import { AyesError } from "../api/errors.js";
import type { UploadStorage } from "../api/uploads/uploads.js";
import { messageOf, propertyOf } from "../support/thrown-values.js";
import { mustBe } from "../validation/expectations.js";
import { type Content, checkPortableKey, Storage } from "./storage.js";

/** Stores uploads in a folder, which it creates if necessary. The key of a file is its path within that folder. */
export function disk(folder: string): UploadStorage {
  if (typeof folder !== "string" || folder === "") throw mustBe("the folder of disk()", "a path", folder);
  const root = resolve(folder);
  try {
    const first = mkdirSync(root, { recursive: true });
    for (let made = root; first && made.length >= first.length; made = dirname(made)) flushFolder(dirname(made));
  } catch (error) {
    throw new AyesError("not-writable", `disk() cannot create the folder ${root}: ${messageOf(error)}`);
  }
  return new DiskStorage(root);
}

/** `folders` lead from the root to the file. */
type Place = { file: string; partial: string; folders: string[] };

class DiskStorage extends Storage {
  readonly label: string;
  readonly #root: string;

  constructor(root: string) {
    super();
    this.#root = root;
    this.label = `folder ${root}`;
  }

  checkKey(given: unknown): string {
    const key = checkPortableKey(given);
    this.#placeOf(key);
    return key;
  }

  async write(key: string, { chunks }: Content, signal: AbortSignal): Promise<void> {
    const { file, partial, folders } = this.#placeOf(key);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(partial, chunks, { flag: "wx" });
    await fileFlushed(partial);
    signal.throwIfAborted();
    await rename(partial, file);
    // Another write may have created one of the folders, and not have flushed it yet.
    await Promise.all(folders.map(folderFlushed));
  }

  async confirm(key: string): Promise<boolean> {
    const { file, folders } = this.#placeOf(key);
    if (!entryAt(file)?.isFile()) return false;
    await Promise.all([fileFlushed(file), ...folders.map(folderFlushed)]);
    return true;
  }

  confirmNow(key: string): boolean {
    const { file, folders } = this.#placeOf(key);
    if (!entryAt(file)?.isFile()) return false;
    flushFile(file);
    for (const folder of folders) flushFolder(folder);
    return true;
  }

  /** The partial file goes first, because a write could still rename it. */
  async delete(key: string): Promise<void> {
    const { file, partial } = this.#placeOf(key);
    // A file is not deleted just because its volume is not mounted.
    statSync(this.#root);
    await unlink(partial).catch(unlessMissing);
    await unlink(file).catch(unlessMissing);
    await folderFlushed(dirname(file)).catch(unlessMissing);
  }

  /** A symbolic link on the way could lead out of the root. */
  #placeOf(key: string): Place {
    const segments = key.split("/");
    const folders = segments.map((_, depth) => join(this.#root, ...segments.slice(0, depth)));
    if (folders.slice(1).some((folder) => entryAt(folder)?.isSymbolicLink()))
      throw mustBe("the key of a file", `a path without symbolic links in ${this.label}`, key);
    const file = join(this.#root, key);
    const partial = join(dirname(file), `.ayes-${createHash("sha256").update(key).digest("hex")}.partial`);
    return { file, partial, folders };
  }
}

function entryAt(path: string): Stats | undefined {
  try {
    return lstatSync(path);
  } catch (error) {
    return unlessMissing(error);
  }
}

function unlessMissing(error: unknown): undefined {
  if (!["ENOENT", "ENOTDIR"].includes(String(propertyOf(error, "code")))) throw error;
}

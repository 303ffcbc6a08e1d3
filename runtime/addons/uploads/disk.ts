/** Keeps uploads in a folder. A file is written under another name, flushed and renamed, so that a key never names half a file. */

import { createHash } from "node:crypto";
import { existsSync, lstatSync, mkdirSync, type Stats, unlinkSync } from "node:fs";
import { mkdir, unlink, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { fileFlushed, flushFile, flushFolder, folderFlushed, replaceFile, retryHeld } from "../../../storage/system.js";
import { AyesError } from "../../api/errors.js";
import type { UploadStorage } from "../../api/uploads.js";
import { messageOf, propertyOf } from "../../support/thrown-values.js";
import { mustBe } from "../../validation/expectations.js";
import { explainDeniedAccess } from "../../validation/permission-model.js";
import { FolderMark, MARK } from "./folder-mark.js";
import { type Content, checkPortableKey, isMeant, type Meant, Storage } from "./storage.js";

/** Stores uploads in a folder, which it creates if necessary. The key of a file is its path within that folder. */
export function disk(folder: string): UploadStorage {
  if (typeof folder !== "string" || folder === "") throw mustBe("the folder of disk()", "a path", folder);
  const root = resolve(folder);
  try {
    // The result of `mkdirSync` cannot say what was made, because Windows spells it differently.
    const parents: string[] = [];
    for (let path = root; path !== dirname(path) && !existsSync(path); path = dirname(path))
      parents.push(dirname(path));
    mkdirSync(root, { recursive: true });
    for (const parent of parents) flushFolder(parent);
  } catch (error) {
    explainDeniedAccess("disk()", error);
    throw new AyesError("not-writable", `disk() cannot create the folder ${root}: ${messageOf(error)}`);
  }
  return new DiskStorage(root);
}

/** Only Windows needs the right to write a file in order to flush it. Elsewhere a file is flushed like a folder. */
const [flushExisting, existingFlushed] =
  process.platform === "win32" ? [flushFile, fileFlushed] : [flushFolder, folderFlushed];

/** `folders` lead from the root to the file. */
type Place = { file: string; partial: string; folders: string[] };

class DiskStorage extends Storage {
  readonly label: string;
  override readonly isLocal = true;
  readonly #root: string;
  /** A volume can come or go during an operation, so a check of the mark both precedes and follows each one. */
  readonly #mark: FolderMark;

  constructor(root: string) {
    super();
    this.#root = root;
    this.label = `folder ${root}`;
    this.#mark = new FolderMark(root);
  }

  get id(): string | undefined {
    return this.#mark.id;
  }

  override answersTo(id: string): boolean {
    return id === this.id || this.#mark.lists(id);
  }

  /** The results of earlier calls of `uploads` keep this object, and must follow a folder that was created again. */
  override followedBy(next: Storage): Storage {
    if (next instanceof DiskStorage) this.#mark.follow(next.#mark);
    return this;
  }

  override async prepare(key: string): Promise<void> {
    const { file, folders } = this.#placeOf(key);
    this.#mark.requireVolume(folders);
    await mkdir(dirname(file), { recursive: true });
  }

  checkKey(given: unknown): string {
    const key = checkPortableKey(given);
    if (key.toLowerCase() === MARK)
      throw mustBe("the key of a file", "another name than that of the folder's mark", key);
    this.#placeOf(key);
    return key;
  }

  async write(key: string, { chunks }: Content, signal: AbortSignal): Promise<void> {
    const { file, partial, folders } = this.#placeOf(key);
    await this.prepare(key);
    await writeFile(partial, chunks, { flag: "wx" });
    await fileFlushed(partial);
    signal.throwIfAborted();
    replaceFile(partial, file);
    // Another write may have created one of the folders, and not have flushed it yet.
    await Promise.all(folders.map(folderFlushed));
    this.#mark.requireVolume(folders);
  }

  async confirm(key: string): Promise<number | undefined> {
    const { file, folders } = this.#placeOf(key);
    const size = this.#sizeOf(file, folders);
    if (size !== undefined) await Promise.all([existingFlushed(file), ...folders.map(folderFlushed)]);
    return size;
  }

  override confirmNow(key: string): number | undefined {
    const { file, folders } = this.#placeOf(key);
    const size = this.#sizeOf(file, folders);
    if (size === undefined) return undefined;
    flushExisting(file);
    for (const folder of folders) flushFolder(folder);
    return size;
  }

  #sizeOf(file: string, folders: readonly string[]): number | undefined {
    this.#mark.requireVolume(folders);
    const entry = entryAt(file);
    this.#mark.requireVolume(folders);
    return entry?.isFile() ? entry.size : undefined;
  }

  override versionOf(key: string): string {
    const { file, folders } = this.#placeOf(key);
    const entry = entryAt(file);
    this.#mark.requireVolume(folders);
    return entry ? versionIn(entry) : "";
  }

  /** The partial file goes first, because a write could still rename it. */
  async delete(key: string, _mayBePartial: boolean, _signal: AbortSignal, meant?: Meant): Promise<void> {
    const { file, partial, folders } = this.#placeOf(key);
    this.#mark.requireVolume(folders);
    await retryHeld(() => unlink(partial)).catch(unlessMissing);
    // Both calls are synchronous, so that no code of this process runs between them.
    await retryHeld(async () => {
      const entry = lstatSync(file);
      if (isMeant(meant, versionIn(entry), Math.floor(entry.mtimeMs))) unlinkSync(file);
    }).catch(unlessMissing);
    await folderFlushed(dirname(file)).catch(unlessMissing);
    this.#mark.requireVolume(folders);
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

/** It leaves out the inode, which changes when the folder is moved to another volume. */
function versionIn({ size, mtimeMs }: Stats): string {
  return `${size}@${mtimeMs}`;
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

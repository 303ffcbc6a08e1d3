/** Writes files into a folder of this computer: whole and compared with their digest, or not at all, and never through a link. */

import { createHash } from "node:crypto";
import { constants } from "node:fs";
import { access, lstat, mkdir, mkdtemp, open, readdir, rm, rmdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { takeOver } from "../../../../runtime/addons/folders/attributes.js";
import { type Alias, aliasesIn, systemRefusal, uncreatable } from "../../../../runtime/addons/folders/disk-names.js";
import { parentsOf } from "../../../../runtime/addons/folders/plain-file.js";
import { Spellings } from "../../../../runtime/addons/folders/spellings.js";
import { AyesError } from "../../../../runtime/api/errors.js";
import type { FileReading } from "../../../../runtime/api/files.js";
import { asideIn, fileReplaced, ignoreHeld, retryHeld } from "../../../../storage/system.js";
import { localProblem, onDisk, partly } from "../../../terminal/local-problem.js";
import { Problem } from "../../../terminal/problem.js";
import { requireNoLiveData } from "./data-folders.js";
import { PARTIAL, walk } from "./folder.js";
import { type EntryKind, lookAt, requireForeign } from "./ordinary.js";

/** Files that a killed copy has left are deleted after a day. */
const ABANDONED_MS = 24 * 60 * 60_000;
/** Limit of most disks. */
const NAME_BYTES = 255;
const { W_OK, X_OK } = constants;

/** A complete file: where it waits, and the path that it belongs to. */
export type Arrival = { waiting: string; path: string };

export class Landing {
  readonly #root: string;
  readonly #folder: string;
  /** The root folder was made by this copy. */
  readonly #isNew: boolean;
  readonly #spellings: Spellings;
  readonly #isMirror: boolean;
  /** The places where a mirror replaces a file with a folder, or a folder with a file. */
  readonly #replaced = new Set<string>();
  #count = 0;

  private constructor(root: string, folder: string, isNew: boolean, isMirror: boolean) {
    this.#isMirror = isMirror;
    this.#root = root;
    this.#folder = folder;
    this.#isNew = isNew;
    this.#spellings = new Spellings(root);
  }

  /** Makes the folder if it is missing. Files wait in a private folder within it, which is on the same disk. */
  static async begin(root: string, isMirror = false): Promise<Landing> {
    await requireForeign(root);
    try {
      const made = await mkdir(root, { recursive: true });
      await clear(root);
      return new Landing(root, await mkdtemp(join(root, ".ayes-copy-")), made !== undefined, isMirror);
    } catch (error) {
      throw localProblem(root, error);
    }
  }

  /** Finds the place for a path of the cluster: a file here may have its name in another Unicode form. */
  async placeOf(path: string): Promise<string> {
    return join(this.#root, await this.#spellings.placeOf(path));
  }

  /** Finds what is in the way of a file at this path. */
  async obstacleTo(path: string): Promise<string | undefined> {
    const refusal = systemRefusal(path);
    if (refusal !== undefined) return `${JSON.stringify(path)}: ${refusal}`;
    try {
      return await obstacleTo(
        this.#root,
        await this.#spellings.placeOf(path),
        this.#isMirror ? this.#replaced : undefined,
      );
    } catch (error) {
      if (error instanceof AyesError) return error.message;
      throw localProblem(this.#root, error);
    }
  }

  /** Describes the paths that this disk cannot create, or cannot keep apart. */
  async obstaclesAmong(paths: readonly string[]): Promise<string[]> {
    const problems = await onDisk(this.#root, uncreatable(this.#folder, paths));
    return problems.map(({ place, why }) => `${JSON.stringify(place)}: ${why}`);
  }

  /** Finds the local files and folders that this disk takes for these paths, although their names differ, for example in case. */
  async aliasesOf(paths: readonly string[]): Promise<Alias[]> {
    const places: string[] = [];
    for (const path of paths) places.push(await this.#spellings.placeOf(path));
    const aliases = await onDisk(this.#root, aliasesIn(this.#root, places));
    const unknown = aliases.find(({ place, existing }) => place === existing);
    if (unknown) throw new Problem(`no local file was changed, because ${unknown.why}`);
    return aliases;
  }

  /** Writes a file with its time and permissions. Returns where it waits. */
  async receive(reading: FileReading, received: (bytes: number) => void): Promise<string> {
    this.#count += 1;
    const place = join(this.#folder, String(this.#count));
    const hash = createHash("sha256");
    const handle = await onDisk(place, open(place, "wx", reading.mode));
    try {
      for await (const piece of reading) {
        hash.update(piece);
        await onDisk(this.#root, handle.writeFile(piece));
        received(piece.length);
      }
      // Not every disk has room for every time. Node cuts off what is below a microsecond, also when that is an error of rounding.
      await handle.utimes(new Date(), (reading.modifiedAt + 0.0005) / 1000).catch(() => undefined);
    } finally {
      await handle.close();
    }
    if (hash.digest("hex") === reading.digest) return place;
    throw new AyesError("corrupt-data", "the downloaded content does not match the file's digest", {
      file: reading.path,
    });
  }

  /** Moves files to their places, removes `extra`, and gives `aliases` their new names. Does first what may fail. */
  async finish(
    arrivals: readonly Arrival[],
    extra: readonly string[] = [],
    aliases: readonly Alias[] = [],
  ): Promise<void> {
    const paths = [...arrivals.map(({ path }) => path), ...extra, ...aliases.map(({ place }) => place)];
    await requireNoLiveData(this.#root, paths);
    await this.requireRights(paths);
    // An earlier attempt may have listed other files, so only the checks of these arrivals say what is replaced.
    this.#replaced.clear();
    for (const arrival of arrivals) await this.#prepare(arrival);
    let done = 0;
    try {
      for (const place of this.#replaced) {
        await onDisk(
          place,
          retryHeld(() => rm(place, { recursive: true, force: true })),
        );
        done += 1;
      }
      for (const arrival of arrivals) {
        await this.#put(arrival);
        done += 1;
      }
      for (const path of extra) {
        await this.#remove(path);
        done += 1;
      }
      for (const { existing, place } of aliases) {
        const target = join(this.#root, place);
        await onDisk(target, fileReplaced(join(this.#root, existing), target));
        done += 1;
      }
    } catch (error) {
      throw partly(error, done, this.#replaced.size + arrivals.length + extra.length + aliases.length);
    }
  }

  /** Deletes files that were not moved to their places. */
  async end(): Promise<void> {
    // On Windows, the reader of a replaced file keeps this folder there. A later copy removes it.
    await retryHeld(() => rm(this.#folder, { recursive: true, force: true })).catch(ignoreHeld);
    // `rmdir` fails if files were put there, and so keeps the root.
    if (this.#isNew) await rmdir(this.#root).catch(() => undefined);
  }

  /** Rejects when a folder in which files are to come or go cannot be written, and names all of them. */
  async requireRights(paths: readonly string[]): Promise<void> {
    const folders = new Set<string>();
    for (const path of paths) folders.add(await this.#lastFolder(path));
    const closed: string[] = [];
    for (const folder of folders) {
      const isOpen = await access(folder, W_OK | X_OK).then(
        () => true,
        () => false,
      );
      if (!isOpen) closed.push(`\n  ${JSON.stringify(folder)}: no write permission`);
    }
    if (closed.length > 0)
      throw new Problem(`no local file was changed, because these folders are not writable:${closed.join("")}`);
  }

  /** The innermost folder on the way to a path that is there already. */
  async #lastFolder(path: string): Promise<string> {
    for (const parent of parentsOf(await this.#spellings.placeOf(path)).reverse()) {
      const folder = join(this.#root, parent);
      if ((await lookAt(folder))?.kind === "folder") return folder;
    }
    return this.#root;
  }

  /** Sets permissions while the file still waits in the private folder, so that others can never read a private file. */
  async #prepare({ waiting, path }: Arrival): Promise<void> {
    const target = await this.placeOf(path);
    const obstacle = await this.obstacleTo(path);
    if (obstacle !== undefined) throw new Problem(obstacle);
    const old = await lstat(target).catch(() => undefined);
    if (old?.isFile()) await takeOver(waiting, target, old);
  }

  async #put({ waiting, path }: Arrival): Promise<void> {
    const target = await this.placeOf(path);
    await onDisk(target, mkdir(dirname(target), { recursive: true }));
    await onDisk(target, fileReplaced(waiting, target, asideIn(this.#folder)));
  }

  /** Removes a file, and the folders that it leaves empty. */
  async #remove(path: string): Promise<void> {
    const target = join(this.#root, path);
    // The file may already have made way for a new file or folder.
    if ((await lookAt(target))?.kind === "file")
      await onDisk(
        target,
        retryHeld(() => rm(target, { force: true })),
      );
    for (let folder = dirname(path); folder !== "."; folder = dirname(folder)) {
      const isGone = await rmdir(join(this.#root, folder)).then(
        () => true,
        () => false,
      );
      if (!isGone) return;
    }
  }
}

/** A mirror passes `replaced`, which receives an obstacle that holds only ordinary files and folders. */
async function obstacleTo(root: string, path: string, replaced?: Set<string>): Promise<string | undefined> {
  const parts = path.split("/");
  for (const [index, part] of parts.entries()) {
    if (Buffer.byteLength(part) > NAME_BYTES)
      return `${JSON.stringify(path)}: the name is longer than the limit of ${NAME_BYTES} bytes`;
    const place = join(root, ...parts.slice(0, index + 1));
    const found = await lookAt(place);
    const needed = index === parts.length - 1 ? "file" : "folder";
    if (!found || found.kind === needed) continue;
    const obstacle = `${JSON.stringify(place)} is a ${found.kind}, but the copy needs a ${needed} there`;
    if (!replaced || !["file", "folder"].includes(found.kind)) return obstacle;
    const kept = await keptIn(place, found.kind);
    if (kept !== undefined) return `${obstacle}. It contains ${JSON.stringify(kept)}, which --delete never deletes`;
    replaced.add(place);
  }
  return undefined;
}

async function keptIn(place: string, kind: EntryKind): Promise<string | undefined> {
  if (kind !== "folder") return undefined;
  const { skipped, unreadable, internal } = await walk(place);
  return skipped[0]?.path ?? unreadable[0] ?? internal[0];
}

async function clear(root: string): Promise<void> {
  for (const name of await readdir(root)) {
    if (!PARTIAL.test(name)) continue;
    const place = join(root, name);
    const madeAt = await lstat(place).then(
      ({ mtimeMs }) => mtimeMs,
      () => Date.now(),
    );
    if (madeAt < Date.now() - ABANDONED_MS) await rm(place, { recursive: true, force: true }).catch(ignoreHeld);
  }
}

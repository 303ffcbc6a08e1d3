/** Names and makes the folders below `.ayes` in an attached folder. All other files there are the user's. */

import { lstat, mkdir, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { sealText, unsealText } from "../../../storage/codec.js";
import { writeDurably } from "../../../storage/guard.js";
import { ignoreHeld } from "../../../storage/system.js";
import { AyesError } from "../../api/errors.js";
import { isDiskFull } from "../../support/thrown-values.js";

export const OWN_FOLDER = ".ayes";
/** The file that names the cluster of a folder. */
export const MARK_FILE = "folder.json";
/** The beginning of the name of a temporary folder in which names are tried. */
export const TRIAL_PREFIX = "trial-";

/** Whether a path is below `.ayes`, also on disks that do not tell large letters from small ones. */
export function isOwnName(name: string): boolean {
  return name.toLowerCase() === OWN_FOLDER;
}

const FORMAT = 1;

export class Layout {
  readonly dir: string;
  readonly own: string;
  /** Bytes that are on disk and no file yet. */
  readonly staged: string;
  /** Files that the last transaction has replaced or deleted, by its id. */
  readonly kept: string;
  /** Files of other programs that stood in the way of a transaction, by its id. */
  readonly conflicts: string;

  constructor(dir: string) {
    this.dir = dir;
    this.own = join(dir, OWN_FOLDER);
    this.staged = join(this.own, "staged");
    this.kept = join(this.own, "kept");
    this.conflicts = join(this.own, "conflicts");
  }

  /** Makes what is missing. */
  async make(): Promise<void> {
    for (const folder of [this.own, this.staged, this.kept, this.conflicts]) await makeOwn(folder);
  }

  /** Reads one of our small files, if it is there. */
  async read<T>(name: string): Promise<T | undefined> {
    const path = join(this.own, name);
    const sealed = await readFile(path, "utf8").catch(missing);
    if (sealed === undefined) return undefined;
    const text = unsealText(sealed);
    if (text === undefined) throw new AyesError("damaged-store", `${path} is damaged`);
    const { format, ...rest } = JSON.parse(text) as { format: number };
    if (format === FORMAT) return rest as T;
    throw new AyesError(
      "other-version",
      `${path} has format ${format}, and this version of Ayes reads format ${FORMAT}`,
    );
  }

  /** Writes it durably. */
  write(name: string, content: object): void {
    writeDurably(this.own, name, sealText(JSON.stringify({ format: FORMAT, ...content })));
  }

  /** Removes staged files that are not needed. */
  async sweep(steps: readonly { staged: string | null }[]): Promise<void> {
    for (const { staged } of steps)
      if (staged !== null) await rm(join(this.staged, staged), { force: true }).catch(ignoreHeld);
  }

  /** Removes after a crash what is not needed: drafts, and staged files that no promise names. */
  async clear(wanted: ReadonlySet<string | null>): Promise<void> {
    for (const name of await readdir(this.staged)) {
      if (!wanted.has(name)) await rm(join(this.staged, name), { force: true }).catch(ignoreHeld);
    }
    for (const name of await readdir(this.own)) {
      if (name.endsWith(".draft") || name.startsWith(TRIAL_PREFIX))
        await rm(join(this.own, name), { recursive: true, force: true }).catch(ignoreHeld);
    }
  }
}

/** A link in place of one of our folders would lead our writes elsewhere. */
async function makeOwn(folder: string): Promise<void> {
  await mkdir(folder, { mode: 0o700 }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EEXIST") throw error;
  });
  if (!(await lstat(folder)).isDirectory()) throw new AyesError("path-taken", `${folder} exists and is not a folder`);
}

/** Ignores that a file is missing. */
export function missing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT" && error.code !== "ENOTDIR") throw error;
}

/** Turns an error of the file system into one of ours. */
export function onDisk(error: NodeJS.ErrnoException): never {
  if (error instanceof AyesError || error.code === undefined) throw error;
  throw new AyesError(isDiskFull(error) ? "disk-full" : "unavailable", error.message);
}

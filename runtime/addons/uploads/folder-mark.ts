/**
 * The hidden file that identifies the folder of `disk`. A path cannot do that: it differs between containers, and an empty mount point has
 * it too. The first line is the folder's id. An operator can add the ids of other storages, whose files have moved into the folder.
 */

import { randomBytes } from "node:crypto";
import { accessSync, appendFileSync, constants, existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { flushFile, flushFolder } from "../../../storage/system.js";
import { tryOr } from "../../support/thrown-values.js";

export const MARK = ".ayes-uploads";

type Inode = { dev: bigint; ino: bigint };

export class FolderMark {
  /** It is undefined while the folder cannot be marked, for example because only a subfolder is writable. */
  id: string | undefined;
  readonly #root: string;
  /** The folder that `id` was read from. Without an id, it is the folder that has last been used. */
  #inode: Inode | undefined;

  constructor(root: string) {
    this.#root = root;
    this.#tryToMark();
  }

  lists(id: string): boolean {
    return tryOr(false, () => this.#ids().includes(id));
  }

  /** Follows a later call of `disk` to a new folder. A folder on another device is the mount point of a volume that is absent. */
  follow(later: FolderMark): void {
    const inode = later.#inode;
    if (inode?.dev !== this.#inode?.dev || isSame(inode, this.#inode) || !isSame(inode, inodeOf(this.#root))) return;
    this.id = later.id;
    this.#inode = inode;
  }

  /** Throws if the folder's volume is absent. `folders` lead from the root to a file, and need not exist. */
  requireVolume(folders: readonly string[]): void {
    if (this.id === undefined) this.#requireWritable(folders);
    const { id } = this;
    if (id === undefined || this.lists(id)) return;
    if (!isSame(this.#inode, inodeOf(this.#root))) throw absent();
    // The same folder has been emptied. Other processes need the mark, but this one can work without it.
    tryOr(undefined, () => this.#append(id));
  }

  /** Without a mark, a volume counts as absent if the file's folder is read-only, or if an empty mount point has replaced the folder. */
  #requireWritable(folders: readonly string[]): void {
    const [inode, nearest] = [inodeOf(this.#root), folders.findLast((folder) => existsSync(folder))];
    if (!nearest || (nearest === this.#root && this.#inode && this.#inode.dev !== inode?.dev)) throw absent();
    this.#tryToMark();
    if (this.id !== undefined) return;
    accessSync(nearest, constants.W_OK);
    this.#inode = inode;
  }

  /** Processes can race to mark a folder. Each of them adds a line, and all of them take the first line. */
  #tryToMark(): void {
    tryOr(undefined, () => {
      if (this.#ids().length === 0) this.#append(`disk-${randomBytes(12).toString("hex")}`);
      this.id = this.#ids()[0];
      this.#inode = inodeOf(this.#root);
    });
  }

  #append(id: string): void {
    const mark = join(this.#root, MARK);
    appendFileSync(mark, /[^\n]$/.test(this.#text()) ? `\n${id}\n` : `${id}\n`);
    flushFile(mark);
    flushFolder(this.#root);
  }

  #ids(): string[] {
    const lines = this.#text().split("\n");
    return lines.map((line) => line.trim()).filter(Boolean);
  }

  #text(): string {
    const mark = join(this.#root, MARK);
    return existsSync(mark) ? readFileSync(mark, "utf8") : "";
  }
}

function inodeOf(folder: string): Inode | undefined {
  return tryOr(undefined, () => statSync(folder, { bigint: true }));
}

function isSame(one: Inode | undefined, other: Inode | undefined): boolean {
  return one !== undefined && one.dev === other?.dev && one.ino === other.ino;
}

function absent(): Error {
  return new Error(
    `its file ${MARK} is missing or has changed. Mount its volume. If the folder was replaced, pass a new disk() to uploads(), or restart the application`,
  );
}

/** Stages contents for a node: written part by part, then made durable under the digest by which the node finds them. */

import { constants, existsSync, readdirSync, rmSync } from "node:fs";
import { type FileHandle, open, rm } from "node:fs/promises";
import { join } from "node:path";
import { requireHarmless } from "../links.js";
import { handOver } from "../ownership.js";
import { asideIn, fileReplaced, ignoreHeld, removeFile, removeOpenFile, unlessHeld } from "../system.js";
import { stagedFolder } from "./contents.js";

const { O_CREAT, O_EXCL, O_WRONLY, O_NOFOLLOW = 0 } = constants;

export class StagedFile {
  readonly #folder: string;
  readonly #path: string;
  readonly #handle: FileHandle;

  private constructor(folder: string, path: string, handle: FileHandle) {
    this.#folder = folder;
    this.#path = path;
    this.#handle = handle;
  }

  /** Begins a content under a name that the uploader chooses. */
  static async create(node: string, name: string): Promise<StagedFile> {
    const folder = stagedFolder(node);
    const path = join(folder, `${name}.part`);
    const handle = await open(path, O_CREAT | O_EXCL | O_WRONLY | O_NOFOLLOW, 0o600);
    handOver(path);
    return new StagedFile(folder, path, handle);
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    for (let done = 0; done < bytes.length;) {
      const { bytesWritten } = await this.#handle.write(bytes, done, bytes.length - done, position + done);
      done += bytesWritten;
    }
  }

  /** Ends a content: its bytes are on disk before its name is there. */
  async seal(name: string): Promise<void> {
    await this.#handle.datasync();
    await this.#handle.close();
    // An earlier upload of the same bytes may still be staged, and share its file with a download.
    const aside = asideIn(this.#folder);
    await fileReplaced(this.#path, join(this.#folder, name), aside);
    unlessHeld(() => removeFile(aside));
  }

  /** Gives a content up, and removes what there is of it. */
  async drop(): Promise<void> {
    await this.#handle.close().catch(() => undefined);
    await rm(this.#path, { force: true }).catch(ignoreHeld);
  }
}

/** Removes a staged content, if the node has not taken it over. */
export function unstage(node: string, name: string): void {
  unlessHeld(() => removeOpenFile(join(stagedFolder(node), name), stagedFolder(node)));
}

/** Removes all staged contents: their uploaders have ended. The folder stays, since a full disk may have no room for another. */
export function clearStaged(node: string): void {
  const folder = stagedFolder(node);
  requireHarmless(folder);
  if (!existsSync(folder)) return;
  for (const name of readdirSync(folder))
    unlessHeld(() => rmSync(join(folder, name), { recursive: true, force: true }));
}

/** Whether a node can take contents: it has run, and its folder is in its place. */
export function canStage(node: string): boolean {
  return existsSync(stagedFolder(node));
}

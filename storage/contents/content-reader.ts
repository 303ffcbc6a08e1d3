/** Reads a content of a node from outside of it. An open one can be read to its end, also when it is removed meanwhile. */

import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import type { Digest } from "../../actors/data/file.js";
import { contentsFolder, REPLACED } from "./contents.js";

const { O_RDONLY, O_NOFOLLOW = 0, O_NONBLOCK = 0 } = constants;
const SHORTAGES: readonly unknown[] = ["EMFILE", "ENFILE", "ENOMEM"];

export class ContentReader {
  /** The size of the file, which may not be the right one. */
  readonly size: number;
  readonly #handle: FileHandle;

  private constructor(handle: FileHandle, size: number) {
    this.#handle = handle;
    this.size = size;
  }

  /** Undefined when it is not there, or is no file. Rejects during a shortage of descriptors or memory. */
  static async open(node: string, digest: Digest, folderIn = contentsFolder): Promise<ContentReader | undefined> {
    try {
      const handle = await openContent(join(folderIn(node), digest));
      const found = await handle.stat();
      if (found.isFile()) return new ContentReader(handle, found.size);
      await handle.close();
    } catch (error) {
      // Any other error means that the content cannot be read.
      if (SHORTAGES.includes((error as NodeJS.ErrnoException).code)) throw error;
    }
    return undefined;
  }

  /** Fills the buffer from a position on. Fewer bytes when the file ends first, none when it cannot be read. */
  async read(buffer: Uint8Array, position: number): Promise<number> {
    let done = 0;
    try {
      while (done < buffer.length) {
        const { bytesRead } = await this.#handle.read(buffer, done, buffer.length - done, position + done);
        if (bytesRead === 0) break;
        done += bytesRead;
      }
    } catch {
      return 0;
    }
    return done;
  }

  async close(): Promise<void> {
    await this.#handle.close().catch(() => undefined);
  }
}

/** Windows replaces an open content in two steps, and the content must not seem lost between them. */
function openContent(path: string): Promise<FileHandle> {
  const attempt = (name: string): Promise<FileHandle> => open(name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  if (process.platform !== "win32") return attempt(path);
  return attempt(path)
    .catch(() => attempt(path + REPLACED))
    .catch(() => attempt(path));
}

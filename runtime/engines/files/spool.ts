/** Holds the chunks of one transaction function until it has returned: the first ones in memory, and the others in a temporary file. */

import { randomUUID } from "node:crypto";
import { type FileHandle, open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AyesError } from "../../api/errors.js";
import { Lazy } from "../../async/lazy.js";
import { TEMPORARY_VARIABLE } from "../../support/system-advice.js";
import { isDiskFull } from "../../support/thrown-values.js";

const MEMORY_BYTES = 4 * 1024 * 1024;

export type SpooledChunk = () => Promise<Uint8Array>;

export class Spool {
  readonly #file = new Lazy(createFile);
  #size = 0;
  #users = 0;

  /** The file stays open until each call has been followed by `leave`. */
  enter(): void {
    this.#users += 1;
  }

  async leave(): Promise<void> {
    if (--this.#users > 0) return;
    const opening = this.#file.current;
    this.#file.reset();
    this.#size = 0;
    await (await opening?.catch(() => undefined))?.close();
  }

  async add(chunk: Uint8Array): Promise<SpooledChunk> {
    const [position, { length }] = [this.#size, chunk];
    this.#size += length;
    if (this.#size <= MEMORY_BYTES) {
      const copy = Buffer.from(chunk);
      return async () => copy;
    }
    const file = await this.#file.get().catch(refuse);
    for (let done = 0; done < length;)
      done += (await file.write(chunk, done, length - done, position + done).catch(refuse)).bytesWritten;
    return async () => {
      const { buffer, bytesRead } = await file.read(Buffer.allocUnsafeSlow(length), 0, length, position).catch(refuse);
      return bytesRead === length ? buffer : refuse(new Error("the file is truncated"));
    };
  }
}

/** The file loses its name before it is used, so a killed process leaves no data behind. */
async function createFile(): Promise<FileHandle> {
  const path = join(tmpdir(), `ayes-upload-${randomUUID()}`);
  const file = await open(path, "wx+", 0o600);
  await unlink(path);
  return file;
}

function refuse(error: Error): never {
  const detail = `t.files.write() could not use a temporary file in ${tmpdir()}: ${error.message}. Nothing was written`;
  const next = `set ${TEMPORARY_VARIABLE} to a folder with enough space, or upload with files.stage() before the transaction`;
  throw new AyesError(isDiskFull(error) ? "disk-full" : "storage-failed", detail, { next });
}

/** Writes one upload in chunks, and compares it with the declared size and digest. */

import { createHash } from "node:crypto";
import type { Digest } from "../../../actors/data/file.js";
import { AyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import { handled } from "../../async/handled-promises.js";
import { CHUNK_BYTES, type Content, inlineContent, sha256 } from "../../encoding/file-contents.js";
import { inUnits } from "../../support/text.js";
import { isDiskFull } from "../../support/thrown-values.js";

/** Chunks of one upload that are written at once: this limits its memory. */
const WINDOW = 4;

/** Takes the chunks of one upload. `write` may use its buffer only until it resolves. */
export type Staging = {
  write(chunk: Uint8Array, position: number): Promise<unknown>;
  /** Makes the chunks durable, unless `write` has done that. */
  seal?(digest: Digest): Promise<unknown>;
  /** Is called at each use of the upload, for chunks that would expire otherwise. */
  renew?(): Promise<unknown>;
  drop(): Promise<unknown>;
};

/** The size of the largest file. `engine` names an engine whose limit is below that of a cluster. */
export type SizeLimit = { bytes: number; engine?: string };

export type UploadOptions<Own> = {
  /** Is called before the first chunk. */
  stage(): Promise<Own>;
  limit: SizeLimit;
  /** The declared size. */
  size: number | undefined;
  /** Whether a small file may stand in its row. */
  inline: boolean;
};

export class Upload<Own extends Staging> {
  /** Undefined until the first chunk, and for a file that stands in its row. */
  staging: Own | undefined;
  readonly #options: UploadOptions<Own>;
  readonly #whole = createHash("sha256");
  readonly #digests: Buffer[] = [];
  readonly #free: Buffer[] = [];
  /** Writes under way, oldest first. */
  readonly #writing: Promise<void>[] = [];
  #digest: Digest | undefined;
  #chunk: Buffer | undefined;
  #filled = 0;
  #size = 0;

  constructor(options: UploadOptions<Own>) {
    this.#options = options;
  }

  /** Takes the next bytes. Resolves when more can be taken. Rejects with `too-large` or `disk-full`. */
  async write(bytes: Uint8Array): Promise<void> {
    const { limit, size = limit.bytes } = this.#options;
    if (this.#size + bytes.length > size) throw this.#tooMuch();
    for (let taken = 0; taken < bytes.length;) {
      this.#chunk ??= await this.#buffer();
      const part = bytes.subarray(taken, taken + CHUNK_BYTES - this.#filled);
      this.#chunk.set(part, this.#filled);
      this.#filled += part.length;
      this.#size += part.length;
      taken += part.length;
      if (this.#filled === CHUNK_BYTES) await this.#flush();
    }
  }

  /** Ends it. On disk at every replica when it resolves, unless it is small enough for a row. */
  async finish(expected?: string): Promise<Content> {
    const { size, inline } = this.#options;
    if (size !== undefined && size !== this.#size) {
      throw new AyesError("invalid", `the source has ${this.#size} bytes, but its declared size is ${size}`);
    }
    const isInline = this.#size === 0 || (inline && this.#size <= LIMITS.inlineBytes);
    const content = isInline ? this.#inline() : await this.#complete();
    if (expected !== undefined && expected !== content.digest) {
      throw new AyesError(
        "invalid",
        `the SHA-256 digest of the source is ${content.digest}, but its declared digest is ${expected}`,
      );
    }
    if (content.chunks !== undefined) await this.#seal(content.digest);
    return content;
  }

  /** The name under which it is staged, or will be. */
  get digest(): Digest | undefined {
    return this.#digest;
  }

  /** Removes all of an unfinished upload. */
  async drop(): Promise<void> {
    await Promise.allSettled(this.#writing);
    await this.staging?.drop();
  }

  #inline(): Content {
    return inlineContent(this.#chunk?.subarray(0, this.#filled) ?? Buffer.alloc(0));
  }

  /** All bytes are written, though not yet on disk. */
  async #complete(): Promise<Content> {
    if (this.#filled > 0) await this.#flush();
    await Promise.all(this.#writing);
    this.#free.length = 0;
    const chunks = Buffer.concat(this.#digests).toString("base64");
    return { size: this.#size, digest: this.#whole.digest("hex"), chunks };
  }

  async #seal(digest: Digest): Promise<void> {
    this.#digest = digest;
    await this.#onDisk(async () => this.staging?.seal?.(digest));
  }

  /** Begins to write the chunk that is filled. */
  async #flush(): Promise<void> {
    const buffer = this.#chunk as Buffer;
    const chunk = buffer.subarray(0, this.#filled);
    const position = this.#digests.length * CHUNK_BYTES;
    this.#chunk = undefined;
    this.#filled = 0;
    this.#digests.push(sha256(chunk));
    this.#whole.update(chunk);
    await this.#onDisk(async () => {
      this.staging ??= await this.#options.stage();
    });
    const written = this.#onDisk(async () => {
      await this.staging?.write(chunk, position);
      this.#free.push(buffer);
    });
    // The next call that waits for it rejects with a failure.
    this.#writing.push(handled(written));
  }

  async #buffer(): Promise<Buffer> {
    if (this.#writing.length >= WINDOW) await this.#writing.shift();
    return this.#free.pop() ?? Buffer.allocUnsafeSlow(CHUNK_BYTES);
  }

  #tooMuch(): AyesError {
    const { size, limit } = this.#options;
    if (size === undefined) return tooLarge("the file exceeds the limit of", limit);
    return new AyesError("invalid", `the source is larger than its declared size of ${size} bytes`);
  }

  async #onDisk(work: () => Promise<unknown>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (error instanceof AyesError) throw error;
      const { message } = error as Error;
      throw new AyesError(
        isDiskFull(error) ? "disk-full" : "storage-failed",
        `the file could not be staged: ${message}`,
      );
    }
  }
}

export function tooLarge(start: string, { bytes, engine }: SizeLimit): AyesError {
  const detail = `${start} ${bytes} bytes (${inUnits(bytes)})`;
  if (engine === undefined) return new AyesError("too-large", detail);
  const next = "store larger files in S3 or on a disk, with uploads()";
  return new AyesError("too-large", `${detail} in ${engine}. The file was not written`, { next });
}

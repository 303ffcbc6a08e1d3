/** Keeps the uploads of an engine until a transaction takes them, they are dropped, or they are not used for ten minutes. */

import { AyesError } from "../../api/errors.js";
import type { FileTraffic, StagedContent } from "../../api/files.js";
import { UPLOAD_IDLE_MS } from "../../api/limits.js";
import { handled } from "../../async/handled-promises.js";
import { type Content, checkDigest } from "../../encoding/file-contents.js";
import { newId } from "../../encoding/ids.js";
import { mustBe } from "../../validation/expectations.js";
import { requireObject } from "../../validation/transactions.js";
import { type SizeLimit, type Staging, tooLarge, Upload } from "./upload.js";

/** Uploads, and staged contents, at once. */
const MOST = 10_000;
const SWEEP_MS = 30_000;
/** After so many bytes an upload checks whether there is room for as many. */
const CHECK_BYTES = 16 * 1024 * 1024;
const PIECE_LIMIT_BYTES = 8 * 1024 * 1024;

/** Where uploads go. The optional calls are for replicas, which have disks of their own and name contents by their digest. */
export type UploadTarget<Own extends Staging = Staging> = {
  limit: SizeLimit;
  stage(name: string): Promise<Own>;
  requireRoom?(bytes: number): Promise<void>;
  spread?(digest: string): Promise<unknown>;
  unstage?(digest: string): Promise<unknown>;
};

type Entry<Own extends Staging = Staging> = {
  upload: Upload<Own>;
  content: Content | undefined;
  /** Bytes since the last check for room. */
  unchecked: number;
  touchedAt: number;
  /** The last call: they run one after the other. */
  last: Promise<unknown>;
};

export class Uploads<Own extends Staging = Staging>
  implements Pick<FileTraffic, "beginUpload" | "upload" | "endUpload" | "dropUpload">
{
  readonly #target: UploadTarget<Own>;
  readonly #entries = new Map<string, Entry<Own>>();
  readonly #sweeper: NodeJS.Timeout;
  #isClosed = false;

  constructor(target: UploadTarget<Own>) {
    this.#target = target;
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  async beginUpload(options: unknown = {}, stage: UploadTarget<Own>["stage"] = this.#target.stage): Promise<string> {
    const { limit } = this.#target;
    const record = requireObject(options, "the options", ["size", "inline"]);
    const size = record.size === undefined ? undefined : checkSize(record.size, limit);
    if (this.#entries.size >= MOST)
      throw new AyesError("overloaded", `the limit of ${MOST} concurrent uploads has been reached`);
    if (size !== undefined) await this.#target.requireRoom?.(size);
    const id = newId();
    const upload = new Upload({ stage: () => stage(id), limit, size, inline: record.inline !== false });
    this.#entries.set(id, {
      upload,
      content: undefined,
      unchecked: 0,
      touchedAt: performance.now(),
      last: Promise.resolve(),
    });
    return id;
  }

  async upload(id: string, bytes: Uint8Array): Promise<void> {
    if (!(bytes instanceof Uint8Array)) throw mustBe("each chunk of an upload", "a Uint8Array", bytes);
    if (bytes.length > PIECE_LIMIT_BYTES)
      throw new AyesError("too-large", "a chunk of an upload exceeds the limit of 8 MiB");
    await this.#inOrder(id, async (entry) => {
      if (entry.content) throw new AyesError("invalid", "the upload has already finished");
      await entry.upload.write(bytes);
      await this.#checkRoom(entry, bytes.length);
    });
  }

  async endUpload(id: string, options: unknown = {}): Promise<StagedContent> {
    const record = requireObject(options, "the options", ["digest"]);
    const expected = record.digest === undefined ? undefined : checkDigest(record.digest);
    return this.#inOrder(id, async (entry) => {
      const content = entry.content ?? (await entry.upload.finish(expected));
      // Before: a replica that comes back meanwhile gets it too.
      entry.content = content;
      if (content.chunks !== undefined) await this.#target.spread?.(content.digest);
      const { size, digest } = content;
      return { staged: id, size, digest };
    });
  }

  /** Ignores an unknown upload. */
  async dropUpload(id: string): Promise<void> {
    const entry = this.#entries.get(id);
    if (!entry) return;
    this.#entries.delete(id);
    await entry.last.catch(() => undefined);
    await this.#clean(entry);
  }

  /** The content that was staged under this name. */
  contentOf(id: string): Content {
    const content = this.#entries.get(id)?.content;
    if (content) return content;
    throw new AyesError(
      "no-content",
      `staged content ${JSON.stringify(id.slice(0, 40))} was not found. It was released, its connection was lost, or it expired after ${UPLOAD_IDLE_MS / 60_000} minutes without use`,
    );
  }

  stagingOf(id: string): Own | undefined {
    return this.#entries.get(id)?.upload.staging;
  }

  /** Copies staged contents to replicas that are new, or were away. */
  async spread(): Promise<void> {
    for (const { content } of this.#entries.values()) {
      if (content?.chunks !== undefined) await this.#target.spread?.(content.digest);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#sweeper);
    await Promise.all([...this.#entries.keys()].map((id) => this.dropUpload(id)));
  }

  /** A failed upload cannot go on. */
  #inOrder<T>(id: string, work: (entry: Entry) => Promise<T>): Promise<T> {
    const entry = this.#entries.get(id);
    if (this.#isClosed) return Promise.reject(new AyesError("closed"));
    if (!entry)
      return Promise.reject(
        new AyesError(
          "not-found",
          `the upload has failed, or it expired after ${UPLOAD_IDLE_MS / 60_000} minutes without use`,
          { next: "upload the file again" },
        ),
      );
    entry.touchedAt = performance.now();
    const done = entry.last.then(() => entry.upload.staging?.renew?.()).then(() => work(entry));
    entry.last = done;
    return done.catch(async (error: unknown) => {
      await this.dropUpload(id);
      throw error;
    });
  }

  /** The same bytes may be staged twice: the last upload of them removes them. */
  async #clean({ upload }: Entry): Promise<void> {
    await upload.drop();
    const { digest } = upload;
    if (digest === undefined) return;
    const isShared = [...this.#entries.values()].some((other) => other.upload.digest === digest);
    if (!isShared) await this.#target.unstage?.(digest);
  }

  /** Its size may not be known, so the reserve stays free in any case. */
  async #checkRoom(entry: Entry, bytes: number): Promise<void> {
    entry.unchecked += bytes;
    if (entry.unchecked < CHECK_BYTES) return;
    entry.unchecked = 0;
    await this.#target.requireRoom?.(CHECK_BYTES);
  }

  #sweep(): void {
    const before = performance.now() - UPLOAD_IDLE_MS;
    for (const [id, { touchedAt }] of this.#entries) if (touchedAt < before) handled(this.dropUpload(id));
  }
}

function checkSize(size: unknown, limit: SizeLimit): number {
  if (typeof size !== "number" || !Number.isSafeInteger(size) || size < 0) {
    throw mustBe("size", "a non-negative integer", size);
  }
  if (size <= limit.bytes) return size;
  throw tooLarge(`the file has ${size} bytes, and the limit is`, limit);
}

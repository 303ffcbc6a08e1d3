/** Implements `FileReading`: the bytes of an open file, or of a range of it. */

import { AyesError } from "../../api/errors.js";
import type { ByteRange, FileReading, FileTraffic, OpenFile } from "../../api/files.js";
import { facadeOf, handedOut, handled } from "../../async/handled-promises.js";
import { CHUNK_BYTES } from "../../encoding/file-contents.js";
import { isInterruption } from "../../encoding/file-sources.js";
import { ownBuffer } from "../../encoding/values.js";
import { describe } from "../../support/json-shape.js";
import { requireFields, requireObject } from "../../validation/transactions.js";

export type ReadTraffic = Pick<FileTraffic, "readFile" | "closeFile">;

/** Checks the range of an open file, and closes the file when the range is none of it. */
export async function readingOf(traffic: ReadTraffic, file: OpenFile, asked?: ByteRange): Promise<FileReading> {
  try {
    return new OpenReading(traffic, file, rangeOf(asked, file.size));
  } catch (error) {
    await traffic.closeFile(file.id);
    throw error;
  }
}

/** The range with both bounds. */
export function rangeOf(asked: unknown, size: number): { start: number; end: number } {
  if (asked === undefined) return { start: 0, end: size };
  const record = requireObject(asked, "the range");
  requireFields(record, ["start", "end"], "the range");
  const { start = 0, end = size } = record;
  const isCount = (bound: unknown): bound is number => Number.isSafeInteger(bound) && (bound as number) >= 0;
  if (!isCount(start)) throw new AyesError("invalid", `range.start must be a number of bytes, not ${describe(start)}`);
  if (!isCount(end)) throw new AyesError("invalid", `range.end must be a number of bytes, not ${describe(end)}`);
  if (start > end) throw new AyesError("invalid", `the range ends at ${end}, before it starts at ${start}`);
  if (start > size) throw new AyesError("invalid", `the range starts at ${start}, but the file has only ${size} bytes`);
  return { start, end: Math.min(end, size) };
}

/** Reports a lost connection as a transient failure. The file is not missing, and no outcome is unknown. */
export function downloadFailed(path: string, cause: unknown): never {
  if (!isInterruption(cause)) throw cause;
  const detail = `the download of file ${JSON.stringify(path)} was interrupted, because the connection broke or timed out, or because the file was not read within a minute after it was opened`;
  throw Object.assign(new AyesError("unavailable", detail, { file: path, next: "read the file again" }), { cause });
}

/** The cluster closes a file after a minute without a read. */
const HEARTBEAT_MS = 20_000;

/** Keeps a file open while its reader pauses. Closes the file of a reader that has been garbage-collected. */
function startHeartbeat(reader: WeakRef<FileReading>, traffic: ReadTraffic, id: string): NodeJS.Timeout {
  const beat = async (): Promise<unknown> => {
    const size = reader.deref()?.size;
    if (size !== undefined) return traffic.readFile(id, size);
    clearInterval(timer);
    return traffic.closeFile(id);
  };
  const timer = setInterval(() => handled(beat()), HEARTBEAT_MS);
  return timer.unref();
}

/** Pieces that are under way behind the next one, so that a distant reader does not wait a round trip for each. */
const AHEAD_MOST = 3;

type Piece = { bytes: Promise<Uint8Array>; isThere: boolean };

class OpenReading implements FileReading {
  readonly path: string;
  readonly size: number;
  readonly digest: string;
  readonly version: string;
  readonly modifiedAt: number;
  readonly type?: string;
  readonly mode?: number;
  readonly replica: string;
  readonly range: { start: number; end: number };
  readonly #traffic: ReadTraffic;
  readonly #id: string;
  #begun = false;
  #isClosed = false;
  #heartbeat: NodeJS.Timeout | undefined;

  constructor(traffic: ReadTraffic, file: OpenFile, range: { start: number; end: number }) {
    const { id, path, size, digest, version, modifiedAt, type, mode, replica } = file;
    this.path = path;
    this.size = size;
    this.digest = digest;
    this.version = version;
    this.modifiedAt = modifiedAt;
    if (type !== undefined) this.type = type;
    if (mode !== undefined) this.mode = mode;
    this.replica = replica;
    this.range = range;
    this.#traffic = traffic;
    this.#id = id;
  }

  [Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    const pieces = this.#pieces(ownBuffer);
    // A generator that is ended before its first step does not run its `finally` block.
    const closeUnread = (): Promise<void> | undefined => (this.#begun ? undefined : this.close());
    return facadeOf(
      pieces,
      {
        return: (value) => pieces.return(value).finally(closeUnread),
        throw: (error) => pieces.throw(error).finally(closeUnread),
      },
      handedOut,
    );
  }

  bytes(): Promise<Buffer> {
    return this.#bytes();
  }

  text(): Promise<string> {
    return this.#bytes().then((bytes) => bytes.toString("utf8"));
  }

  close(): Promise<void> {
    this.#begun = true;
    this.#isClosed = true;
    clearInterval(this.#heartbeat);
    return handled(this.#traffic.closeFile(this.#id));
  }

  async *#pieces<Taken>(take: (bytes: Uint8Array) => Taken): AsyncGenerator<Taken> {
    if (this.#begun)
      throw new AyesError(
        "invalid",
        "the content of this file was already consumed. Call read() again to get a new stream",
      );
    this.#begun = true;
    this.#heartbeat = startHeartbeat(new WeakRef(this), this.#traffic, this.#id);
    const { start, end } = this.range;
    const pieces: Piece[] = [];
    let [asked, ahead] = [start, 0];
    const askFor = (count: number) => {
      for (; pieces.length < count && asked < end; asked += CHUNK_BYTES - (asked % CHUNK_BYTES)) {
        pieces.push(this.#ask(asked));
      }
    };
    try {
      for (let position = start; position < end;) {
        askFor(1);
        const next = pieces.shift();
        // A reader that is slower than the pieces come gets no more of them: they take memory.
        if (next?.isThere === false) ahead = Math.min(ahead + 1, AHEAD_MOST);
        askFor(ahead);
        const bytes = await next?.bytes.catch((error: unknown) => {
          if (this.#isClosed) throw error;
          return downloadFailed(this.path, error);
        });
        if (!bytes?.length) break;
        yield take(bytes.subarray(0, end - position));
        position += bytes.length;
      }
    } finally {
      await this.close().catch(() => undefined);
    }
  }

  #ask(position: number): Piece {
    const piece: Piece = { bytes: handled(this.#traffic.readFile(this.#id, position)), isThere: false };
    handled(
      piece.bytes.then(() => {
        piece.isThere = true;
      }),
    );
    return piece;
  }

  async #bytes(): Promise<Buffer> {
    const { start, end } = this.range;
    const all = Buffer.alloc(end - start);
    let filled = 0;
    for await (const piece of this.#pieces((bytes) => bytes)) {
      all.set(piece, filled);
      filled += piece.length;
    }
    return all;
  }
}

export function isReading(source: unknown): boolean {
  return source instanceof OpenReading;
}

/**
 * Takes over the source of a file at the moment of the call. Every write of a file reads its source through this class, so that
 * the stored bytes are those that the caller gave, and a source that fails or stalls affects only its own call.
 */

import { Readable } from "node:stream";
import { isUint8Array } from "node:util/types";
import { AyesError } from "../api/errors.js";
import type { FileSource } from "../api/files.js";
import { handled } from "../async/handled-promises.js";
import { describe } from "../support/json-shape.js";
import { CHUNK_BYTES } from "./file-contents.js";
import { MinipassReader } from "./minipass-reader.js";

type Stream = Iterable<unknown> | AsyncIterable<unknown>;
type State = "new" | "reading" | "complete" | "stopped" | "failed";
type Reader = {
  next(): Promise<{ done?: boolean | undefined; value?: unknown }>;
  /** Ends the stream before its last chunk. `isWaiting` tells whether a call of `next` is pending. */
  cancel(isWaiting: boolean): Promise<unknown>;
};
type Held = { emittedBytes: number; release(): void };

/** The streams that a write has begun to read, and whether they have delivered any bytes. */
const opened = new WeakMap<object, boolean>();
const ignore = (): void => {};

export class Source implements AsyncIterable<Uint8Array> {
  /** A string, or copies of the caller's buffers. A stream has no content in memory. */
  readonly #content: string | readonly Uint8Array[] | undefined;
  readonly #given: unknown;
  /** Whether the stream must deliver something, because an empty result would only mean that it is used up. */
  readonly #wasRead: boolean = false;
  readonly #minipass: MinipassReader | undefined;
  readonly #streamx: Held | undefined;
  #reader: Reader | undefined;
  #stopped: { reason: unknown } | undefined;
  /** Rejects the read that is pending. */
  #interrupt: ((reason: unknown) => void) | undefined;
  #size = 0;
  #state: State = "new";
  /** Runs before the first chunk is read. Its result runs after the last chunk, and can refuse the content by rejecting. */
  guard: (() => (size: number) => Promise<void>) | undefined;
  /** Whether `stop` discards the rest of an HTTP request. Otherwise its connection stalls, and the server must close it. */
  drainsRequest = false;

  /** Never throws. A source that is not valid fails when it is read. */
  static of(given: FileSource): Source {
    return given instanceof Source ? given : new Source(given);
  }

  private constructor(given: unknown) {
    const chunks = chunksIn(given);
    this.#content = typeof given === "string" ? given : chunks && copiesOf(chunks);
    if (this.#content !== undefined) return;
    this.#given = given;
    this.#wasRead = isDisturbed(given);
    if (!isNodeStream(given)) return;
    // An error without a listener would end the process. The second listener keeps a flowing stream from losing chunks.
    given.on("error", (error) => this.#interruptWith(error)).on("readable", ignore);
    this.#minipass = MinipassReader.of(given);
    this.#streamx = "_duplexState" in given || !isIterable(given) ? holdStreamx(given) : undefined;
  }

  /** Whether it can be read more than once. */
  get isInMemory(): boolean {
    return this.#content !== undefined;
  }

  /** The size of a string or of buffers. It is 0 for a stream. */
  get bytesInMemory(): number {
    const content = this.#content ?? "";
    return typeof content === "string"
      ? Buffer.byteLength(content)
      : content.reduce((sum, { length }) => sum + length, 0);
  }

  /** `waiting`: a read is pending. `stopped`: the reader has given up. `failed`: the stream itself has failed. */
  get state(): State | "waiting" {
    return this.#state === "reading" && this.#interrupt ? "waiting" : this.#state;
  }

  /** The bytes that a stream has delivered so far. */
  get size(): number {
    return this.#size;
  }

  /** Whether a second `Source` could read the same object from its beginning. */
  get mayRestart(): boolean {
    return !this.isInMemory && !isOneShot(Object(this.#given));
  }

  /** Whether the buffers that this source has copied still hold the same bytes. A stream always matches itself. */
  matches(given: FileSource): boolean {
    const [copies, chunks] = [this.#content, chunksIn(given)];
    if (typeof copies !== "object" || !chunks) return given === (this.#content ?? this.#given);
    const isSame = (chunk: Uint8Array, index: number) => Buffer.compare(chunk, copies[index] as Uint8Array) === 0;
    return chunks.length === copies.length && chunks.every(isSame);
  }

  /** Yields chunks of at most 1 MiB, which share no memory with the caller. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    const content = this.#content;
    if (content === undefined) return yield* this.#read();
    for (const bytes of typeof content === "string" ? [bytesIn(content)] : content) {
      for (const slice of slicesOf(bytes)) {
        this.#requireRunning();
        yield slice;
      }
    }
  }

  /**
   * Makes the pending read and all later reads reject, and ends a stream that is partly read. A stream that was never read stays
   * as it is, so that the caller can still use it. Call this after every write, whatever has happened.
   */
  stop(reason?: unknown): void {
    const isWaiting = this.#interrupt !== undefined;
    this.#interruptWith(reason);
    if (isNodeStream(this.#given)) this.#given.removeListener("readable", ignore);
    if (this.#minipass?.release()) opened.set(Object(this.#given), true);
    this.#streamx?.release();
    if (this.#state !== "reading") return;
    this.#state = "stopped";
    if (this.#reader) handled(this.#reader.cancel(isWaiting));
  }

  /** Reads a stream to its end, unless a write has begun to read it. */
  drain(): void {
    if (this.#state === "new") handled(drain(this.#read()));
  }

  async *#read(): AsyncGenerator<Uint8Array> {
    this.#requireRunning();
    const stream = requireStream(this.#given);
    if (this.#state !== "new" || (opened.has(stream) && isOneShot(stream))) throw usedUp();
    // `fetch` cancels a body that nobody reads yet when its response is garbage-collected, which can be after the call.
    const mustDeliver = this.#wasRead || opened.get(stream) === true || (isWebStream(stream) && isDisturbed(stream));
    const reader = this.#minipass ?? readerOf(stream, this.drainsRequest);
    opened.set(stream, mustDeliver);
    this.#reader = reader;
    this.#state = "reading";
    const verify = this.guard?.();
    try {
      for (let next = await this.#wait(reader.next()); !next.done; next = await this.#wait(reader.next())) {
        yield* this.#copiesOf(requireBytes(next.value), stream);
      }
      if (mustDeliver && this.#size === 0) throw usedUp();
      requireWhole(stream, this.#size, this.#streamx?.emittedBytes);
      if (verify) await this.#wait(verify(this.#size));
      this.#state = "complete";
    } catch (error) {
      const hasFailed = this.#state === "reading";
      this.stop(error);
      if (hasFailed) this.#state = "failed";
      throw error;
    } finally {
      this.stop();
    }
  }

  *#copiesOf(chunk: Uint8Array, stream: Stream): Generator<Uint8Array> {
    for (const slice of slicesOf(chunk)) {
      if (this.#size === 0) opened.set(stream, true);
      this.#size += slice.length;
      yield Buffer.from(slice);
      this.#requireRunning();
    }
  }

  /** A race with one promise for the whole stream would keep every chunk in memory. */
  #wait<T>(work: Promise<T>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.#interrupt = reject;
      work.then(resolve, reject);
      if (this.#stopped) reject(this.#stopped.reason ?? abandoned());
    }).finally(() => {
      this.#interrupt = undefined;
    });
  }

  #interruptWith(reason: unknown): void {
    this.#stopped ??= { reason };
    this.#interrupt?.(this.#stopped.reason ?? abandoned());
  }

  #requireRunning(): void {
    if (this.#state === "complete") throw usedUp();
    if (this.#stopped) throw this.#stopped.reason ?? abandoned();
  }
}

/** A text in UTF-8. Throws `invalid` for one that would become another text. */
export function bytesIn(text: string): Uint8Array {
  if (text.isWellFormed()) return Buffer.from(text);
  throw new AyesError("invalid", "the string contains a lone surrogate, so it cannot be encoded as UTF-8");
}

/** The buffers of a source that is all in memory. */
function chunksIn(given: unknown): readonly Uint8Array[] | undefined {
  if (isUint8Array(given)) return [given];
  const chunks: unknown[] | undefined = Array.isArray(given) || given instanceof Set ? [...given] : undefined;
  return chunks?.every(isUint8Array) ? chunks : undefined;
}

/** A buffer that a list repeats is copied once. */
function copiesOf(chunks: readonly Uint8Array[]): Uint8Array[] {
  const copies = new Map([...new Set(chunks)].map((chunk) => [chunk, Buffer.from(chunk)]));
  return chunks.map((chunk) => copies.get(chunk) as Uint8Array);
}

function* slicesOf(bytes: Uint8Array): Iterable<Uint8Array> {
  for (let start = 0; start < bytes.length; start += CHUNK_BYTES) yield bytes.subarray(start, start + CHUNK_BYTES);
}

function readerOf(stream: Stream, drainsRequest: boolean): Reader {
  if (isWebStream(stream)) {
    const reader = stream.getReader();
    const release = (): void => reader.releaseLock();
    return {
      async next() {
        const next = await reader.read();
        if (next.done) release();
        return next;
      },
      cancel: () => reader.cancel().finally(release),
    };
  }
  const isRequest = typeof Object(stream).method === "string";
  // The form parser of busboy and multer stops for good if the stream of one of its files is destroyed.
  const isFormFile = typeof Object(stream).truncated === "boolean";
  const drained = (isFormFile || (drainsRequest && isRequest)) && stream instanceof Readable ? stream : undefined;
  const chunks = (async function* () {
    yield* drained?.iterator({ destroyOnReturn: false }) ?? iterableOf(stream);
  })();
  return {
    next: () => chunks.next(),
    cancel(isWaiting) {
      // `return` waits for the pending chunk. Destroying the request of an HTTP server would also close the socket for its response.
      if (isWaiting && isNodeStream(stream) && !isRequest && !drained) stream.destroy?.();
      // Without a listener for data, Node pauses the stream again when it notices that the iterator has ended.
      return chunks.return().then(() => drained?.on("data", ignore).resume());
    },
  };
}

/** A stream of readable-stream 2 has no iterator. The iterator of Node needs only `read` and the events. */
function iterableOf(stream: Stream): Stream {
  return isIterable(stream) ? stream : Readable.prototype[Symbol.asyncIterator].call(stream);
}

function isIterable(given: unknown): boolean {
  const { [Symbol.asyncIterator]: asynchronous, [Symbol.iterator]: synchronous } = Object(given);
  return typeof asynchronous === "function" || typeof synchronous === "function";
}

async function drain(chunks: AsyncIterator<unknown>): Promise<void> {
  while (!(await chunks.next()).done);
}

/** Streams of the packages readable-stream and minipass do not inherit from Node's class. */
function isNodeStream(given: unknown): given is Readable {
  const { on, pipe, read } = Object(given) as Partial<Readable>;
  return typeof on === "function" && typeof pipe === "function" && typeof read === "function";
}

function isWebStream(given: unknown): given is ReadableStream<unknown> {
  return typeof (Object(given) as Partial<ReadableStream>).getReader === "function";
}

/** Other iterables may start from the beginning each time. */
function isOneShot(stream: Stream): boolean {
  return isNodeStream(stream) || isWebStream(stream) || "next" in stream;
}

/** Node knows that only of its own streams. The others show at least that they have ended. */
function isDisturbed(given: unknown): boolean {
  if (isNodeStream(given) && (given.readable === false || given.destroyed || Object(given).emittedEnd)) return true;
  return (isNodeStream(given) || isWebStream(given)) && Readable.isDisturbed(given as Readable);
}

function requireStream(given: unknown): Stream {
  if (isIterable(given) || isNodeStream(given)) return Object(given) as Stream;
  const detail = `the source of a file must be a string, a Uint8Array or a stream of bytes, not ${describe(given)}`;
  const next = "pipe a stream without a read() method into a PassThrough of node:stream, and pass that";
  throw new AyesError("invalid", detail, typeof Object(given).pipe === "function" ? { next } : {});
}

/** A `readable` listener does not hold back a stream of streamx or readable-stream 2. `pause()` does, and the count shows any loss after a `resume()`. */
function holdStreamx(stream: Readable): Held {
  const count = (chunk: Uint8Array): void => {
    held.emittedBytes += chunk.length;
  };
  const release = (): void => {
    if (stream.off("data", count).listenerCount("data") > 0) stream.resume();
  };
  const held: Held = { emittedBytes: 0, release };
  stream.on("data", count).pause();
  return held;
}

/** An entry of a damaged `tar` archive, and a file of `busboy` that reaches its limit, end early without an error. */
function requireWhole(stream: Stream, delivered: number, emitted: number | undefined): void {
  if (!isNodeStream(stream)) return;
  const { truncated, blockRemain, size } = Object(stream);
  if (truncated === true) {
    const detail = `the stream was truncated after ${delivered} bytes, so the file was not written`;
    throw new AyesError("too-large", detail, { next: "send a smaller file, or raise the limit of the form parser" });
  }
  const expected: unknown = typeof blockRemain === "number" ? size : emitted;
  if (typeof expected !== "number" || expected <= delivered) return;
  const detail = `the stream has ${expected} bytes, but delivered only ${delivered}, so the file was not written`;
  throw new AyesError("invalid", detail, {
    next: "pass the stream before any await, and do not resume it. If it is an entry of an archive, check that the archive is complete",
  });
}

function requireBytes(chunk: unknown): Uint8Array {
  if (isUint8Array(chunk)) return chunk;
  throw new AyesError("invalid", `each chunk of a stream must be a Uint8Array, not ${describe(chunk)}`);
}

function usedUp(): AyesError {
  return new AyesError("invalid", "the stream has already been read, so the file was not written", {
    next: "create a new stream for each write",
  });
}

function abandoned(): AyesError {
  return new AyesError("invalid", "the call that was reading the source of the file has ended. Nothing was written");
}

/**
 * Reads a stream of the package minipass, such as an entry of `tar`. A `readable` listener does not hold such a stream back, and
 * `tar.list` resumes each entry when its callback returns. The stream's own iterator can also end early without an error.
 */

import type { EventEmitter } from "node:events";
import { isUint8Array } from "node:util/types";

type Minipass = EventEmitter &
  Record<"pause" | "resume" | "destroy", () => void> & { flowing: boolean; promise(): Promise<void> };

export class MinipassReader {
  readonly #stream: Minipass;
  readonly #chunks: unknown[] = [];
  #ending: Promise<void> | undefined;
  #hasEnded = false;
  #hasTaken = false;
  /** Whether nothing else needs the stream to flow. An archive waits for each entry, and a caller may have other listeners. */
  #isOnlyReader = false;
  #wake: (() => void) | undefined;

  /** Returns undefined for any other source. */
  static of(given: unknown): MinipassReader | undefined {
    const { emittedEnd, promise } = Object(given);
    const isMinipass = typeof emittedEnd === "boolean" && typeof promise === "function";
    return isMinipass ? new MinipassReader(given as Minipass) : undefined;
  }

  /** A `data` listener starts the stream, so the listener is added only when the stream starts anyway. */
  private constructor(stream: Minipass) {
    this.#stream = stream;
    if (stream.flowing) this.#listen();
    else stream.on("resume", this.#listen);
  }

  async next(): Promise<{ done: boolean; value: unknown }> {
    if (!this.#ending) this.#isOnlyReader = !("blockRemain" in this.#stream);
    this.#listen();
    while (this.#chunks.length === 0 && !this.#hasEnded) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        this.#stream.resume();
      });
    }
    if (this.#chunks.length > 0) return { done: false, value: this.#chunks.shift() };
    await this.#ending;
    return { done: true, value: undefined };
  }

  /** Destroys a stream that has stalled, so that its producer is notified. */
  async cancel(isWaiting: boolean): Promise<void> {
    if (isWaiting && this.#isOnlyReader) this.#stream.destroy();
  }

  /** Lets the rest of a started stream flow if something else waits for it. Returns whether any bytes were taken. */
  release(): boolean {
    this.#stream.off("resume", this.#listen);
    this.#chunks.length = 0;
    // A pending `next` would otherwise resume the stream, which nothing pauses any more.
    this.#hasEnded = true;
    if (this.#stream.listeners("data").includes(this.#take)) {
      this.#stream.off("data", this.#take);
      if (!this.#isOnlyReader) this.#stream.resume();
    }
    return this.#hasTaken;
  }

  readonly #listen = (): void => {
    if (this.#ending) return;
    const { destroyed, emittedEnd } = Object(this.#stream);
    this.#ending = destroyed && !emittedEnd ? Promise.reject(new Error("stream destroyed")) : this.#stream.promise();
    const onEnd = (): void => {
      this.#hasEnded = true;
      this.#wake?.();
    };
    this.#ending.then(onEnd, onEnd);
    this.#stream.on("data", this.#take);
  };

  /** A synchronous `tar.list` overwrites the chunks that a paused entry holds. So an entry pauses later, and its chunks are copied. */
  readonly #take = (chunk: unknown): void => {
    this.#chunks.push(isUint8Array(chunk) ? Buffer.from(chunk) : chunk);
    this.#hasTaken = true;
    if ("blockRemain" in this.#stream) queueMicrotask(() => this.#chunks.length > 0 && this.#stream.pause());
    else this.#stream.pause();
    this.#wake?.();
  };
}

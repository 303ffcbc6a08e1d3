/** Limits the bytes of files that are under way on a link, because every other call of that link waits behind them. */

import type { FileTraffic } from "../../api/files.js";
import { CHUNK_BYTES } from "../../encoding/file-contents.js";
import { Bounded } from "../../support/bounded-map.js";

/** The window has as many bytes as the link carries in this time, and at least one piece. */
const WINDOW_MS = 1000;
/** A piece takes 4.2 s at 2 Mbit/s. One that takes twice as long may be waiting for a disk, and must not hold up the others. */
const SLOT_MS = 8500;
/** An application need not close a file that it has opened. The pieces of a file whose size was dropped bypass the window. */
const REMEMBERED_FILES = 20_000;

/** The pieces of one direction. They start in the order of their arrival. */
class TransferWindow {
  readonly #waiting: { bytes: number; start(): void }[] = [];
  #size = CHUNK_BYTES;
  #inFlight = 0;
  /** All bytes that have been delivered, and the time of the last delivery. */
  #delivered = { bytes: 0, at: 0 };

  async run<Result>(bytes: number, send: () => Promise<Result>): Promise<Result> {
    if (this.#inFlight === 0) this.#delivered = { ...this.#delivered, at: performance.now() };
    await new Promise<void>((start) => {
      this.#waiting.push({ bytes, start });
      this.#advance();
    });
    const before = this.#delivered;
    let counted = bytes;
    const leave = (): void => {
      this.#inFlight -= counted;
      counted = 0;
      this.#advance();
    };
    const slot = setTimeout(leave, SLOT_MS).unref();
    try {
      const result = await send();
      // This is the delivery rate of BBR. It starts at the previous delivery, so that a small piece behind a large one does not inflate it.
      this.#delivered = { bytes: this.#delivered.bytes + bytes, at: performance.now() };
      const rate = (this.#delivered.bytes - before.bytes) / Math.max(this.#delivered.at - before.at, 1);
      this.#size = Math.max(CHUNK_BYTES, rate * WINDOW_MS);
      return result;
    } finally {
      clearTimeout(slot);
      leave();
    }
  }

  #advance(): void {
    for (let [next] = this.#waiting; next; [next] = this.#waiting) {
      if (this.#inFlight > 0 && this.#inFlight + next.bytes > this.#size) return;
      this.#inFlight += next.bytes;
      this.#waiting.shift()?.start();
    }
  }
}

export function withWindows(traffic: FileTraffic): FileTraffic {
  const [up, down] = [new TransferWindow(), new TransferWindow()];
  const sizes = new Bounded<number>(REMEMBERED_FILES);
  return {
    ...traffic,
    upload: (id, bytes) => up.run(bytes?.byteLength ?? 0, () => traffic.upload(id, bytes)),
    async openFile(path, options) {
      const file = await traffic.openFile(path, options);
      sizes.set(file.id, file.size);
      return file;
    },
    readFile(id, position) {
      const bytes = Math.min((sizes.get(id) ?? 0) - position, CHUNK_BYTES);
      const read = (): Promise<Uint8Array> => traffic.readFile(id, position);
      // A read at the end is the reader's heartbeat.
      return bytes > 0 ? down.run(bytes, read) : read();
    },
  };
}

/**
 * Limits the pipelined requests that run concurrently. Node passes on every request that it has parsed, so the limit on connections
 * does not bound them, and each response stays in memory until the earlier responses of its connection have been sent.
 * Requests of one connection run concurrently only if all of them have a safe method (RFC 9112, section 9.3.2).
 */

import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";

/** A running request takes about 15 KiB of the heap without its response, and a waiting one far less. */
export const PIPELINED = { running: 128, waiting: 16_384 } as const;
const SAFE_METHODS: readonly unknown[] = ["GET", "HEAD", "OPTIONS"];

export class Pipelining {
  #running = 0;
  #waiting = 0;
  /** The last waiting request of each connection. Later requests wait too, so that all start in their order. */
  readonly #lastWaiting = new WeakMap<Socket, ServerResponse>();
  /** The connections with an unfinished request that may change something, and the last such request of each. */
  readonly #lastUnsafe = new WeakMap<Socket, ServerResponse>();

  /** Calls `start` now, or when the earlier responses of the connection have been sent. Returns false if too many requests wait. */
  admit(outgoing: ServerResponse, start: () => void): boolean {
    const { socket, method } = outgoing.req;
    if (!SAFE_METHODS.includes(method)) this.#noteUnsafe(outgoing);
    const mustWait = this.#lastUnsafe.has(socket) || this.#lastWaiting.has(socket);
    // Node gives a response its socket when it is the next to be sent.
    if (outgoing.socket) start();
    else if (this.#running < PIPELINED.running && !mustWait) this.#run(outgoing, start);
    else if (this.#waiting < PIPELINED.waiting) this.#wait(outgoing, start);
    else return false;
    return true;
  }

  #noteUnsafe(outgoing: ServerResponse): void {
    const { socket } = outgoing.req;
    this.#lastUnsafe.set(socket, outgoing);
    outgoing.once("close", () => {
      if (this.#lastUnsafe.get(socket) === outgoing) this.#lastUnsafe.delete(socket);
    });
  }

  #run(outgoing: ServerResponse, start: () => void): void {
    this.#running += 1;
    outgoing.once("close", () => {
      this.#running -= 1;
    });
    start();
  }

  #wait(outgoing: ServerResponse, start: () => void): void {
    const { socket } = outgoing.req;
    this.#waiting += 1;
    this.#lastWaiting.set(socket, outgoing);
    outgoing.once("close", () => {
      this.#waiting -= 1;
    });
    outgoing.once("socket", () => {
      if (this.#lastWaiting.get(socket) === outgoing) this.#lastWaiting.delete(socket);
      start();
    });
  }
}

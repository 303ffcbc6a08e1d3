/** Streams request bodies, as fast as they are read, from clients that must not fall silent. */

import type { HttpBindings } from "@hono/node-server";
import { AyesError } from "../../../api/errors.js";
import type { FileSource } from "../../../api/files.js";
import { withinOrThrow } from "../../../async/deadline.js";
import { HttpError } from "./answers.js";
import { Digests, verified } from "./digests.js";

/** A client must send this much in each `patienceMs`. */
const LEAST_BYTES = 64 * 1024;

/**
 * Reads a body in pieces. After an early end or an error the rest is thrown away, so that the client can read the answer.
 * A client that sends less than 64 KiB in `patienceMs` gets 408; the time that our side takes does not count.
 */
export async function* piecesOf(bindings: HttpBindings, patienceMs: number): AsyncGenerator<Uint8Array> {
  const { incoming } = bindings;
  invite(bindings);
  const pieces = incoming.iterator({ destroyOnReturn: false }) as AsyncIterableIterator<Uint8Array>;
  const next = () => pieces.next().catch(() => Promise.reject(cutOff()));
  const digests = new Digests(incoming);
  let waited = 0;
  let received = 0;
  try {
    for (;;) {
      const began = performance.now();
      const { done, value } = await withinOrThrow(patienceMs - waited, next(), () => tooSlow(patienceMs));
      if (done) return digests.verify();
      digests.update(value);
      waited += performance.now() - began;
      received += value.length;
      if (received >= LEAST_BYTES) waited = received = 0;
      yield value;
    }
  } finally {
    // Not awaited: the iterator may wait for a piece that never comes.
    void pieces.return?.().catch(() => undefined);
    incoming.resume();
  }
}

/** A small body arrives with its headers, and so needs no listeners and no timer. Returns undefined for any other body. */
export function takeArrived({ incoming }: HttpBindings, most: number): Buffer | undefined {
  const length = incoming.readableLength;
  if (!incoming.complete || incoming.destroyed || length === 0 || length > most) return undefined;
  // With a size, the stream returns all its pieces as one buffer, but does not end yet.
  const body: Buffer = incoming.read(length);
  incoming.resume();
  return body;
}

/** Tells a client that waits for it (`expect: 100-continue`) to send its body. */
export function invite({ incoming, outgoing }: HttpBindings): void {
  const waits = /\b100-continue\b/i.test(incoming.headers.expect ?? "");
  if (waits && incoming.httpVersion === "1.1") outgoing.writeContinue();
}

/** Refuses a client that is too slow. */
export function tooSlow(patienceMs: number): AyesError {
  const detail = `the request body arrived too slowly: the server timed out after ${patienceMs} ms`;
  const next = "send the request again";
  return new HttpError(408, { code: "invalid", detail, next }, { connection: "close" });
}

/** Refuses a body whose connection has ended too early. */
export function cutOff(): AyesError {
  return new AyesError("invalid", "the connection closed before the request body was complete");
}

/** Each takes up to 5 MiB of memory. */
const UPLOADS_MOST = 128;

/** Limits how many bodies stream in at once, since each takes memory. */
export class Bodies {
  readonly #patienceMs: number;
  #count = 0;

  /** `patienceMs`: how long a client may take for its next part. */
  constructor(patienceMs: number) {
    this.#patienceMs = patienceMs;
  }

  async take<T>(bindings: HttpBindings, work: (body: FileSource) => Promise<T>): Promise<T> {
    if (this.#count >= UPLOADS_MOST)
      throw new AyesError("overloaded", `the server has reached its limit of ${UPLOADS_MOST} concurrent uploads`);
    const arrived = takeArrived(bindings, LEAST_BYTES);
    // Such a body is already in memory. If it counted, a burst of small files would reach the limit.
    if (arrived) return work(verified(bindings.incoming, arrived));
    this.#count += 1;
    try {
      return await work(piecesOf(bindings, this.#patienceMs));
    } finally {
      this.#count -= 1;
    }
  }
}

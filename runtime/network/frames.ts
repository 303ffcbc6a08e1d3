/**
 * Frames: messages as bytes on a stream. Each has a length, a checksum, the length inverted, and plain msgpack. A bad
 * frame ends the stream.
 */

import zlib from "node:zlib";
import { Packr } from "msgpackr";
import { GrowingBuffer } from "../support/growing-buffer.js";
import { requirePlain } from "./plain-msgpack.js";

/** A longer frame is refused by its length, before any of it is kept. */
export const FRAME_LIMIT_BYTES = 64 * 1024 * 1024;
/** A damaged length must show at once: otherwise everything to come would be taken for one long frame. */
export const HEADER_BYTES = 12;

// Nothing beyond JSON and bytes.
const packr = new Packr({ useRecords: false, moreTypes: false });

export function encodeFrame(payload: unknown): Buffer {
  const body = packr.pack(payload);
  const frame = Buffer.allocUnsafe(HEADER_BYTES + body.length);
  frame.writeUInt32LE(body.length, 0);
  frame.writeUInt32LE(zlib.crc32(body), 4);
  frame.writeUInt32LE(~body.length >>> 0, 8);
  frame.set(body, HEADER_BYTES);
  return frame;
}

/** Cuts a stream into frames. It takes every chunk in order. */
export class FrameReader {
  readonly #begun = new GrowingBuffer();

  /** Bytes of an incomplete frame. */
  get pending(): number {
    return this.#begun.length;
  }

  /** The whole length of that frame, or of its header while the header is incomplete. */
  get expected(): number {
    return this.pending + this.#missing();
  }

  /** Returns the payloads that this chunk completes. Throws on a frame that is too long, damaged or not plain msgpack. */
  *push(chunk: Buffer): Iterable<unknown> {
    let rest = chunk;
    while (rest.length > 0) {
      const missing = this.#missing();
      if (missing === 0 && rest.length >= lengthOf(rest)) {
        // Most frames come whole and are not copied.
        const frame = rest.subarray(0, lengthOf(rest));
        rest = rest.subarray(frame.length);
        yield payloadOf(frame);
        continue;
      }
      const part = missing === 0 ? rest : rest.subarray(0, missing);
      this.#begun.add(part);
      rest = rest.subarray(part.length);
      if (this.#missing() === 0) yield payloadOf(this.#begun.take());
    }
  }

  /** How much of the current frame, or of its header, is still to come; 0 between two frames. */
  #missing(): number {
    return this.#begun.length === 0 ? 0 : lengthOf(this.#begun.front) - this.#begun.length;
  }
}

/** The length of the frame that begins here; that of a header while the header is incomplete. */
function lengthOf(bytes: Buffer): number {
  if (bytes.length < HEADER_BYTES) return HEADER_BYTES;
  const size = bytes.readUInt32LE(0);
  if (bytes.readUInt32LE(8) !== ~size >>> 0) throw new Error("the length of a frame is damaged");
  if (size > FRAME_LIMIT_BYTES) throw new Error(`a frame of ${size} bytes is over the limit of ${FRAME_LIMIT_BYTES}`);
  return HEADER_BYTES + size;
}

function payloadOf(frame: Buffer): unknown {
  const body = frame.subarray(HEADER_BYTES);
  if (zlib.crc32(body) !== frame.readUInt32LE(4)) throw new Error("a frame is damaged");
  requirePlain(body);
  return packr.unpack(body);
}

/**
 * Finds out whether the new stream of a retry is fed by a used-up one, as `request.pipe(createGzip())` is. No stream tells that,
 * so its size is compared with the size of the stream that an earlier attempt wrote in its place.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError } from "../../api/errors.js";
import type { Source } from "../../encoding/source.js";

/** `wasComplete` tells whether the stream had been read to its end before the retry. */
export type EarlierStream = { source: Source; wasComplete: boolean };

/** What encoders make of no input: nothing, deflate, zstd, a cipher's padding, gzip, zip, and the padding with its IV. */
const EMPTY_SIZES = [0, 8, 9, 16, 20, 22, 32];
/** Up to this size, a stream counts as a mere header if the earlier one was many times as long. An empty tar archive has 1 KiB. */
const HEADER_BYTES = { samePath: 1024, otherPath: 64 };
const SHRINK_FACTOR = 10;
const POLL_MS = 20;
/** Two streams with one source end together. An earlier stream that delivers nothing for this many polls was abandoned. */
const IDLE_POLLS = 25;

/** Call this before the new stream is read. Returns the check of its size, which rejects with `invalid`. */
export function guardAgainst(
  { source, wasComplete }: EarlierStream,
  path: string,
  isSamePath: boolean,
): (size: number) => Promise<void> {
  // A source that is piped into both streams waits for the slower one.
  source.drain();
  return async (size) => {
    await untilIdle(source);
    if (!(wasComplete ? isNearlyEmpty(size, source.size, isSamePath) : mayBeRemainder(size, source))) return;
    const first =
      source.state === "complete" ? `had ${source.size} bytes` : `was interrupted after ${source.size} bytes`;
    const detail = `the transaction function was retried, and its stream for ${JSON.stringify(path)} seems to be used up: it has ${size} bytes, but the stream of the first attempt ${first}. The file was not written`;
    throw new AyesError("invalid", detail, {
      file: path,
      next: "create the stream before the transaction. If the shorter content is right, declare its size, or pass it as a buffer",
    });
  };
}

function isNearlyEmpty(size: number, before: number, isSamePath: boolean): boolean {
  if (EMPTY_SIZES.includes(size) && size < before) return true;
  return size <= HEADER_BYTES[isSamePath ? "samePath" : "otherPath"] && before > SHRINK_FACTOR * size;
}

/** A stream that has failed by itself leaves no remainder. A stream that we have stopped leaves one of an unknown size. */
function mayBeRemainder(size: number, earlier: Source): boolean {
  if (earlier.state === "failed") return false;
  return earlier.state === "stopped" ? earlier.size > 0 : size < earlier.size;
}

async function untilIdle(source: Source): Promise<void> {
  for (let idlePolls = 0; idlePolls < IDLE_POLLS && (source.state === "reading" || source.state === "waiting");) {
    const { size } = source;
    await sleep(POLL_MS);
    idlePolls = source.state === "waiting" && source.size === size ? idlePolls + 1 : 0;
  }
}

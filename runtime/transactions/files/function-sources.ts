/**
 * Takes over the sources of all attempts of one transaction function.
 *
 * A retry may write a new stream that is fed by a used-up one, as `request.pipe(createGzip())` is. No stream tells that, so the
 * size of a new stream is compared with the size of the stream that an earlier attempt wrote in its place.
 */

import { AyesError } from "../../api/errors.js";
import type { FileSource } from "../../api/files.js";
import { Source } from "../../encoding/source.js";
import { isReading } from "./reading.js";

/** Without `folder`, it is a file of the cluster. The path has not been validated yet. */
type Target = { folder?: string; path: string };
/** `wasComplete` tells whether the stream had been read to its end before the retry. */
type Earlier = { source: Source; wasComplete: boolean };

/** What remains of no input: nothing, a deflate stream, a cipher's padding, a gzip stream, and other short headers. */
const EMPTY_SIZES = [0, 8, 16, 20, 64];
/** An empty tar archive has this size. Such a stream counts as empty if the earlier one was many times as long. */
const LONG_HEADER_BYTES = 1024;
const SHRINK_FACTOR = 16;

export class FunctionSources {
  readonly #objects = new WeakMap<object, Source>();
  readonly #strings = new Map<unknown, Source>();
  readonly #streams: Source[] = [];
  /** The streams of this attempt, in the order of the calls, by target and by their number among the streams of that target. */
  readonly #current = new Map<string, Source>();
  readonly #earlier = new Map<string, Earlier>();
  #earlierInOrder: Earlier[] = [];

  /** Returns the same `Source` for the same stream, and for a string or buffer with unchanged content. */
  take(given: FileSource, target: Target): Source {
    const isObject = Object(given) === given;
    const known = isObject ? this.#objects.get(given as object) : this.#strings.get(given);
    const source = known?.matches(given) ? known : Source.of(given);
    if (isObject) this.#objects.set(given as object, source);
    else this.#strings.set(given, source);
    if (source.isInMemory) return source;
    if (source !== known) this.#streams.push(source);
    // A file of the cluster is always read from its beginning.
    if (isReading(given)) return source;
    const slot = this.#slotOf(target);
    // The path of a retry differs if it depends on what the function has read.
    const earlier = this.#earlier.get(slot) ?? this.#earlierInOrder[this.#current.size];
    this.#current.set(slot, source);
    if (earlier && source !== known) source.guard = () => guardAgainst(earlier, target);
    return source;
  }

  endAttempt(): void {
    for (const [slot, source] of this.#current) {
      if (!this.#earlier.has(slot)) this.#earlier.set(slot, { source, wasComplete: source.isComplete });
    }
    this.#earlierInOrder = [...this.#earlier.values()];
    this.#current.clear();
  }

  stop(): void {
    for (const source of this.#streams.splice(0)) source.stop();
  }

  #slotOf({ folder = "", path }: Target): string {
    const name = `${folder}:${typeof path === "string" ? path.normalize() : ""}`;
    let count = 0;
    while (this.#current.has(`${count}:${name}`)) count += 1;
    return `${count}:${name}`;
  }
}

/** The earlier stream is read at the same time, because a source that is piped into both streams waits for the slower one. */
function guardAgainst({ source, wasComplete }: Earlier, { path }: Target): (size: number) => Promise<void> {
  const measuring = source.measure();
  return async (size) => {
    const before = await measuring;
    if (wasComplete ? !isNearlyEmpty(size, before) : size >= before) return;
    const first = Number.isFinite(before) ? `had ${before} bytes` : "failed halfway";
    const detail = `the transaction function was retried, and its stream for ${JSON.stringify(path)} seems to be used up: it has ${size} bytes, but the stream of the first attempt ${first}. The file was not written`;
    throw new AyesError("invalid", detail, {
      file: path,
      next: "create the stream before the transaction, or upload it with files.stage() first",
    });
  };
}

function isNearlyEmpty(size: number, before: number): boolean {
  if (EMPTY_SIZES.some((empty) => size <= empty && empty < before)) return true;
  return size <= LONG_HEADER_BYTES && before > SHRINK_FACTOR * size;
}

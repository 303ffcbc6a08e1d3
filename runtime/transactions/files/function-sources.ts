/** Takes over the sources of all attempts of one transaction function, and recognizes those that an earlier attempt has written. */

import type { FileSource } from "../../api/files.js";
import { Source } from "../../encoding/source.js";
import { tryOr } from "../../support/thrown-values.js";
import { checkPath } from "../../validation/file-paths.js";
import { isReading } from "./reading.js";
import { type EarlierStream, guardAgainst } from "./retried-streams.js";

/** Without `folder`, it is a file of the cluster. The path has not been validated yet. `isDeclared`: a size or digest will be checked. */
type Target = { folder?: string; path: string; isDeclared?: boolean };
/** An iterable that starts anew has one `Source` for each write of an attempt. `used` counts the writes of the attempt `attempt`. */
type Known = { sources: Source[]; attempt: number; used: number };

export class FunctionSources {
  readonly #objects = new WeakMap<object, Known>();
  readonly #strings = new Map<unknown, Known>();
  readonly #streams: Source[] = [];
  /** The streams of this attempt, in the order of the calls, by target and by their number among the streams of that target. */
  readonly #current = new Map<string, Source>();
  readonly #earlier = new Map<string, EarlierStream>();
  #earlierInOrder: EarlierStream[] = [];
  #attempt = 1;

  /** Returns the same `Source` for the same stream, and for a string or buffer with unchanged content. */
  take(given: FileSource, target: Target): Source {
    if (tryOr(undefined, () => checkPath(target.path)) === undefined) return released(given);
    const { source, isNew } = this.#sourceOf(given);
    if (source.isInMemory) return source;
    if (isNew) this.#streams.push(source);
    // A file of the cluster is always read from its beginning.
    if (isReading(given)) return source;
    const slot = this.#slotOf(target);
    const atPath = this.#earlier.get(slot);
    // The path of a retry differs if it depends on what the function has read.
    const earlier = atPath ?? this.#earlierInOrder[this.#current.size];
    this.#current.set(slot, source);
    if (earlier && isNew && !target.isDeclared)
      source.guard = () => guardAgainst(earlier, target.path, earlier === atPath);
    return source;
  }

  endAttempt(): void {
    for (const [slot, source] of this.#current) {
      if (!this.#earlier.has(slot)) this.#earlier.set(slot, { source, wasComplete: source.state === "complete" });
    }
    this.#earlierInOrder = [...this.#earlier.values()];
    this.#current.clear();
    this.#attempt += 1;
  }

  stop(): void {
    for (const source of this.#streams.splice(0)) source.stop();
  }

  #sourceOf(given: FileSource): { source: Source; isNew: boolean } {
    const all = (Object(given) === given ? this.#objects : this.#strings) as Map<unknown, Known>;
    const known = all.get(given) ?? { sources: [], attempt: this.#attempt, used: 0 };
    const used = known.attempt === this.#attempt ? known.used : 0;
    const index = known.sources[0]?.mayRestart && !isReading(given) ? used : 0;
    const earlier = known.sources[index];
    const source = earlier?.matches(given) ? earlier : Source.of(given);
    known.sources[index] = source;
    all.set(given, { sources: known.sources, attempt: this.#attempt, used: used + 1 });
    return { source, isNew: source !== earlier };
  }

  #slotOf({ folder = "", path }: Target): string {
    const name = `${folder}:${typeof path === "string" ? path.normalize() : ""}`;
    let count = 0;
    while (this.#current.has(`${count}:${name}`)) count += 1;
    return `${count}:${name}`;
  }
}

/** The stream of a write that will be refused is not held back, because its archive or form could not go on to the next file. */
function released(given: FileSource): Source {
  const source = Source.of(given);
  source.stop();
  return source;
}

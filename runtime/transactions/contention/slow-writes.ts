/**
 * Tracks the writes that hold a place although they are still uploading a file or validating a value. If that stalls, a later
 * write can take the place away. The slow write then queues again when it is ready, unless a later write has replaced its key.
 */

import type { Place } from "../../async/keyed-queue.js";
import type { Subjects } from "./write-subjects.js";

/** A write with a short deadline must not cost a healthy write its place. */
const MIN_STALL_MS = 400;

export type SlowWrite = {
  /** The number of its first place, which tells the order of the calls. */
  number: number;
  place: Place;
  since: number;
  state: "preparing" | "overtaken" | "ready";
  /** Gets the id of a later write that has replaced its key. */
  onReplaced(winner: string): void;
};

export class SlowWrites {
  /** Each set is in the order of the calls. A write is listed under its key, and under `inside` of each of its folders. */
  readonly #writes = new Map<string, Set<SlowWrite>>();

  /** Returns the function that removes the write again. */
  add(write: SlowWrite, { written, folders }: Subjects): () => void {
    const keys = [...written, ...folders.map(inside)];
    for (const key of keys) this.#writes.set(key, (this.#writes.get(key) ?? new Set<SlowWrite>()).add(write));
    return () => {
      for (const key of keys) {
        const writes = this.#writes.get(key);
        if (writes?.delete(write) && writes.size === 0) this.#writes.delete(key);
      }
    };
  }

  /** Removes the stalled writes in front of this place from their queues. A copy needs the content of its source, and has to wait. */
  overtake({ written, sources, folders }: Subjects, place: Place): void {
    const keys = [...written.filter((key) => !sources.includes(key)), ...written.map(inside), ...folders];
    for (const write of this.#before(keys, place.number)) {
      const isStalled = write.state === "preparing" && performance.now() - write.since >= MIN_STALL_MS;
      if (!isStalled) continue;
      write.state = "overtaken";
      write.place.leave();
    }
  }

  /** Whether a write to one of these keys was called before the write with this number, and has not finished. */
  hasEarlier(keys: readonly string[], number: number): boolean {
    return this.#before(keys, number).length > 0;
  }

  replaceEarlier(keys: readonly string[], number: number, winner: string): void {
    for (const write of this.#before(keys, number)) write.onReplaced(winner);
  }

  #before(keys: readonly string[], number: number): SlowWrite[] {
    const found: SlowWrite[] = [];
    for (const key of this.#writes.size > 0 ? keys : []) {
      for (const write of this.#writes.get(key) ?? []) {
        if (write.number >= number) break;
        found.push(write);
      }
    }
    return found;
  }
}

/** The NUL keeps the name apart from every key of an application. */
function inside(folder: string): string {
  return `\0inside ${folder}`;
}

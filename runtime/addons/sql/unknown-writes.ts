/** Remembers the latest writes of this process that have ended as unknown, so that it can still find out their outcomes. */

import { timeOf } from "../../encoding/ids.js";

/** Each takes about 340 bytes. */
const MAX_WRITES = 50_000;

/** A write without an `id` has a `fingerprint`, until it is known to have aborted. */
type UnknownWrite = { attempts: string[]; fingerprint: string | undefined };

export class UnknownWrites {
  /** By the ids that their callers know. */
  readonly #writes = new Map<string, UnknownWrite>();
  /** The times in the ids of the dropped writes that had a fingerprint. */
  readonly #dropped = { from: Number.POSITIVE_INFINITY, to: Number.NEGATIVE_INFINITY };

  get(id: string): UnknownWrite | undefined {
    return this.#writes.get(id);
  }

  add(id: string, attempt: string, fingerprint: string | undefined): void {
    this.#writes.getOrInsert(id, { attempts: [], fingerprint }).attempts.push(attempt);
    if (this.#writes.size > MAX_WRITES)
      for (const old of [...this.#writes].slice(0, MAX_WRITES / 10)) this.#drop(...old);
  }

  /** Whether this could be the id of a dropped write, which has left no idempotency record and may have committed. */
  mayHaveDropped(id: string): boolean {
    const time = this.#dropped.to < 0 || this.#writes.has(id) ? undefined : timeOf(id);
    return time !== undefined && time >= this.#dropped.from && time <= this.#dropped.to;
  }

  #drop(id: string, { fingerprint }: UnknownWrite): void {
    this.#writes.delete(id);
    const time = fingerprint === undefined ? undefined : timeOf(id);
    if (time === undefined) return;
    this.#dropped.from = Math.min(this.#dropped.from, time);
    this.#dropped.to = Math.max(this.#dropped.to, time);
  }
}

/**
 * Lets the reads of a few keys that begin in one tick share a request. One key can fail that request or hold it up, for example if the key
 * is in doubt, forbidden or large. Each read is then sent alone, and so are all reads for a while.
 */

import { DEFAULT_DEADLINE_MS, LIMITS } from "../api/limits.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../api/reads.js";

/** A test of the application may replace the function with one that never calls back. */
const { nextTick } = process;

/** With one more key that a read of etcd adds, a request fits `--max-txn-ops 32`. */
const MAX_KEYS = 31;
const MAX_KEYS_OF_READ = 4;
/** A request gets this long, and twice the time that the last ones have taken. */
const PATIENCE_MS = 20;
const MAX_USUAL_MS = 100;
const MIN_DEADLINE_MS = 1000;
const SUSPENSION_MS = 1000;

type Read = (query: SnapshotQuery, options?: ReadOptions) => Promise<Snapshot>;
type Waiting = {
  query: SnapshotQuery & Required<Pick<SnapshotQuery, "keys">>;
  deadlineMs: number;
  resolve(answer: Snapshot | Promise<Snapshot>): void;
};

export class SharedReads {
  readonly #read: Read;
  #open: Waiting[] = [];
  #keysLeft = 0;
  #usualMs = 0;
  #suspendedUntil = 0;

  constructor(read: Read) {
    this.#read = read;
  }

  readonly snapshot: Read = (query, options) => {
    const deadlineMs = deadlineOf(options);
    if (deadlineMs < MIN_DEADLINE_MS || !readsFewKeys(query) || performance.now() < this.#suspendedUntil)
      return this.#read(query, options);
    if (query.keys.length > this.#keysLeft) {
      [this.#open, this.#keysLeft] = [[], MAX_KEYS];
      nextTick(this.#send, this.#open);
    }
    this.#keysLeft -= query.keys.length;
    return new Promise((resolve) => this.#open.push({ query, deadlineMs, resolve }));
  };

  readonly #send = (group: Waiting[]): void => {
    if (group === this.#open) [this.#open, this.#keysLeft] = [[], 0];
    if (group.length === 1) return this.#sendAlone(group);
    const startedAt = performance.now();
    const giveUp = (): void => {
      clearTimeout(timer);
      if (group.length > 0) this.#suspendedUntil = performance.now() + SUSPENSION_MS;
      this.#sendAlone(group.splice(0));
    };
    // An answer that has arrived during a stall of this process is read first.
    const timer = setTimeout(() => setImmediate(giveUp), PATIENCE_MS + 2 * this.#usualMs);
    const keys = group.flatMap(({ query }) => query.keys);
    const expiries = group.some(({ query }) => query.expiries);
    this.#read({ keys, expiries }).then((snapshot) => {
      clearTimeout(timer);
      this.#usualMs = Math.min(MAX_USUAL_MS, 0.75 * this.#usualMs + 0.25 * (performance.now() - startedAt));
      deal(snapshot, group.splice(0));
    }, giveUp);
  };

  #sendAlone(group: readonly Waiting[]): void {
    for (const { query, deadlineMs, resolve } of group) resolve(this.#read(query, { deadlineMs }));
  }
}

function deal({ entries, expiries, replica, read, waited, position }: Snapshot, group: readonly Waiting[]): void {
  let end = 0;
  for (const { query, resolve } of group) {
    const start = end;
    end += query.keys.length;
    const part = { entries: entries.slice(start, end), pages: [], replica, read, waited, position } as Snapshot;
    if (query.expiries && expiries) part.expiries = expiries.slice(start, end);
    resolve(part);
  }
}

/** Returns 0 if there is any other option, because such a read is sent alone. */
function deadlineOf(options: ReadOptions = {}): number {
  if (options?.constructor !== Object) return 0;
  const { deadlineMs = DEFAULT_DEADLINE_MS, ...others } = options;
  const isValid = Number.isInteger(deadlineMs) && deadlineMs <= LIMITS.deadlineMs;
  return isValid && Object.keys(others).length === 0 ? deadlineMs : 0;
}

function readsFewKeys(query: SnapshotQuery): query is Waiting["query"] {
  const { keys, scans = [], held = [], expiries = false, ...others } = query ?? {};
  const isFew = Array.isArray(keys) && keys.length > 0 && keys.length <= MAX_KEYS_OF_READ;
  return (
    isFew &&
    scans?.length === 0 &&
    held?.length === 0 &&
    typeof expiries === "boolean" &&
    Object.keys(others).length === 0
  );
}

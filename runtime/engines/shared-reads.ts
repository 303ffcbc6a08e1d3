/**
 * Lets the reads of a few keys that begin in one tick share a request. One key can fail that request or hold it up, for example if the key
 * is in doubt, forbidden or large. Each read is then sent alone, and so are all reads for a while.
 */

import { DEFAULT_DEADLINE_MS, LIMITS } from "../api/limits.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../api/reads.js";

/** A test of the application may replace the function with one that never calls back. */
const { nextTick } = process;

const MAX_KEYS = 32;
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
  /** The groups of this tick. The last one takes further reads. */
  readonly #groups: Waiting[][] = [];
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
      this.#keysLeft = MAX_KEYS;
      if (this.#groups.push([]) === 1) nextTick(this.#flush);
    }
    this.#keysLeft -= query.keys.length;
    return new Promise((resolve) => this.#groups.at(-1)?.push({ query, deadlineMs, resolve }));
  };

  /** The first group leaves a turn of the event loop earlier, so that the client and the server work at the same time. */
  readonly #flush = (): void => {
    const [first = [], ...others] = this.#groups.splice(0);
    this.#keysLeft = 0;
    this.#send(first);
    for (const group of others) setImmediate(() => this.#send(group));
  };

  #send(group: Waiting[]): void {
    if (group.length === 1) return void this.#sendAlone(group);
    const startedAt = performance.now();
    let isAnswered = false;
    const suspend = (): void => {
      this.#suspendedUntil = performance.now() + SUSPENSION_MS;
    };
    // If a read that was sent later overtakes the request, a key has held it up. Otherwise the server was only slow.
    const stopWaiting = (): void =>
      void Promise.any(this.#sendAlone(group)).then(() => isAnswered || suspend(), suspend);
    // An answer that has arrived during a stall of this process is read first.
    const timer = setTimeout(() => setImmediate(() => isAnswered || stopWaiting()), PATIENCE_MS + 2 * this.#usualMs);
    const query = {
      keys: group.flatMap(({ query }) => query.keys),
      expiries: group.some(({ query }) => query.expiries),
    };
    const end = (snapshot?: Snapshot): void => {
      const tookMs = performance.now() - startedAt;
      isAnswered = true;
      clearTimeout(timer);
      this.#usualMs = Math.min(MAX_USUAL_MS, 0.75 * this.#usualMs + 0.25 * tookMs);
      if (!snapshot || tookMs > PATIENCE_MS + 2 * MAX_USUAL_MS) suspend();
      if (snapshot) deal(snapshot, group.splice(0));
      else this.#sendAlone(group);
    };
    this.#read(query).then(end, () => end());
  }

  /** Empties the group. */
  #sendAlone(group: Waiting[]): Promise<Snapshot>[] {
    return group.splice(0).map(({ query, deadlineMs, resolve }) => {
      const reading = this.#read(query, { deadlineMs });
      resolve(reading);
      return reading;
    });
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

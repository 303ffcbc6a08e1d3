/**
 * Keys whose time is over, or soon will be, and that are still stored: it takes a transaction to remove them, and very many may
 * expire at once. Nobody reads them after their end, or finds them in the way.
 */

import type { Expire, Key, Millis, TxnId } from "../../../../actors/transaction.js";
import type { ReadResult, Snapshot } from "../../../api/reads.js";
import { coreKey } from "../../../encoding/user-keys.js";

/** The version tells whether the key was written again. */
export type Due = Expire & { version: TxnId };

/** A read that has begun before a key was removed ends within this time. */
const READ_MS = 10_000;

/** Expiries by key and version. A key has one for each put with a time to live, and any of them may be that of its value. */
class Expiries {
  readonly #byKey = new Map<Key, Map<TxnId, Due>>();
  size = 0;

  get(key: Key, version: TxnId): Due | undefined {
    return this.#byKey.get(key)?.get(version);
  }

  /** Keeps the earliest end of a version: a request that is repeated under its id names a later one, and writes nothing. */
  add(due: Due): void {
    const versions = this.#byKey.get(due.key) ?? new Map<TxnId, Due>();
    const known = versions.get(due.version);
    if (!known) this.size += 1;
    if (!known || due.at < known.at) this.#byKey.set(due.key, versions.set(due.version, due));
  }

  delete({ key, version, at }: Due): void {
    const versions = this.#byKey.get(key);
    if (versions?.get(version)?.at !== at) return;
    versions.delete(version);
    this.size -= 1;
    if (versions.size === 0) this.#byKey.delete(key);
  }

  /** Those that have ended by an instant, key by key. */
  endedBy(now: Millis, keys?: ReadonlySet<Key>): Due[] {
    const ended: Due[] = [];
    for (const versions of keys ? [...keys].map((key) => this.#byKey.get(key)) : this.#byKey.values()) {
      for (const due of versions?.values() ?? []) if (due.at <= now) ended.push(due);
    }
    return ended;
  }
}

export class DueKeys {
  readonly #now: () => Millis;
  readonly #known = new Expiries();
  /** The latest that were removed, and those of the period before: a read that began earlier may still bring them. */
  #removed = new Expiries();
  #removedEarlier = new Expiries();
  #tidiedAt = performance.now();

  constructor(now: () => Millis) {
    this.#now = now;
  }

  /** How many are known to be stored. */
  get size(): number {
    return this.#known.size;
  }

  /** Whether there is nothing to hide. */
  get isEmpty(): boolean {
    return this.#known.size + this.#removed.size + this.#removedEarlier.size === 0;
  }

  /** Whether it is known, and not removed yet. */
  has({ key, version }: Due): boolean {
    return this.#known.get(key, version) !== undefined;
  }

  add(due: readonly Due[]): void {
    for (const one of due) this.#known.add(one);
  }

  remove(gone: readonly Due[]): void {
    for (const one of gone) {
      this.#removed.add(one);
      this.#known.delete(one);
    }
  }

  /** To be called now and then: forgets what no read can bring any more. */
  tidy(): void {
    if (performance.now() - this.#tidiedAt <= READ_MS) return;
    this.#tidiedAt = performance.now();
    [this.#removed, this.#removedEarlier] = [new Expiries(), this.#removed];
  }

  /** Those whose time is over at an instant, of these keys or of all. */
  over(now: Millis, keys?: ReadonlySet<Key>): Due[] {
    return this.#known.endedBy(now, keys);
  }

  /** What was read, without them. */
  hide(snapshot: Snapshot): Snapshot {
    const now = this.#now();
    const isOver = ({ key, version }: Pick<ReadResult, "key" | "version">) => {
      if (version === undefined) return false;
      const stored = coreKey(key);
      return [this.#known, this.#removed, this.#removedEarlier].some((expiries) => {
        return (expiries.get(stored, version)?.at ?? Number.POSITIVE_INFINITY) <= now;
      });
    };
    if (![...snapshot.entries, ...snapshot.pages.flatMap(({ entries }) => entries)].some(isOver)) return snapshot;
    const entries = snapshot.entries.map((entry) => {
      return isOver(entry) ? { ...entry, value: undefined, version: undefined } : entry;
    });
    const pages = snapshot.pages.map((page) => ({ ...page, entries: page.entries.filter((entry) => !isOver(entry)) }));
    return { ...snapshot, entries, pages };
  }
}

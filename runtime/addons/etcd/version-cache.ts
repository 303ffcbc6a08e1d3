/**
 * Remembers at which revisions of etcd versions were made: so checks can be put as conditions without reading again. What is
 * not known here is read.
 */

import type { Check, KeyRange } from "../../../actors/transaction.js";
import type { Condition, EtcdEntry } from "../../network/etcd/messages.js";
import { after, areaOf, DELETED, entryOf, keyAt } from "./key-layout.js";
import { expiryOf, storedIn } from "./values.js";

const MOST = 10_000;
/** How long a range is remembered. Marks of deleted keys stay for longer. */
const RANGE_MS = 10 * 60 * 1000;

/** A range as it was at a revision. Keys with a lease go without a mark. */
type KnownRange = { revision: number; leased: readonly EtcdEntry[]; until: number };
/** `expiresAt`: by the clock here. */
type KnownVersion = { revision: number; expiresAt: number };

export class Known {
  readonly #versions = new Map<string, KnownVersion>();
  /** Revisions of keys that have expired, and were still there when they were last read. */
  readonly #expired = new Map<string, number>();
  readonly #ranges = new Map<string, KnownRange>();

  note(key: string, version: string, known: KnownVersion): void {
    remember(this.#versions, versionOf(key, version), known);
  }

  noteEntries(entries: readonly EtcdEntry[]): void {
    for (const entry of entries) {
      const { key, value, changed: revision } = entry;
      this.note(keyAt(key), storedIn(value).version, { revision, expiresAt: expiryOf(entry) });
    }
  }

  /** Notes whether a key that is absent has an entry yet, since it has expired. */
  noteAbsent(key: string, expired: EtcdEntry | undefined): void {
    if (expired) remember(this.#expired, key, expired.changed);
    else this.#expired.delete(key);
  }

  noteRange(range: KeyRange, version: string, revision: number, entries: readonly EtcdEntry[]): void {
    const leased = entries.filter(({ lease }) => lease !== undefined);
    const until = performance.now() + RANGE_MS;
    remember(this.#ranges, nameOf(range, version), { revision, leased, until });
  }

  /** Forgets all ranges: this program has slept, nobody knows for how long. */
  forgetRanges(): void {
    this.#ranges.clear();
  }

  /** Forgets all: the revisions are others. */
  forget(): void {
    this.#versions.clear();
    this.#expired.clear();
    this.#ranges.clear();
  }

  /** The checks as conditions; undefined when one of them needs a look. */
  conditions(checks: readonly Check[]): Condition[] | undefined {
    const all = checks.map((check) => this.#conditionsOf(check));
    return all.every((some) => some !== undefined) ? all.flat() : undefined;
  }

  #conditionsOf(check: Check): Condition[] | undefined {
    if (check.is === "rangeUnchanged") return this.#unchanged(check.range, check.version);
    const key = entryOf(check.key);
    const expired = this.#expired.get(check.key);
    if (check.is === "absent") return [expired === undefined ? { key, created: 0 } : { key, changed: expired }];
    // An entry that exists may have expired, and its value tells.
    const known = check.is === "version" ? this.#versions.get(versionOf(check.key, check.version)) : undefined;
    return known && known.expiresAt > Date.now() ? [{ key, changed: known.revision }] : undefined;
  }

  #unchanged(range: KeyRange, version: string): Condition[] | undefined {
    const known = this.#ranges.get(nameOf(range, version));
    if (!known || known.until < performance.now()) return undefined;
    if (known.leased.some((entry) => expiryOf(entry) <= Date.now())) return undefined;
    const before = known.revision + 1;
    return [
      { ...placeOf(areaOf(range.start), range), before },
      { ...placeOf(DELETED, range), before },
      ...known.leased.map(({ key, changed }) => ({ key, changed })),
    ];
  }
}

/** A range of keys as one of entries. */
export function placeOf(place: string, { start = "", end }: KeyRange): { key: string; end: string } {
  return { key: place + start, end: end === undefined ? after(place) : place + end };
}

function versionOf(key: string, version: string): string {
  return `${version}\n${key}`;
}

function nameOf({ start, end }: KeyRange, version: string): string {
  return JSON.stringify([start, end, version]);
}

function remember<Value>(map: Map<string, Value>, name: string, value: Value): void {
  map.delete(name);
  map.set(name, value);
  const [oldest] = map.keys();
  if (map.size > MOST && oldest !== undefined) map.delete(oldest);
}

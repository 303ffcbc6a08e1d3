/** EXP3. The committed data without the keys that have expired at a date. It notes the expiries on which its answers rest. */

import type { Page } from "../message.js";
import type { Env } from "../protocol.js";
import type { Entry, Key, KeyRange, Millis, Stored } from "../transaction.js";
import { type RangeQuery, rangeVersion } from "./key-order.js";
import { beyond, pageOf } from "./page.js";

export type Data = Pick<Env, "read" | "scan">;

/** A scan that has met expired keys goes on with at least so many rows at a time. */
const SKIPPED_AT_ONCE = 64;

export class LiveData implements Data {
  /** The latest expiry among the keys that were hidden, or 0. */
  hiddenUpTo: Millis = 0;
  /** Of the keys that were shown, the one that expires first. */
  soonest: { key: Key; at: Millis } | undefined;
  readonly #data: Data;
  readonly #date: Millis;
  readonly #onHidden: ((key: Key) => void) | undefined;

  constructor(data: Data, date: Millis, onHidden?: (key: Key) => void) {
    this.#data = data;
    this.#date = date;
    this.#onHidden = onHidden;
  }

  read(key: Key): Stored | undefined {
    const stored = this.#data.read(key);
    return stored && this.#shows(key, stored) ? stored : undefined;
  }

  scan(range: KeyRange, limit: number, reverse = false): Entry[] {
    const entries: Entry[] = [];
    for (let [rest, wanted] = [range, limit]; entries.length < limit;) {
      const chunk = this.#data.scan(rest, wanted, reverse);
      for (const entry of chunk)
        if (entries.length < limit && this.#shows(entry.key, entry.stored)) entries.push(entry);
      if (chunk.length < wanted) break;
      rest = beyond(chunk, range, reverse);
      wanted = Math.max(SKIPPED_AT_ONCE, limit - entries.length);
    }
    return entries;
  }

  /** A page that is only counted covers `limit` stored keys, so that many expired keys do not make one turn long. */
  page(query: RangeQuery): Page {
    if (!query.counted) return pageOf(query, this);
    const page = pageOf({ ...query, counted: false }, this.#data);
    const shown = page.entries.filter(({ key, stored }) => this.#shows(key, stored));
    return { ...page, entries: [], version: rangeVersion(query.reverse ? shown.reverse() : shown) };
  }

  #shows(key: Key, { expiresAt }: Stored): boolean {
    if (expiresAt === undefined) return true;
    if (expiresAt > this.#date) {
      if (!this.soonest || expiresAt < this.soonest.at) this.soonest = { key, at: expiresAt };
      return true;
    }
    this.hiddenUpTo = Math.max(this.hiddenUpTo, expiresAt);
    this.#onHidden?.(key);
    return false;
  }
}

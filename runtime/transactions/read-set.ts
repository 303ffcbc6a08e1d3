/** Reads of an attempt, and reads of the attempt before that are asked for in advance. */

import { pathIn } from "../../actors/data/file.js";
import type { Lifetime } from "../../actors/data/operations.js";
import { AyesError, because } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import type { Check } from "../api/operations.js";
import type { ReadResult, ScanPage, Snapshot, SnapshotScan } from "../api/reads.js";
import { compact } from "../support/defined-properties.js";
import { grouped } from "../support/text.js";

/** Keys and ranges for one call; keys as the core has them. */
export type Wanted = { keys: readonly string[]; scans: readonly SnapshotScan[] };

export const NOTHING: Wanted = { keys: [], scans: [] };

export class Reads {
  readonly #keys = new Map<string, ReadResult>();
  readonly #pages = new Map<string, { query: SnapshotScan; page: ScanPage }>();
  /** Reads in advance that the function has not asked for yet. */
  #ahead: { keys: Map<string, ReadResult>; pages: Map<string, ScanPage> } = { keys: new Map(), pages: new Map() };
  /** When the keys that were read expire, in milliseconds since 1970. */
  #expiries: Map<ReadResult, number> | undefined;

  /** The lifetime of a key that the function has read, or undefined if the key is absent. */
  lifetime(key: string): Lifetime | undefined {
    const read = this.#keys.get(key);
    return read?.version === undefined ? undefined : compact({ expiresAt: this.#expiries?.get(read) });
  }

  /** What the function has read through its store. Such reads are of different moments, so one key can have several checks. */
  readonly outer = new Map<string, Wanted & { check: Check; call: string }>();

  key(key: string): ReadResult | undefined {
    const ahead = this.#ahead.keys.get(key);
    if (ahead) this.#keys.set(key, ahead);
    this.#ahead.keys.delete(key);
    return this.#keys.get(key);
  }

  page(query: SnapshotScan): ScanPage | undefined {
    const name = JSON.stringify(query);
    const ahead = this.#ahead.pages.get(name);
    if (ahead) this.#pages.set(name, { query, page: ahead });
    this.#ahead.pages.delete(name);
    return this.#pages.get(name)?.page;
  }

  /** Drops reads in advance: the next call is of another moment. */
  forgetAhead(): void {
    this.#ahead = { keys: new Map(), pages: new Map() };
  }

  take({ keys, scans }: Wanted, { entries, pages, expiries }: Snapshot): void {
    for (const [index, key] of keys.entries()) {
      const entry = entries[index];
      if (!entry) continue;
      this.#ahead.keys.set(key, entry);
      const expiresAt = expiries?.[index];
      if (!expiresAt) continue;
      this.#expiries ??= new Map();
      this.#expiries.set(entry, expiresAt);
    }
    for (const [index, query] of scans.entries()) {
      const page = pages[index];
      if (page) this.#ahead.pages.set(JSON.stringify(query), page);
    }
  }

  takeOuter(read: Wanted, check: Check, call: string): void {
    const name = JSON.stringify(check);
    if (this.size >= LIMITS.checks && !this.outer.has(name)) throw readsTooMuch();
    this.outer.set(name, { ...read, check, call });
  }

  /** The number of keys and ranges that the function has read. */
  get size(): number {
    return this.#keys.size + this.#pages.size + this.outer.size;
  }

  /** All keys and ranges that the function has read. */
  all(): Wanted {
    const own = { keys: [...this.#keys.keys()], scans: [...this.#pages.values()].map(({ query }) => query) };
    return this.outer.size === 0 ? own : together([own, ...this.outer.values()]);
  }

  /** The same as checks. */
  checks(): Check[] {
    const pages = [...this.#pages.values()].map(({ page }) => checkOfPage(page));
    return [
      ...[...this.#keys.values()].map(checkOfKey),
      ...pages,
      ...[...this.outer.values()].map(({ check }) => check),
    ];
  }
}

export function checkOfKey({ key, version }: ReadResult): Check {
  const path = typeof key === "string" ? pathIn(key) : undefined;
  if (path !== undefined) return version === undefined ? { path, is: "absent" } : { path, is: "version", version };
  return version === undefined ? { key, is: "absent" } : { key, is: "version", version };
}

export function checkOfPage({ range, version }: ScanPage): Check {
  return { range, is: "rangeUnchanged", version };
}

/** Each key and range once, and of reads in advance as many as the limits allow. */
export function together(all: readonly Wanted[]): Wanted {
  const keys = new Set(all.flatMap((wanted) => wanted.keys));
  const scans = new Map(all.flatMap((wanted) => wanted.scans.map((query) => [JSON.stringify(query), query] as const)));
  return { keys: [...keys].slice(0, LIMITS.readKeys), scans: [...scans.values()].slice(0, LIMITS.readScans) };
}

export function readsTooMuch(): AyesError {
  const most = grouped(LIMITS.checks);
  return new AyesError("too-large", `a transaction function can read at most ${most} keys and pages`, {
    next: "read large numbers of keys with t.scan or t.scanAll",
    ...because("too-many-reads"),
  });
}

/** Removes and returns the first reads of the list, as many as one snapshot allows. */
export function takeBatch<Read extends Wanted>(waiting: Read[]): Read[] {
  let keys = 0;
  let scans = 0;
  const end = waiting.findIndex((read, index) => {
    keys += read.keys.length;
    scans += read.scans.length;
    return index > 0 && (keys > LIMITS.readKeys || scans > LIMITS.readScans);
  });
  return waiting.splice(0, end < 0 ? waiting.length : end);
}

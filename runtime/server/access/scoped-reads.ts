/** Limits reads and changes to a token's prefixes: foreign keys are refused, and ranges skip them. */

import type { RangeQuery } from "../../../actors/data/key-order.js";
import type { Check as CoreCheck, KeyRange } from "../../../actors/transaction.js";
import type { ReturningCluster } from "../../api/cluster/cluster.js";
import type { Key } from "../../api/operations.js";
import type { ReadOptions, ScanPage, Snapshot, SnapshotQuery, SnapshotScan } from "../../api/reads.js";
import type { ChangesPage, ChangesQuery, WatchEvent } from "../../api/watches.js";
import { coreKey, shownKey } from "../../encoding/user-keys.js";
import { checkPrefix } from "../../validation/keys.js";
import { checkSnapshot, Prefixes, scanOf } from "../../validation/reads.js";
import { checkChanges } from "../../validation/watches.js";
import type { Scope } from "./scope.js";

export async function scopedSnapshot(
  cluster: ReturningCluster,
  scope: Scope,
  query: SnapshotQuery,
  options?: ReadOptions,
): Promise<Snapshot> {
  const { keys, ranges, held } = checkSnapshot(query);
  for (const key of keys) scope.requireKey(key, "read");
  requireChecks(scope, held);
  const legs = ranges.map((asked) => new Leg(scope, asked));
  const { pages, ...snapshot } = await cluster.snapshot({ ...query, scans: legs.map((leg) => leg.query) }, options);
  return { ...snapshot, pages: pages.map((page, index) => legs[index]?.pageOf(page) ?? page) };
}

export function requireChecks(scope: Scope, checks: readonly CoreCheck[]): void {
  for (const check of checks) "range" in check ? scope.requireRange(check.range) : scope.requireKey(check.key);
}

export async function scopedKeys(
  cluster: ReturningCluster,
  scope: Scope,
  prefix?: Key,
  limit?: number,
): Promise<Key[]> {
  return cluster.keys(narrowed(scope, prefix), limit);
}

/** Several prefixes are read in one call, because a transaction may move a key from one of them to another. */
function narrowed(scope: Scope, prefix: Key | undefined): Key {
  const prefixes = scope.narrowOrRefuse(checkPrefix(prefix)).map(shownKey);
  return (prefixes.length === 1 ? prefixes[0] : new Prefixes(prefixes)) as Key;
}

export async function scopedCount(
  cluster: ReturningCluster,
  scope: Scope,
  prefix?: Key,
  options?: ReadOptions,
): Promise<number> {
  return cluster.count(narrowed(scope, prefix), options);
}

export async function scopedChanges(
  cluster: ReturningCluster,
  scope: Scope,
  asked?: ChangesQuery,
): Promise<ChangesPage> {
  const { prefix = "", deadlineMs } = checkChanges(asked);
  const [first = prefix, ...others] = scope.narrowOrRefuse(prefix);
  if (others.length === 0) return cluster.changes({ ...asked, prefix: shownKey(first) });
  const until = performance.now() + deadlineMs;
  for (let since = asked?.since; ;) {
    const leftMs = Math.max(1, Math.ceil(until - performance.now()));
    const page = await cluster.changes({ ...asked, since, deadlineMs: leftMs });
    const events = page.events.flatMap((event) => scopedEvent(event, scope));
    // A page of foreign changes alone is skipped: the reader waits for changes that it may see.
    if (events.length > 0 || since === undefined || leftMs === 1) return { ...page, events };
    since = page.position;
  }
}

function scopedEvent({ changes, ...event }: WatchEvent, scope: Scope): WatchEvent[] {
  const seen = changes.filter(({ key }) => scope.covers(coreKey(key)));
  return seen.length > 0 ? [{ ...event, changes: seen }] : [];
}

/** The part of a range that one page covers: a page never spans two prefixes. */
class Leg {
  readonly query: SnapshotScan;
  readonly #asked: RangeQuery;
  readonly #part: KeyRange;
  readonly #isLast: boolean;

  constructor(scope: Scope, asked: RangeQuery) {
    const { range, reverse } = asked;
    const parts = scope.cutOrRefuse(range);
    this.#asked = asked;
    this.#part = (reverse ? parts.at(-1) : undefined) ?? parts[0];
    this.#isLast = parts.length === 1;
    this.query = scanOf({ ...asked, range: this.#part });
  }

  /** The next query is for the rest of the whole range, and is limited again. */
  pageOf({ next, ...page }: ScanPage): ScanPage {
    const { range, limit, reverse } = this.#asked;
    if (next === undefined && this.#isLast) return page;
    const rest: KeyRange = reverse
      ? { ...range, end: (next?.end ?? this.#part.start) as string }
      : { ...range, start: (next?.start ?? this.#part.end) as string };
    return { ...page, next: { ...rest, limit, ...(reverse && { reverse }) } };
  }
}

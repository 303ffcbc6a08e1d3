/** Goes through the pages of a range. */

import { AyesError } from "../api/errors.js";
import { DEFAULT_ENTRIES, LIMITS } from "../api/limits.js";
import type { Check, Key } from "../api/operations.js";
import type { Entry, KeyPage, ScanPage, ScanQuery, Snapshot, SnapshotQuery, SnapshotScan } from "../api/reads.js";
import { compact } from "../support/defined-properties.js";
import { grouped } from "../support/text.js";
import { Prefixes } from "../validation/reads.js";

/** Whether this is a query, and not a prefix. */
export function isQuery(asked: Key | ScanQuery | undefined): asked is ScanQuery {
  return typeof asked === "object" && !Array.isArray(asked) && !(asked instanceof Prefixes);
}

export function keyPageOf({ entries, ...page }: ScanPage): KeyPage {
  return { keys: entries.map(({ key }) => key), ...page };
}

/**
 * Returns the first page that has entries. A token for several prefixes gets a page for each prefix, and some may be empty.
 * `scan` must check later that the ranges of these empty pages are unchanged, as a transaction does.
 */
export async function pageOf<Query extends ScanQuery | undefined>(
  query: Query,
  scan: (query: Query | ScanQuery) => Promise<ScanPage>,
): Promise<ScanPage> {
  let page = await scan(query);
  while (page.entries.length === 0 && page.next !== undefined) page = await scan(page.next);
  return page;
}

/**
 * Like `pageOf`, for a read outside a transaction. The last snapshot reads the empty pages again, because a transaction may move
 * a key into a prefix that the scan has passed. The key would then be missing from both of its places.
 */
export async function pageOfOneSnapshot(
  query: SnapshotScan,
  snapshot: (query: SnapshotQuery) => Promise<Snapshot>,
): Promise<ScanPage> {
  const scans = [query];
  const firstPageOf = async (some: SnapshotScan[]): Promise<ScanPage> => {
    const { pages } = await snapshot({ scans: some });
    return pages.find(({ entries }) => entries.length > 0) ?? (pages.at(-1) as ScanPage);
  };
  const isResult = ({ entries, next }: ScanPage): boolean =>
    entries.length > 0 || next === undefined || scans.length === LIMITS.readScans;
  for (;;) {
    let page = await firstPageOf([...scans]);
    if (isResult(page)) return page;
    while (!isResult(page)) {
      scans.push(compact({ ...page.next, values: query.values }));
      page = await firstPageOf(scans.slice(-1));
    }
  }
}

/** Entries that are checked again in one go. Others wait for a replica meanwhile. */
const ONE_MOMENT_MOST = 100_000;

/**
 * Scans a range page by page, and has all pages checked again: each time that there are twice as many entries, and with the last
 * page. So all of them were true together at the end. Rejects with `check-failed` when that moment is gone.
 */
export function scanOfOneMoment(snapshot: (query: SnapshotQuery) => Promise<Snapshot>) {
  const held: Check[] = [];
  let [seen, proved] = [0, 0];
  const scan = async (query: ScanQuery): Promise<ScanPage> => {
    const isDue = seen > 2 * proved;
    const { pages } = await snapshot({ scans: [query], ...(isDue && { held }) });
    if (isDue) proved = seen;
    const page = pages[0] as ScanPage;
    held.push({ range: page.range, is: "rangeUnchanged", version: page.version });
    seen += page.entries.length;
    if (seen > ONE_MOMENT_MOST) {
      throw new AyesError("too-large", `a scan with oneMoment can return at most ${grouped(ONE_MOMENT_MOST)} entries`);
    }
    if (page.next === undefined && held.length > 1) await snapshot({ keys: [], held });
    return page;
  };
  return (query: ScanQuery = {}) => pageOf({ ...query, limit: query.limit ?? LIMITS.lightOperations }, scan);
}

const PAGE_GROWTH = 4;

/**
 * The scan that follows a page without a wanted entry, outside a transaction. It begins at the same key with a larger limit, so
 * that one snapshot covers the skipped keys too. After the largest possible page, it goes on with the next page.
 */
export function widerScan(query: ScanQuery, { entries, next }: ScanPage): ScanQuery {
  const { limit = DEFAULT_ENTRIES } = query;
  if (entries.length < limit || limit === LIMITS.pageEntries) return next as ScanQuery;
  return { ...query, limit: Math.min(LIMITS.pageEntries, limit * PAGE_GROWTH) };
}

/** A transaction checks all earlier pages again with each page. So its pages grow, unless the query has a limit. */
export function entriesInGrowingPages(
  query: ScanQuery | undefined,
  scan: (query: ScanQuery) => Promise<ScanPage>,
): AsyncGenerator<Entry> {
  let limit = query?.limit ?? DEFAULT_ENTRIES;
  return entriesOf(query, (rest) => {
    const page = { ...rest, limit };
    if (query?.limit === undefined) limit = Math.min(LIMITS.pageEntries, limit * PAGE_GROWTH);
    return scan(page);
  });
}

export async function* entriesOf<Query, Found>(
  query: Query | undefined,
  scan: (query: Query | undefined) => Promise<{ entries: Found[]; next?: Query }>,
): AsyncGenerator<Found, void, void> {
  let rest = query;
  do {
    const page = await scan(rest);
    yield* page.entries;
    rest = page.next;
  } while (rest !== undefined);
}

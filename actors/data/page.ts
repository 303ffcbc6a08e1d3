/** Reads ranges page by page, as large as was asked for and a message may hold. */

import type { Page } from "../message.js";
import type { Env } from "../protocol.js";
import type { Entry, KeyRange } from "../transaction.js";
import { afterKey, countIn, type RangeQuery, rangeVersion } from "./key-order.js";

/** Rows in one read: few, so that not many large values are in memory at once; more when they are small. */
const CHUNK = 64;
const LARGE_CHUNK = 1024;
const SMALL_BYTES = 512;
/** When a whole range is read: the most rows in one read, and up to which size the next read may be larger. */
const CHUNK_MOST = 8192;
const LIGHT_BYTES = 1024 * 1024;
const BYTES = 4 * 1024 * 1024;

export function pageOf(query: RangeQuery, env: Pick<Env, "scan">): Page {
  const { range, limit, reverse } = query;
  const entries: Entry[] = [];
  let bytes = 0;
  let rest = range;
  let isWhole = false;
  while (!isWhole && entries.length < limit && bytes < BYTES) {
    const areSmall = entries.length > 0 && bytes < entries.length * SMALL_BYTES;
    const wanted = Math.min(areSmall ? LARGE_CHUNK : CHUNK, limit - entries.length);
    const chunk = env.scan(rest, wanted, reverse);
    isWhole = chunk.length < wanted;
    for (const entry of chunk) {
      if (bytes >= BYTES) break;
      entries.push(entry);
      bytes += entry.key.length + entry.stored.value.length;
    }
    rest = beyond(entries, range, reverse);
  }
  const more = (!isWhole || bytes >= BYTES) && env.scan(rest, 1, reverse).length > 0;
  const covered = more ? upTo(entries, range, reverse) : range;
  const version = rangeVersion(reverse ? [...entries].reverse() : entries);
  return { entries: shownOf(entries, query), covered, version, more };
}

/** Only the values of one page are in memory at a time. The version of the result has the number of keys, but no hash. */
export function joinedPage(query: RangeQuery, read: (query: RangeQuery) => Page): Page {
  let page = read(query);
  while (query.whole && query.bare && page.more && page.entries.length < query.limit) {
    const range = { ...query.range, start: page.covered.end as string };
    const { entries, covered, version, more } = read({ ...query, range, limit: query.limit - page.entries.length });
    page = {
      entries: page.entries.concat(entries),
      covered: more ? { ...query.range, end: covered.end as string } : query.range,
      version: `${countIn(page.version) + countIn(version)}.0`,
      more,
    };
  }
  return page;
}

function shownOf(entries: Entry[], { counted, bare }: RangeQuery): Entry[] {
  if (counted) return [];
  return bare ? entries.map(({ key, stored: { version } }) => ({ key, stored: { value: "null", version } })) : entries;
}

/** Reads a whole range in chunks that grow while they are light, since each read has a price of its own. */
export function* entriesIn(range: KeyRange, env: Pick<Env, "scan">): Iterable<Entry> {
  let wanted = CHUNK;
  for (let rest: KeyRange | undefined = range; rest;) {
    const chunk: Entry[] = env.scan(rest, wanted);
    yield* chunk;
    rest = chunk.length < wanted ? undefined : beyond(chunk, range, false);
    const bytes = chunk.reduce((sum, { stored }) => sum + stored.value.length, 0);
    wanted = bytes < LIGHT_BYTES ? Math.min(wanted * 2, CHUNK_MOST) : CHUNK;
  }
}

/** The part of the range after these entries, in the direction of the scan. */
export function beyond(entries: readonly Entry[], range: KeyRange, reverse: boolean): KeyRange {
  const last = entries.at(-1);
  if (last === undefined) return range;
  return reverse ? { ...range, end: last.key } : { ...range, start: afterKey(last.key) };
}

/** The part of the range that these entries cover. */
function upTo(entries: readonly Entry[], range: KeyRange, reverse: boolean): KeyRange {
  const last = entries.at(-1);
  if (last === undefined) return range;
  return reverse ? { ...range, start: last.key } : { ...range, end: afterKey(last.key) };
}

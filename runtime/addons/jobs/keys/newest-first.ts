/** Reads the records of finished jobs, newest first. */

import type { Entry } from "../../../api/reads.js";
import { hiddenParts } from "../../../encoding/hidden-keys.js";
import { prefixOfIdsAt, timeOf } from "../../../encoding/ids.js";
import type { KeyAccess } from "../job-store.js";
import { entriesOf } from "../key-requests.js";
import type { FinishedRow } from "./history.js";
import { allOf, type FinishedState, finishedKey, rangeOf } from "./layout.js";

/** `sortsReverseScans` is the capability of the engine. */
export type Scanning = Pick<KeyAccess, "snapshot"> & { readonly sortsReverseScans?: boolean | undefined };

/** A range with up to this many records is read as a whole. */
const MAX_ROWS = 500;

/**
 * For each page of a reverse scan, etcd loads and sorts the whole range. So there the range is halved by the times in the records' ids,
 * until a forward scan reaches its end. `limit` is the size of a page in the other engines.
 */
export function newestFirst(
  keys: Scanning,
  queue: string,
  state: FinishedState,
  limit: number,
): AsyncGenerator<Entry<FinishedRow>> {
  async function* within(start: string, end: string, endsAt: number): AsyncGenerator<Entry<FinishedRow>> {
    const [page] = (await keys.snapshot({ scans: [{ start, end, limit: MAX_ROWS }] })).pages;
    const entries = (page?.entries ?? []) as Entry<FinishedRow>[];
    if (!page?.next) return yield* entries.reverse();
    const startsAt = timeOf(String(hiddenParts(String(entries[0]?.key)).at(-1))) ?? endsAt;
    const middleAt = Math.floor((startsAt + endsAt) / 2);
    const middle = finishedKey(queue, state, prefixOfIdsAt(middleAt));
    if (middleAt <= startsAt || middle <= start) return yield* entriesOf(keys, { start, end, reverse: true });
    yield* within(middle, end, endsAt);
    yield* within(start, middle, middleAt);
  }
  const { start, end } = rangeOf(allOf(state, queue));
  return keys.sortsReverseScans
    ? within(start, end, Date.now())
    : entriesOf(keys, { start, end, reverse: true, limit });
}

/** Lets the core build pages and check ranges over the entries that a SQL database or etcd has returned. */

import { compareKeys, isWithin } from "../../actors/data/key-order.js";
import type { Entry, KeyRange } from "../../actors/transaction.js";

/** The entries may be in any order, but no key may appear twice. */
export function scanIn(entries: readonly Entry[]): (range: KeyRange, limit: number, reverse?: boolean) => Entry[] {
  return (range, limit, reverse = false) => {
    const within = entries.filter(({ key }) => isWithin(key, range));
    const sign = reverse ? -1 : 1;
    return within.sort((one, other) => sign * compareKeys(one.key, other.key)).slice(0, limit);
  };
}

/** Binary search in a list whose first items, and no others, have something in common. */

/** The index of the first item that does not have it: the length of the list when all do. The search begins at `from`. */
export function partitionPoint<Item>(items: readonly Item[], holds: (item: Item) => boolean, from = 0): number {
  let low = from;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(items[middle] as Item)) low = middle + 1;
    else high = middle;
  }
  return low;
}

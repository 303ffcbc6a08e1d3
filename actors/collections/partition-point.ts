/** Binary search in a list whose first items, and no others, have something in common. */

/** The index of the first item that does not have it: the length of the list when all do. The search begins at `from`. */
export function partitionPoint<Item>(items: readonly Item[], holds: (item: Item) => boolean, from = 0): number {
  return partitionIndex(items.length, (index) => holds(items[index] as Item), from);
}

/** The same for a list of `length` items that are not in an array. */
export function partitionIndex(length: number, holds: (index: number) => boolean, from = 0): number {
  let low = from;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

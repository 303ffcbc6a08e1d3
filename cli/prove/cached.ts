/** Values that are computed when they are first needed. */

/** Caches a function of a small number. */
export function once<T>(work: (number: number) => T): (number: number) => T {
  const known: T[] = [];
  return (number) => {
    known[number] ??= work(number);
    return known[number];
  };
}

/** Returns the value of a key. If the map has none, it first gets the result of `create`. */
export function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => NoInfer<Value>): Value {
  const known = map.get(key);
  if (known !== undefined) return known;
  const created = create();
  map.set(key, created);
  return created;
}

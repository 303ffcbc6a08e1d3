/**
 * A map for what comes and goes within milliseconds. V8 keeps the table of an old map, and each one that replaces it, in old memory.
 * There a table that is over still holds what was in it, so the garbage collector copies all of that. A new map begins in new memory.
 */

/** A map that is never empty is copied after so many deletions, and after as many as it has entries. */
const LEAST_GONE = 1024;

export class PassingMap<Key, Value> {
  #map = new Map<Key, Value>();
  #gone = 0;

  get size(): number {
    return this.#map.size;
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  /** Not to be called while the map is iterated. */
  set(key: Key, value: Value): void {
    if (this.#gone > 0 && (this.#map.size === 0 || this.#gone > Math.max(LEAST_GONE, this.#map.size))) {
      this.#map = new Map(this.#map);
      this.#gone = 0;
    }
    this.#map.set(key, value);
  }

  delete(key: Key): boolean {
    const isGone = this.#map.delete(key);
    if (isGone) this.#gone += 1;
    return isGone;
  }

  clear(): void {
    this.#map = new Map();
    this.#gone = 0;
  }

  keys(): MapIterator<Key> {
    return this.#map.keys();
  }

  values(): MapIterator<Value> {
    return this.#map.values();
  }

  [Symbol.iterator](): MapIterator<[Key, Value]> {
    return this.#map[Symbol.iterator]();
  }
}

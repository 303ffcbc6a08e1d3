/** Finds the value of a key after each change, from the changes that are kept and the data at the end. */

import { partitionPoint } from "../../../actors/collections/partition-point.js";
import { pathIn } from "../../../actors/data/file.js";
import { compareKeys, isOwnKey } from "../../../actors/data/key-order.js";
import type { Change, Key as CoreKey, Key, Stored } from "../../../actors/transaction.js";
import { shownKey } from "../../encoding/user-keys.js";
import { decodeValue } from "../../encoding/values.js";
import { checkPrefix } from "../../validation/keys.js";
import { checkLimit } from "../../validation/requests.js";
import type { PastMoment, PastQuery, PastValue } from "./types.js";

/** `undefined`: there is no value. `unknown`: the changes that would tell are not kept. */
export type Known = Stored | undefined | "unknown";

export class Values {
  readonly #changes: readonly Change[];
  readonly #complete: boolean;
  readonly #data: ReadonlyMap<Key, Stored>;
  /** The changes of each key, as places in the list. */
  readonly #touching = new Map<Key, number[]>();
  #keys: Key[] | undefined;

  /** `data` is what stands after the last change; `complete` says that nothing was there before the first one. */
  constructor(changes: readonly Change[], data: ReadonlyMap<Key, Stored>, complete: boolean) {
    this.#changes = changes;
    this.#data = data;
    this.#complete = complete;
    for (const [place, { writes }] of changes.entries()) {
      for (const { key } of writes) this.#touching.getOrInsert(key, []).push(place);
    }
  }

  /** After so many changes. */
  at(key: Key, step: number): Known {
    const places = this.#touching.get(key) ?? [];
    const last = places[lastBelow(places, step)];
    if (last !== undefined) return this.#written(key, last);
    if (places.length === 0) return this.#data.get(key);
    return this.#complete ? undefined : "unknown";
  }

  /** Keys and files of users, in their order, that are there at some time. */
  *keys(prefix: Key, from: Key | undefined): Iterable<Key> {
    this.#keys ??= [...new Set([...this.#data.keys(), ...this.#touching.keys()])].filter(isShown).sort(compareKeys);
    for (const key of this.#keys) {
      if (key.startsWith(prefix) && (from === undefined || compareKeys(key, from) >= 0)) yield key;
    }
  }

  #written(key: Key, place: number): Stored | undefined {
    const { writes = [], txn = "" } = this.#changes[place] ?? {};
    const value = writes.findLast((write) => write.key === key)?.value;
    return value === undefined ? undefined : { value, version: txn };
  }
}

/** The place of the last number of a list that is below another one; -1 when there is none. */
function lastBelow(numbers: readonly number[], bound: number): number {
  return partitionPoint(numbers, (number) => number < bound) - 1;
}

export function isShown(key: Key): boolean {
  return !isOwnKey(key) || pathIn(key) !== undefined;
}

/** Lists keys in order, with those that have a value only earlier or later. */
export function pageOf(
  values: Pick<Values, "keys">,
  at: (key: CoreKey) => Known,
  { prefix, from, limit }: Omit<PastQuery, "step">,
): Pick<PastMoment, "values" | "next"> {
  const most = checkLimit(limit);
  const start = from === undefined ? undefined : checkPrefix(from);
  const found: PastValue[] = [];
  for (const key of values.keys(checkPrefix(prefix), start)) {
    if (found.length === most) return { values: found, next: shownKey(key) };
    found.push(contentOf(key, at(key)));
  }
  return { values: found };
}

function contentOf(key: CoreKey, known: Known): PastValue {
  const path = pathIn(key);
  const named = { key: path === undefined ? shownKey(key) : `file ${path}` };
  if (known === "unknown") return { ...named, state: "unknown" };
  if (known === undefined) return { ...named, state: "absent" };
  return { ...named, state: "present", value: decodeValue(known.value), version: known.version };
}

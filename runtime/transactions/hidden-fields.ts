/** Finds the fields of a stored value that a schema drops when it reads the value, so that an update can keep them. */

import { isDeepStrictEqual } from "node:util";
import { AyesError } from "../api/errors.js";
import { copyOf } from "../encoding/values.js";
import { isPlain } from "../support/json-shape.js";
import { tryOr } from "../support/thrown-values.js";

/** A part of a value as the schema has read it, and as it is stored. */
type Origin = { seen: unknown; stored: unknown };
export type Difference = { path: string; parts: readonly unknown[] };
type Fields = Record<string | symbol, unknown>;

/** The hidden fields of one update. An update can move elements of arrays, so their objects get a tag, which survives a spread. */
export class HiddenFields {
  readonly #tag = Symbol("ayes.element");
  readonly #origins: Origin[] = [];
  /** The origins of the tagged objects, and of their copies in the result of `untagged`. */
  readonly #originOf = new Map<unknown, Origin>();
  /** The objects that the update has received, as opposed to those that it has made of them, with the places of their origins. */
  readonly #received = new Map<unknown, number>();

  /** A copy of `seen` for the update. Only an element that has hidden fields and no `id` gets a tag, because a deep comparison sees it. */
  tagged(seen: unknown, stored: unknown): unknown {
    if (isDeepStrictEqual(seen, stored)) return seen;
    if (isRecord(seen) && isRecord(stored)) return mapFields(seen, (field, name) => this.tagged(field, stored[name]));
    if (!Array.isArray(seen) || !Array.isArray(stored)) return seen;
    return originsOf(seen, stored).map((origin) => {
      const element = this.tagged(origin.seen, origin.stored);
      if (!isRecord(element)) return element;
      const place = this.#origins.push({ ...origin, seen: copyOf(origin.seen) }) - 1;
      const needsTag = (element.id ?? undefined) === undefined && hides(origin);
      const tagged = { ...element, ...(needsTag && { [this.#tag]: place }) };
      this.#received.set(tagged, place);
      return tagged;
    });
  }

  /** The result of the update without the tags, which a schema could refuse. */
  untagged(value: unknown): unknown {
    if (this.#origins.length === 0) return value;
    if (Array.isArray(value)) return value.map((element) => this.untagged(element));
    if (!isRecord(value)) return value;
    const copy = mapFields(value, (field) => this.untagged(field));
    const received = this.#received.get(value);
    const origin = this.#origins[received ?? (value[this.#tag] as number)];
    if (origin) this.#originOf.set(copy, origin);
    if (received !== undefined) this.#received.set(copy, received);
    return copy;
  }

  /**
   * Adds to `changed` the fields that `stored` has and `seen` lacks, at any depth. `changed` is the schema's output for `given`, which is the
   * result of `untagged`. Returns `changed` itself if there are no such fields.
   */
  restore(changed: unknown, given: unknown, { seen, stored }: Origin): unknown {
    if (Array.isArray(changed))
      return this.#restoreElements(changed, listOf(given), originsOf(listOf(seen), listOf(stored)));
    if (!isRecord(changed) || !isRecord(seen) || !isRecord(stored)) return changed;
    const kept = Object.entries(stored).flatMap(([name, field]) => {
      if (!Object.hasOwn(changed, name)) return Object.hasOwn(seen, name) ? [] : [[name, field]];
      const merged = this.restore(changed[name], Object(given)[name], { seen: seen[name], stored: field });
      return merged === changed[name] ? [] : [[name, merged]];
    });
    return kept.length === 0 ? changed : { ...changed, ...Object.fromEntries(kept) };
  }

  #restoreElements(changed: unknown[], given: unknown[], origins: Origin[]): unknown[] {
    const sources = originsOf(changed, given).map(({ stored }) => stored);
    const claims = Map.groupBy(sources, (source) => this.#originOf.get(source));
    const claimed = new Set([...claims].map(([origin, all]) => origin && this.#heirOf(origin, all) && origin.stored));
    const free = Map.groupBy(
      origins.filter(({ stored }) => !claimed.has(stored)),
      ({ seen }) => identityOf(seen),
    );
    const merged = changed.map((element, place) => {
      const [source, identity] = [sources[place], identityOf(element)];
      const tagged = this.#originOf.get(source);
      const isHeir = tagged && this.#heirOf(tagged, claims.get(tagged) ?? []) === source;
      const origin = isHeir ? tagged : identity && free.get(identity)?.shift();
      return origin ? this.restore(element, source, origin) : element;
    });
    return merged.every((element, place) => element === changed[place]) ? changed : merged;
  }

  /** Which of the elements that were made of one element is that element. The others have used it as a template, and are new. */
  #heirOf({ seen, stored }: Origin, all: unknown[]): unknown {
    const same = all.filter((element) => isDeepStrictEqual(Object(element).id, Object(seen).id));
    if (same.length < 2 || isDeepStrictEqual(seen, stored)) return same[0];
    const kept =
      same.find((element) => this.#received.has(element)) ?? same.find((one) => isDeepStrictEqual(one, seen));
    if (kept) return kept;
    throw new AyesError(
      "invalid",
      "the update has made several elements of one that has hidden fields, and Ayes cannot tell which keeps them. Nothing was written",
      { next: "build each new element without spreading the old one, or give the elements a field `id`" },
    );
  }
}

/** Pairs the elements of a schema's output with those of its input. A schema can sort and filter an array, and can also change its elements. */
function originsOf(output: unknown[], input: unknown[]): Origin[] {
  const free = new Set(input.keys());
  let index: LeafIndex | undefined;
  const search = (element: unknown): number | undefined => {
    index ??= new LeafIndex(input);
    return Iterator.from(index.placesLike(element) ?? free).find(
      (other) => free.has(other) && agrees(element, input[other]),
    );
  };
  const places = output.map((element) => {
    const [first] = free;
    const place = first === undefined || agrees(element, input[first]) ? first : search(element);
    if (place !== undefined) free.delete(place);
    return place;
  });
  const isInPlace = output.length === input.length && places.every((place, own) => (place ?? own) === own);
  return output.map((seen, own) => ({ seen, stored: input[places[own] ?? (isInPlace ? own : -1)] }));
}

/** Finds the elements of an array by their leaves, so that pairing two long arrays does not compare each element with all others. */
class LeafIndex {
  /** By path, the places of the elements that have each value there. It has only the paths at which every element has a leaf. */
  readonly #places = new Map<string, Map<string, number[]>>();

  constructor(elements: unknown[]) {
    const leaves = elements.map((element) => new Map(leavesOf(element)));
    for (const path of leaves[0]?.keys() ?? [])
      if (leaves.every((own) => own.has(path)))
        this.#places.set(
          path,
          Map.groupBy(leaves.keys(), (place) => leaves[place]?.get(path) as string),
        );
  }

  /** The places of all elements that can agree with this one, and perhaps of others. It is undefined if no leaf narrows them down. */
  placesLike(element: unknown): number[] | undefined {
    const known = leavesOf(element).filter(([path]) => this.#places.has(path));
    return known.map(([path, leaf]) => this.#places.get(path)?.get(leaf) ?? []).sort((a, b) => a.length - b.length)[0];
  }
}

/** Equal leaves have equal texts. */
function leavesOf(value: unknown, path = ""): [path: string, leaf: string][] {
  if (!isRecord(value) && !Array.isArray(value))
    return [[path, `${typeof value} ${value instanceof Date ? +value : typeof value === "object" || String(value)}`]];
  return Object.entries(value).flatMap(([name, field]) => leavesOf(field, path + JSON.stringify(name)));
}

/** Whether the stored value has a field that the schema has dropped, at any depth. */
function hides({ seen, stored }: Origin): boolean {
  if (!(isRecord(seen) && isRecord(stored)) && !(Array.isArray(seen) && Array.isArray(stored))) return false;
  const shown = seen as Fields;
  return Object.entries(stored).some(
    ([name, field]) => !Object.hasOwn(shown, name) || hides({ seen: shown[name], stored: field }),
  );
}

/** Whether two values are equal in all fields that both have. */
function agrees(one: unknown, other: unknown): boolean {
  if (Array.isArray(one) && Array.isArray(other))
    return one.length === other.length && one.every((element, place) => agrees(element, other[place]));
  if (!isRecord(one) || !isRecord(other)) return isDeepStrictEqual(one, other);
  const shared = Object.keys(one).filter((name) => Object.hasOwn(other, name));
  return shared.every((name) => agrees(one[name], other[name]));
}

/** The paths at which two values differ, each with the two parts. */
export function differences(one: unknown, other: unknown, path = ""): Difference[] {
  const areLists = Array.isArray(one) && Array.isArray(other) && one.length === other.length;
  if (!areLists && !(isRecord(one) && isRecord(other)))
    return isDeepStrictEqual(one, other) ? [] : [{ path, parts: [one, other] }];
  const [left, right] = [one as Fields, other as Fields];
  return Object.keys({ ...left, ...right }).flatMap((name) =>
    differences(left[name], right[name], path + JSON.stringify(name)),
  );
}

/** An element without a tag is recognized by its field `id`, or else by its whole content. */
function identityOf(element: unknown): string | undefined {
  if (typeof element !== "object" || element === null) return undefined;
  const { id } = element as { id?: unknown };
  return tryOr(undefined, () => JSON.stringify(id === undefined || id === null ? element : { id }));
}

function mapFields(fields: Fields, map: (field: unknown, name: string) => unknown): Fields {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, map(field, name)]));
}

function listOf(value: unknown): unknown[] {
  return Array.isArray(value) ? value : [];
}

function isRecord(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && isPlain(value);
}

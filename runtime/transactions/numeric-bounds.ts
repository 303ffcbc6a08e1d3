/**
 * A collection with a text name orders its ids as text, so 1000 comes before 500. `clear` with a number as a bound is refused if it
 * would delete an id outside the numeric range. Ids that only the numeric range contains stay, as `scan` does not list them either. Finding
 * them would mean reading the whole collection.
 */

import { compareKeys } from "../../actors/data/key-order.js";
import type { CollectionId, CollectionQuery } from "../api/collections.js";
import { AyesError } from "../api/errors.js";
import type { Key } from "../api/operations.js";
import type { Selection } from "./clear.js";

const NUMBER = /^-?\d+(?:\.\d+)?(?:e[+-]\d+)?$/;

/** As in a collection with an array name, numbers come before other ids. */
function compare(id: string, bound: CollectionId): number {
  if (typeof bound === "string") return compareKeys(id, bound);
  return NUMBER.test(id) ? Number(id) - bound : 1;
}

/** Returns undefined for a query without a number as a bound. */
export function numericSelection(name: string, { start, end, after, reverse }: CollectionQuery): Selection | undefined {
  if (![start, end, after].some((bound) => typeof bound === "number")) return undefined;
  const prefix = `${name}/`;
  const idOf = (key: Key): string => String(key).slice(prefix.length);
  const isWithin = (id: string): boolean =>
    (start === undefined || compare(id, start) >= 0) &&
    (end === undefined || compare(id, end) < 0) &&
    (after === undefined || (reverse ? compare(id, after) < 0 : compare(id, after) > 0));
  let hasNumbers = false;
  let disputed: string | undefined;
  const inspect = (keys: readonly Key[]): void => {
    for (const id of keys.map(idOf)) {
      hasNumbers ||= NUMBER.test(id);
      if (id !== "" && !isWithin(id)) disputed ??= id;
    }
    // Ids such as "20300115-a" have no other order than that of text.
    if (!hasNumbers || disputed === undefined) return;
    const detail = `collection ${JSON.stringify(name)} orders its ids as text, and that order disagrees with the numeric bounds of clear() about the id ${JSON.stringify(disputed)}. Nothing was deleted`;
    throw new AyesError("invalid", detail, {
      next: "delete the ids with del(), or pass the bounds as strings to compare them as text. A collection with an array as its name orders numbers by value",
    });
  };
  // An id that is written after the survey must not be deleted from outside the numeric range either.
  const has = (key: Key): boolean => idOf(key) !== "" && (!NUMBER.test(idOf(key)) || isWithin(idOf(key)));
  return { has, survey: inspect };
}

/** Keeps `clear` from deleting more than was asked. */

import { COLLECTION_QUERY_RULES, type CollectionQuery } from "../api/collections.js";
import { AyesError } from "../api/errors.js";
import type { ClearQuery, ScanQuery } from "../api/reads.js";
import { compact } from "../support/defined-properties.js";
import { describe } from "../support/json-shape.js";

const USE_ALL = "to delete all keys, use { all: true }";

/** Returns the range to delete. Only `all: true` selects all keys, because an empty prefix is more likely an unset variable. */
export function checkClear(query: ClearQuery): ScanQuery {
  requireDefined(Object(query), ["prefix", "start", "end"]);
  // Each field is read by its name, because a spread misses getters of a class. The scan refuses the other fields.
  const { all = false, prefix, start, end, limit, reverse, ...others }: ClearQuery = Object(query);
  const range = { ...others, ...compact({ prefix, start, end, limit, reverse }) };
  const hasBounds = [prefix, start, end].some((bound) => bound !== undefined);
  if (typeof all !== "boolean") throw refusal(`all must be true or false, not ${describe(all)}`, USE_ALL);
  if (all && hasBounds) throw refusal("clear() has both all: true and a prefix or a bound", "use only one of them");
  if (all) return { ...range, prefix: "" };
  if (!hasBounds) throw refusal("clear() requires a prefix, a start or an end", USE_ALL);
  if (!selectsAll(range)) return range;
  throw refusal(`the ${range.prefix === "" ? "prefix" : "start"} of clear() is empty, so it selects all keys`, USE_ALL);
}

export function selectsAll({ prefix, start, end }: ScanQuery): boolean {
  return end === undefined && (start === undefined ? prefix === "" : start === "" && prefix === undefined);
}

export function checkCollectionClear(query: CollectionQuery): CollectionQuery {
  const next = "select the ids with start and end, or call clear() without arguments to delete the whole collection";
  if (Object.prototype.toString.call(query) !== "[object Object]")
    throw refusal(`collection.clear() takes a query object, not ${describe(query)}`, next);
  const ignored = Object.keys(query).find((name) => !Object.hasOwn(COLLECTION_QUERY_RULES, name));
  if (ignored !== undefined) throw refusal(`collection.clear() cannot select by ${describe(ignored)}`, next);
  requireDefined(query, ["start", "end", "after"]);
  return query;
}

/** A bound that is present but `undefined` is usually a missing setting, and would widen the deletion. */
function requireDefined(query: Readonly<Record<string, unknown>>, bounds: readonly string[]): void {
  const unset = bounds.find((name) => name in query && query[name] === undefined);
  if (unset) throw refusal(`the field ${unset} of clear() is undefined`, "give the field a value, or leave it out");
}

function refusal(detail: string, next: string): AyesError {
  return new AyesError("invalid", `${detail}. Nothing was deleted`, { next });
}

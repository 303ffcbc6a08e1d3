/** Keeps `clear` from deleting more than was asked, where it would otherwise ignore a part of its arguments. */

import { COLLECTION_QUERY_RULES, type CollectionQuery } from "../api/collections.js";
import { AyesError } from "../api/errors.js";
import { edits } from "../encoding/text/nearest.js";
import { describe } from "../support/json-shape.js";
import { warnOfOptions } from "./options.js";

/** The options of reads and transactions, which select no keys. */
const OPTIONS = ["deadlineMs", "maxAttempts", "protocol", "read", "replica", "signal", "values"];
/** The names by which Ayes and other storage libraries narrow a deletion. */
const FILTERS =
  /^(prefix|suffix|startsWith|endsWith|where|filter|match|pattern|ids?|keys?|[gl]te?|from|to|before|until|olderThan|except|exclude|offset|skip|take|dryRun)$/i;

/** In a range that is open at one end, any unknown field may be the missing bound. A closed range tolerates a field that is no filter. */
export function checkCollectionClear(query: CollectionQuery): CollectionQuery {
  const next = "select the ids with start and end, or call clear() without arguments to delete the whole collection";
  if (Object.prototype.toString.call(query) !== "[object Object]")
    throw refusal(`collection.clear() takes a query object, not ${describe(query)}`, next);
  const { start, end, after, reverse } = query;
  const bounds = reverse ? [start, end ?? after] : [start ?? after, end];
  const ignored = fieldsOf(query).find(
    (name) => !Object.hasOwn(COLLECTION_QUERY_RULES, name) && (bounds.includes(undefined) || isFilter(name)),
  );
  if (ignored !== undefined) throw refusal(`collection.clear() cannot select by ${describe(ignored)}`, next);
  warnOfOptions("collection.clear", query, COLLECTION_QUERY_RULES);
  return query;
}

/** In a transaction function, `clear` has no second argument. */
export function requireNoSecondFilter(options: unknown): void {
  const ignored = fieldsOf(Object(options)).find(isFilter);
  if (ignored !== undefined)
    throw refusal(`clear() cannot select by ${describe(ignored)} in its second argument`, "pass a single query");
  warnOfOptions("t.clear", options, {});
}

/** The fields that can select something. An empty prefix selects everything. */
function fieldsOf(record: object): string[] {
  const given = Object.entries(record).filter(([name, value]) => value !== undefined && !OPTIONS.includes(name));
  return given.filter(([name, value]) => name !== "prefix" || value !== "").map(([name]) => name);
}

function isFilter(name: string): boolean {
  return FILTERS.test(name) || Object.keys(COLLECTION_QUERY_RULES).some((known) => edits(name, known) <= 1);
}

function refusal(detail: string, next: string): AyesError {
  return new AyesError("invalid", `${detail}. Nothing was deleted`, { next });
}

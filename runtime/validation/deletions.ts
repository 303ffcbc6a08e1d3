/** Keeps `clear` and bulk actions from changing more than was asked, where they would otherwise ignore a part of their arguments. */

import { isDeepStrictEqual } from "node:util";
import { isDate, isRegExp } from "node:util/types";
import { COLLECTION_QUERY_RULES, type CollectionQuery } from "../api/collections.js";
import { AyesError } from "../api/errors.js";
import { edits } from "../encoding/text/nearest.js";
import { describe } from "../support/json-shape.js";
import { requireOptions } from "./options.js";

/** The options of reads and transactions, which select no keys. */
const OPTIONS = ["deadlineMs", "maxAttempts", "protocol", "read", "replica", "signal", "values"];
/** The fields that explain or confirm a deletion. */
const REMARKS = ["reason", "comment", "force"];
/** With these values, a filter selects everything. */
const NEUTRAL: Readonly<Record<string, unknown>> = {
  prefix: "",
  where: {},
  filter: {},
  offset: 0,
  skip: 0,
  dryRun: false,
  all: true,
};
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
  requireOptions("collection.clear", query, COLLECTION_QUERY_RULES);
  return query;
}

/** A number is not refused, because `filters.map(queue.removeAll)` passes an index. `states` are the texts that would select something. */
export function requireNoBareFilter(call: string, second: unknown, states: readonly unknown[] = []): void {
  if (typeof second !== "function" && !isDate(second) && !isRegExp(second) && !states.includes(second)) return;
  const detail = `${call}() cannot select by ${describe(second)} in its second argument. Nothing was changed`;
  throw new AyesError("invalid", detail, { next: "select with the fields of the first argument only" });
}

/** In a transaction function, `clear` has no second argument. */
export function requireNoSecondFilter(options: unknown): void {
  requireNoBareFilter("clear", options);
  const ignored = fieldsOf(Object(options)).find(isFilter);
  if (ignored !== undefined)
    throw refusal(`clear() cannot select by ${describe(ignored)} in its second argument`, "pass a single query");
  requireOptions("t.clear", options, {});
}

/** The fields that can select something. */
function fieldsOf(record: object): string[] {
  const given = Object.entries(record).filter(
    ([name, value]) => value !== undefined && !isDeepStrictEqual(value, NEUTRAL[name]),
  );
  return given.map(([name]) => name).filter((name) => !OPTIONS.includes(name) && !REMARKS.includes(name));
}

function isFilter(name: string): boolean {
  return FILTERS.test(name) || Object.keys(COLLECTION_QUERY_RULES).some((known) => edits(name, known) <= 1);
}

function refusal(detail: string, next: string): AyesError {
  return new AyesError("invalid", `${detail}. Nothing was deleted`, { next });
}

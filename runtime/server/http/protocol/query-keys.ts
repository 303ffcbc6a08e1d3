/**
 * Reads prefixes and bounds from a query. A JSON array is an array key, and any other text is a string. The same parameter with the
 * suffix `Json` takes both kinds as JSON, so it can also name a string that looks like an array.
 */

import type { Cluster } from "../../../api/cluster/cluster.js";
import { COMPOSITE_MARK } from "../../../api/composite-keys.js";
import { AyesError, asAyesError } from "../../../api/errors.js";
import type { Key } from "../../../api/operations.js";
import type { ReadOptions } from "../../../api/reads.js";
import { compact } from "../../../support/defined-properties.js";
import { parseText } from "./body.js";
import type { Query } from "./request.js";

export type Bounds = { prefix?: Key; start?: Key; end?: Key };
/** Resolves with whether a key exists within the bounds. */
export type Probe = (bounds: Bounds) => Promise<boolean>;

const BOUNDS = ["prefix", "start", "end"] as const;
const AFTER_ARRAYS = "\u0002";
/** Covers the strings that begin like the JSON of an array with a string or a number as its first part. */
const LIKE_ARRAYS = { start: "[", end: "[:" };

/** Returns both parameters that can hold the key with this name. */
function namesOf(name: string): [plain: string, json: string] {
  return [name, `${name}Json`];
}

/** Returns the keys that the query has under these names. */
export function keysIn(query: Query, names: readonly string[]): Record<string, Key> {
  const keys: Record<string, Key> = {};
  for (const [name, jsonName] of names.map(namesOf)) {
    const { [name]: text, [jsonName]: json } = query;
    const [parameter, written] = json === undefined && isJsonArray(text) ? [name, text] : [jsonName, json];
    const key = written === undefined ? text : (parseText(written, `the parameter ${parameter}`) as Key);
    if (text !== undefined && json !== undefined && key !== text) {
      throw new AyesError("invalid", `the parameters ${name} and ${jsonName} cannot be used together`);
    }
    if (key !== undefined) keys[name] = key;
  }
  return keys;
}

/**
 * Returns the prefix or the range of a query. Some applications use the JSON of an array as a string key, so a bound remains a string
 * where it selects such keys. If it selects array keys too, nothing tells which ones are meant.
 */
export async function boundsIn(query: Query, hasKey: Probe): Promise<Bounds> {
  const bounds: Bounds = keysIn(query, BOUNDS);
  const arrays = BOUNDS.filter((name) => name in query && Array.isArray(bounds[name]));
  const [name] = arrays;
  if (name === undefined) return bounds;
  const strings = Object.fromEntries(arrays.map((name) => [name, query[name]]));
  const isPrefix = name === "prefix";
  // A range from an array into the strings would also take those that sort before the text of its start.
  const reachesStrings = bounds.end === undefined || (typeof bounds.end === "string" && bounds.end > LIKE_ARRAYS.start);
  if (!(await hasKey(isPrefix ? strings : { ...LIKE_ARRAYS, ...(!reachesStrings && strings) }))) {
    if (name === "start" && isStringEnd(query, bounds.end)) throw mixedRange();
    return bounds;
  }
  const arraysWithin = { ...bounds, end: Array.isArray(bounds.end) ? bounds.end : AFTER_ARRAYS };
  if (!(await hasKey(isPrefix ? bounds : arraysWithin))) return { ...bounds, ...strings };
  throw new AyesError("invalid", `the parameter ${name} selects both array keys and string keys. Nothing was changed`, {
    next: `use ${name}Json, with an array for the array keys or with a JSON string for the string keys`,
  });
}

/** Array keys sort before strings. Refuses a deletion that would take keys of another kind than a bound without `Json` names. */
export async function requireMeantEnd(query: Query, { start, end }: Bounds, hasKey: Probe): Promise<void> {
  const isOpen = end === undefined && isJsonArray(query.start) && !("startJson" in query);
  if (isOpen && (await hasKey({ start: Array.isArray(start) ? AFTER_ARRAYS : LIKE_ARRAYS.end }))) throw mixedRange();
  if (!isStringEnd(query, end)) return;
  const others = compact({ start, end: start === undefined && isJsonArray(end) ? LIKE_ARRAYS.start : AFTER_ARRAYS });
  if (Array.isArray(start) || (await hasKey(others))) throw mixedRange();
}

/** A range that the client may not read, or that ends before it starts, has no key. */
export function probeOf(cluster: Pick<Cluster, "keys">, options: ReadOptions): Probe {
  return (bounds) =>
    cluster.keys({ ...bounds, limit: 1 }, options).then(
      ({ keys, next }) => (keys.length === 0 && next ? probeOf(cluster, options)(next as Bounds) : keys.length > 0),
      (error: unknown) => (["forbidden", "invalid"].includes(asAyesError(error).code) ? false : Promise.reject(error)),
    );
}

/** Adds the `Json` parameter for each bound of a next page that is a string, but would be read as an array. */
export function unambiguous<Next extends { start?: unknown; end?: unknown }>(next: Next): Next {
  const json = (bound: unknown): string | undefined => (isJsonArray(bound) ? JSON.stringify(bound) : undefined);
  return { ...next, ...compact({ startJson: json(next.start), endJson: json(next.end) }) };
}

function isJsonArray(text: unknown): text is string {
  try {
    return typeof text === "string" && text.startsWith("[") && Array.isArray(JSON.parse(text));
  } catch {
    return false;
  }
}

/** The bounds in `next` and `range` can be array keys in their encoded form. */
function isStringEnd(query: Query, end: Key | undefined): boolean {
  return typeof end === "string" && !("endJson" in query) && !end.startsWith(COMPOSITE_MARK) && end !== AFTER_ARRAYS;
}

function mixedRange(): AyesError {
  const detail = "the range reaches from the array keys into the string keys. Nothing was changed";
  const next =
    'write end as JSON, such as ["logs",3]. For strings only, add a string as start. For both kinds, use endJson="TEXT", or startJson and no end';
  return new AyesError("invalid", detail, { next });
}

/**
 * Payloads are the data and results of jobs, the values of steps and events, and the results of idempotent transactions. What JSON lacks
 * is stored as a tag, as bytes are: `{"ayes:date":"2030-01-01T00:00:00.000Z"}`, `{"ayes:bigint":"7"}` and, in an array,
 * `{"ayes:undefined":""}`. Engines, exports, commands and the HTTP API pass the tags on as ordinary JSON.
 */

import { isDate, isUint8Array } from "node:util/types";
import type { Value as Encoded } from "../../actors/transaction.js";
import { LIMITS } from "../api/limits.js";
import type { Value } from "../api/operations.js";
import { describe, isPlain, NESTING_LIMIT, pathTo } from "../support/json-shape.js";
import { tryOr } from "../support/thrown-values.js";
import { escaped, mapObjects, revived, type Tag } from "./tags.js";
import { decodeValue, encodeValue, refusal, reviveValue } from "./values.js";

const DATE = "ayes:date";
const BIGINT = "ayes:bigint";
const UNDEFINED = "ayes:undefined";
/** Stands in the place of a job's result that cannot be stored. */
export const UNSTORABLE = "ayes:unstorable";
const TAGS: readonly Tag[] = [
  { name: DATE, read: (text) => (new Date(text).toJSON() === text ? { value: new Date(text) } : undefined) },
  { name: BIGINT, read: (text) => (/^(0|-?[1-9]\d*)$/.test(text) ? { value: BigInt(text) } : undefined) },
  { name: UNDEFINED, read: (text) => (text === "" ? { value: undefined } : undefined) },
  { name: UNSTORABLE, read: (text) => ({ value: { [UNSTORABLE]: text } }) },
];

/** `path` leads to the value that is being converted. `count` is the number of values so far, and `functions` that of the functions. */
type Walk = { subject: string; ancestors: object[]; path: (string | number)[]; count: number; functions: number };

/** Throws `invalid` or `too-large` with the name of the field that cannot be stored. */
export function encodePayload(payload: unknown, subject: string): Encoded {
  return encodeValue(tag(payload, { subject, ancestors: [], path: [], count: 0, functions: 0 }), subject);
}

export function decodePayload(encoded: Encoded): unknown {
  const value = decodeValue(encoded);
  return typeof encoded === "string" && encoded.includes('"ayes:') ? withoutTags(value) : value;
}

/** Returns a copy that can be the value of a key. */
export function withTags(payload: unknown, subject: string): Value {
  return decodeValue(encodePayload(payload, subject));
}

/** Returns a copy that is stored as the payload would be now. A payload that cannot be stored is returned, to be refused later. */
export function copyOfPayload(payload: unknown): unknown {
  if (typeof payload !== "object" || payload === null) return payload;
  return tryOr(payload, () => decodePayload(encodePayload(payload, "the payload")));
}

/** The reverse of `withTags`. */
export function withoutTags(value: unknown): unknown {
  return mapObjects(value, (fields) => revived(fields, TAGS));
}

/** Reads JSON in the stored form, which HTTP and the command line also use. */
export function revivePayload(json: unknown): unknown {
  return withoutTags(reviveValue(json));
}

/** Leaves what it cannot convert as it is, so that `encodeValue` refuses it. */
function tag(value: unknown, walk: Walk, usesToJson = true): unknown {
  // A small graph of shared parts can stand for an endless text.
  if (++walk.count > LIMITS.valueBytes) throw refusal({ path: "", says: "", tooLarge: true }, walk.subject);
  if (typeof value === "function") walk.functions += 1;
  // An application that shortens a text can cut an emoji in half, which must not fail a job that has already had its effect.
  if (typeof value === "string") return value.toWellFormed();
  if (typeof value === "bigint") return { [BIGINT]: String(value) };
  if (typeof value !== "object" || value === null || isUint8Array(value)) return value;
  if (isDate(value)) {
    return Number.isNaN(value.getTime()) ? refuse(walk, "is an invalid Date") : { [DATE]: new Date(value).toJSON() };
  }
  if (walk.ancestors.includes(value)) refuse(walk, "contains a circular reference");
  if (walk.path.length === NESTING_LIMIT) return value;
  const { toJSON } = value as { toJSON?: unknown };
  const json: unknown = usesToJson && typeof toJSON === "function" ? toJSON.call(value) : value;
  walk.ancestors.push(value);
  const tagged = json === value ? tagParts(value, walk) : tag(json, walk, false);
  walk.ancestors.pop();
  return tagged;
}

function tagParts(value: object, walk: Walk): unknown {
  if (Array.isArray(value)) {
    return Array.from(value, (element: unknown, index) => {
      const tagged = tagAt(index, element, walk);
      return element === undefined ? { [UNDEFINED]: "" } : tagged;
    });
  }
  // Built-in classes, such as Map and Response, keep their content out of their fields.
  if (!isPlain(value) && Object.prototype.toString.call(value) !== "[object Object]") return value;
  const fields: Record<string, unknown> = { ...value };
  const names = Object.keys(fields);
  if (names.length === 0 && !isPlain(value)) {
    refuse(walk, `is ${describe(value)}, which has no public fields. Convert it to a plain object`);
  }
  for (const name of names) {
    const { functions } = walk;
    fields[name] = tagAt(name, fields[name], walk);
    // An instance keeps its machinery in such fields, as the result of `pg` keeps its type parsers.
    if (walk.functions > functions && name.startsWith("_") && !isPlain(value)) {
      fields[name] = undefined;
      walk.functions = functions;
    }
  }
  if (names.every((name) => name.isWellFormed())) return escaped(fields, TAGS);
  return Object.fromEntries(names.map((name) => [name.toWellFormed(), fields[name]]));
}

function tagAt(place: string | number, value: unknown, walk: Walk): unknown {
  walk.path.push(place);
  const tagged = tag(value, walk);
  walk.path.pop();
  return tagged;
}

function refuse({ path, subject }: Walk, says: string): never {
  const places = path.map((place) => (typeof place === "number" ? `[${place}]` : pathTo(place)));
  throw refusal({ path: places.join(""), says }, subject);
}

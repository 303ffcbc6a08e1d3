/** Values that fit a schema of the OpenAPI document, and such that nearly do. */

import * as fc from "fast-check";
import { anyJson, anyText, KEYS } from "./hostile.js";

export type Schema = {
  $ref?: string;
  type?: string | string[];
  enum?: unknown[];
  const?: unknown;
  oneOf?: Schema[];
  anyOf?: Schema[];
  allOf?: Schema[];
  properties?: Record<string, Schema>;
  required?: string[];
  items?: Schema;
  minimum?: number;
  maximum?: number;
};

const DEEPEST = 6;
const SOME_JSON = [0, 1, -7, 2.5, "text", true, null, [1, 2], { a: { b: 1 } }];

/** What fields and parameters of this name mean. A schema only says that it is a text, and most texts are refused. */
const MEANT: Readonly<Record<string, fc.Arbitrary<unknown>>> = {
  id: fc.string({ minLength: 1, maxLength: 9, unit: fc.constantFrom(..."abc123-") }),
  key: fc.constantFrom(...KEYS),
  prefix: fc.constantFrom("", "acc", "a", "none/"),
  start: fc.constantFrom("a", "b"),
  end: fc.constantFrom("b", "c"),
  since: fc.constantFrom("begin", "0"),
  after: fc.constantFrom("a", "b"),
  node: fc.constantFrom("n1", "n2"),
  replica: fc.constantFrom("n1", "n2"),
  value: fc.constantFrom(...SOME_JSON),
  // Instead of a value or a content: both together are refused.
  bytes: fc.constant(undefined),
  path: fc.constantFrom("f/a", "f/b", "f", "x.txt"),
  range: fc.constantFrom({ prefix: "acc" }, { start: "a", end: "b" }, {}),
  delta: fc.integer({ min: -9, max: 9 }),
  limit: fc.integer({ min: 1, max: 100 }),
  // A cluster is patient, and a fuzzer is not.
  deadlineMs: fc.constantFrom(2000, 5000),
  ttlMs: fc.integer({ min: 1, max: 100_000 }),
};

/** A field or parameter, nearly always as it is meant. */
export function fieldOf(
  name: string,
  schema: Schema,
  other: (schema: Schema) => fc.Arbitrary<unknown>,
): fc.Arbitrary<unknown> {
  const meant = Object.hasOwn(MEANT, name) ? MEANT[name] : undefined;
  return meant ? fc.oneof({ arbitrary: meant, weight: 12 }, { arbitrary: other(schema), weight: 1 }) : other(schema);
}

/** `schemas` are those that references name. */
export function valuesOf(schema: Schema, schemas: Readonly<Record<string, Schema>>, depth = 0): fc.Arbitrary<unknown> {
  const inner = (other: Schema) => valuesOf(other, schemas, depth + 1);
  if (depth > DEEPEST) return anyJson;
  if (schema.$ref !== undefined) return inner(schemas[schema.$ref.split("/").at(-1) ?? ""] ?? {});
  if (schema.const !== undefined) return fc.constant(schema.const);
  if (schema.enum) return fc.constantFrom(...schema.enum);
  const choices = schema.oneOf ?? schema.anyOf;
  if (choices) return fc.oneof(...choices.map(inner));
  if (schema.allOf) return fc.tuple(...schema.allOf.map(inner)).map((parts) => Object.assign({}, ...parts));
  return Array.isArray(schema.type)
    ? fc.oneof(...schema.type.map((type) => inner({ ...schema, type })))
    : typed(schema, inner);
}

function typed(schema: Schema, inner: (schema: Schema) => fc.Arbitrary<unknown>): fc.Arbitrary<unknown> {
  const { type, properties = {}, required = [], items = {}, minimum = -5, maximum = 1000 } = schema;
  switch (type) {
    case "object": {
      const fields = Object.entries(properties).map(([name, field]) => [name, fieldOf(name, field, inner)] as const);
      return fc.record(Object.fromEntries(fields), { requiredKeys: required.filter((name) => name in properties) });
    }
    case "array":
      return fc.array(inner(items), { maxLength: 4 });
    case "integer":
    case "number":
      return fc.integer({ min: Math.ceil(minimum), max: Math.max(Math.ceil(minimum), Math.min(maximum, 1000)) });
    case "boolean":
      return fc.boolean();
    case "null":
      return fc.constant(null);
    case "string":
      return fc.oneof({ arbitrary: fc.constantFrom(...KEYS), weight: 9 }, { arbitrary: anyText, weight: 1 });
    default:
      return anyJson;
  }
}

/** A value that fits, with one of its parts replaced, taken away or added. */
export function nearly(fitting: fc.Arbitrary<unknown>): fc.Arbitrary<unknown> {
  return fc.tuple(fitting, fc.nat(), anyText, anyJson).map(([value, at, name, other]) => {
    if (typeof value !== "object" || value === null) return other;
    const names = Object.keys(value);
    const replaced = names[at % (names.length + 1)] ?? name;
    if (Array.isArray(value)) return value.length === 0 ? [other] : value.with(at % value.length, other);
    return Object.fromEntries([...Object.entries(value), [replaced, other]]);
  });
}

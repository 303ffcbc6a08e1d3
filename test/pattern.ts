/** Compares a value with a pattern. The value may have more fields than the pattern, and everything else is compared exactly. */

import { inspect, isDeepStrictEqual, types } from "node:util";

/** `path` leads from the compared value to the part that differs, as in `.nodes[1].state`. */
export type Mismatch = { path: string; wanted: unknown; found: unknown };

type Fields = Record<string, unknown>;

const TYPE_TESTS = new Map<unknown, (found: unknown) => boolean>([
  [String, (found) => typeof found === "string"],
  [Number, Number.isFinite],
  [Boolean, (found) => typeof found === "boolean"],
  [BigInt, (found) => typeof found === "bigint"],
  [Function, (found) => typeof found === "function"],
  [Array, Array.isArray],
  [Object, isObject],
]);

/** Returns every place where `found` differs from the pattern. README.md lists what each kind of pattern accepts. */
export function mismatches(found: unknown, wanted: unknown, path = ""): Mismatch[] {
  const unless = (isMatch: boolean): Mismatch[] => (isMatch ? [] : [{ path, wanted, found }]);
  if (found === wanted || Object.is(found, wanted)) return [];
  if (typeof wanted === "function") return unless(hasType(found, wanted));
  if (types.isRegExp(wanted)) return unless(matchesText(found, wanted));
  return isObject(wanted) && isObject(found) ? mismatchesOfObjects(found, wanted, path) : unless(false);
}

function mismatchesOfObjects(found: Fields, wanted: object, path: string): Mismatch[] {
  const unless = (isMatch: boolean): Mismatch[] => (isMatch ? [] : [{ path, wanted, found }]);
  if (Array.isArray(wanted)) {
    if (!Array.isArray(found) || found.length !== wanted.length) return unless(false);
    return Array.from(wanted).flatMap((item, index) => mismatches(found[index], item, `${path}[${index}]`));
  }
  if (types.isUint8Array(wanted)) return unless(types.isUint8Array(found) && Buffer.compare(found, wanted) === 0);
  if (types.isNativeError(wanted))
    return mismatches(found, { ...wanted, name: wanted.name, message: wanted.message }, path);
  // Maps, sets, dates and the like keep their content outside their fields.
  if (!isRecord(wanted)) return unless(isDeepStrictEqual(found, wanted));
  const fields = Object.entries(wanted);
  if (fields.length === 0) return unless(isRecord(found) && Object.values(found).every((field) => field === undefined));
  return fields.flatMap(([name, field]) => mismatches(found[name], field, `${path}.${name}`));
}

/** Prints the mismatches in the form of a unified diff, which TAP reporters colour. */
export function diffOf(found: readonly Mismatch[]): string {
  const marked = (mark: string, value: unknown): string =>
    inspect(value, { depth: 6, breakLength: 100 }).replaceAll(/^/gm, mark);
  const hunks = found.map(
    ({ path, wanted, found }) => `@@ value${path} @@\n${marked("-", wanted)}\n${marked("+", found)}\n`,
  );
  return `--- expected\n+++ actual\n${hunks.join("")}`;
}

/** Other values are not converted to text: `undefined` would match `/defined/`, and most objects would match `/Object/`. */
function matchesText(found: unknown, wanted: RegExp): boolean {
  const isText = typeof found === "string" || found instanceof Error || Buffer.isBuffer(found);
  // Unlike `test`, `search` ignores the position that a global expression remembers.
  return isText && String(found).search(wanted) >= 0;
}

function hasType(found: unknown, type: { prototype?: unknown }): boolean {
  const test = TYPE_TESTS.get(type);
  if (test) return test(found);
  return isObject(type.prototype) && Object.prototype.isPrototypeOf.call(type.prototype, found as object);
}

function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}

function isRecord(value: object): boolean {
  return Object.prototype.toString.call(value) === "[object Object]";
}

/** Checks keys, prefixes and bounds of ranges, and turns them into the form of the core. */

import { FILES, pathIn } from "../../actors/data/file.js";
import { compareKeys, FIRST_KEY, isHiddenKey, isOwnKey } from "../../actors/data/key-order.js";
import { COMPOSITE_MARK, encodeComposite } from "../api/composite-keys.js";
import { AyesError } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import { bytesBeyond } from "../support/json-shape.js";
import { mustBe, requireWellFormed } from "./expectations.js";

/** The longest key of a file's row. */
const ROW_LIMIT_BYTES = LIMITS.keyBytes + 16;

/** Checks a key: any well-formed text, or parts, of 1 to 1,024 bytes in UTF-8. */
export function checkKey(key: unknown, name = "the key"): string {
  if (Array.isArray(key)) return requireShort(encodeComposite(key, name), `${name} in its encoded form`);
  if (typeof key !== "string") throw mustBe(name, "a string or an array", key);
  if (key.length === 0) throw new AyesError("invalid", `${name} must not be empty`);
  return checkText(key, name);
}

/** Checks a key to read: a user's, or that of a file's row. */
export function checkReadableKey(key: unknown, name: string): string {
  return typeof key === "string" && pathIn(key) !== undefined
    ? requireShort(key, name, ROW_LIMIT_BYTES)
    : checkKey(key, name);
}

/** Checks a prefix: a text or parts. Every key has the empty prefix. */
export function checkPrefix(prefix: unknown = ""): string {
  return prefix === "" ? prefix : checkKey(prefix, "the prefix");
}

/** Checks a text that a key may be or begin with. */
export function checkText(text: unknown, name: string): string {
  if (typeof text !== "string") throw mustBe(name, "a string", text);
  requireShort(text, name);
  requireWellFormed(text, name);
  if (isOwnKey(text) && !isHiddenKey(text)) {
    throw new AyesError("invalid", `${name} begins with U+0000, which is reserved for the internal keys of Ayes`);
  }
  if (text.startsWith(COMPOSITE_MARK)) {
    throw new AyesError(
      "invalid",
      `${name} begins with U+0001, which is reserved for encoded composite keys. Pass a composite key as an array`,
    );
  }
  return text;
}

function requireShort(key: string, name: string, limit = LIMITS.keyBytes): string {
  if (!bytesBeyond(key, limit)) return key;
  const detail = `${name} has ${Buffer.byteLength(key)} bytes; the limit is ${limit}`;
  throw new AyesError("too-large", detail, { next: "use a shorter key" });
}

/**
 * Checks a bound of a range. It need not be a key: it may be empty, or the least text after the longest key or after
 * some composite keys.
 */
export function checkBound(bound: unknown, name: string): string {
  if (Array.isArray(bound)) return checkKey(bound, name);
  if (typeof bound !== "string") throw mustBe(name, "a string or an array", bound);
  if (isReadableBound(bound)) return requireShort(bound, name, ROW_LIMIT_BYTES);
  if (bytesBeyond(bound, LIMITS.keyBytes + 1))
    throw new AyesError("too-large", `${name} is longer than the limit for keys, ${LIMITS.keyBytes} bytes`);
  requireWellFormed(bound, name);
  return compareKeys(bound, FIRST_KEY) < 0 ? FIRST_KEY : bound;
}

/** Rows of files, jobs and answers can be read like keys; all other rows of the cluster's own cannot. */
function isReadableBound(bound: string): boolean {
  return pathIn(bound) !== undefined || bound === FILES.end || isHiddenKey(bound);
}

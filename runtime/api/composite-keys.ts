/** Encodes keys of several parts as texts, whose order in UTF-8 is the order of the parts. */

import { describe } from "../support/json-shape.js";
import { AyesError } from "./errors.js";
import { LIMITS } from "./limits.js";

/**
 * A key: a string of 1 to 1,024 bytes in UTF-8, or a composite key of 1 to 32 parts, such as `["accounts", 5]`.
 *
 * Composite keys sort part by part: `false`, `true`, numbers by value, then strings by code point. A key sorts before
 * the longer keys that start with it, and all composite keys sort before all string keys. `["a"]` and `"a"` are
 * different keys. -0 is the same as 0.
 */
export type Key = string | readonly KeyPart[];
/** One part of a composite key. Numbers must be finite. */
export type KeyPart = string | number | boolean;

/** The first character of composite keys, and of no other ones. */
export const COMPOSITE_MARK = "\u0001";

// The letters are in the order of the types. Each part says where it ends, so the text of some parts is a prefix of the
// text of exactly those lists that begin with them.
const FALSE = "F";
const TRUE = "T";
const NEGATIVE = "n";
const POSITIVE = "p";
const TEXT = "s";

/** Before everything that can follow in a text: there U+0000 and U+0001 are two characters each. */
const TEXT_END = "\u0000";
const ESCAPED_NUL = "\u0001\u0001";
const ESCAPED_MARK = "\u0001\u0002";
/** Texts that stand as they are, as most do. */
const PLAIN = /^[ -~]*$/;

/** Digits of 6 bits, from `0` to `o`; a number that ends counts as one that goes on with zeros. */
const ZERO = "0".charCodeAt(0);
const DIGITS_MOST = 11;
const BEFORE_DIGITS = "!";
const AFTER_DIGITS = "~";

const ENDS: Readonly<Record<string, string>> = {
  [NEGATIVE]: AFTER_DIGITS,
  [POSITIVE]: BEFORE_DIGITS,
  [TEXT]: TEXT_END,
};

/** Encodes parts. The text is also the prefix of all keys that begin with these parts. Throws `invalid`. */
export function encodeComposite(parts: readonly unknown[], name = "the key"): string {
  if (parts.length === 0 || parts.length > LIMITS.keyParts) {
    throw new AyesError("invalid", `${name} has ${parts.length} parts, but must have 1 to ${LIMITS.keyParts}`);
  }
  let text = COMPOSITE_MARK;
  for (let index = 0; index < parts.length; index += 1) text += encodePart(parts[index], name, index);
  return text;
}

/** Decodes a text; undefined for one that is no composite key. */
export function decodeComposite(text: string): KeyPart[] | undefined {
  const parts: KeyPart[] = [];
  for (let at = COMPOSITE_MARK.length; at < text.length;) {
    const kind = text.charAt(at);
    const end = ENDS[kind] === undefined ? at : text.indexOf(ENDS[kind], at);
    const part = end < 0 ? undefined : decodePart(kind, text.slice(at + 1, end));
    if (part === undefined) return undefined;
    parts.push(part);
    at = end + 1;
  }
  // Any other mistake shows as a different text.
  const known = parts.length > 0 && parts.length <= LIMITS.keyParts && encodeComposite(parts) === text;
  return known ? parts : undefined;
}

function encodePart(part: unknown, name: string, index: number): string {
  if (typeof part === "boolean") return part ? TRUE : FALSE;
  if (typeof part === "number" && Number.isFinite(part)) return encodeNumber(part);
  if (typeof part !== "string") {
    const detail = `${name}[${index}] must be a string, a finite number or a boolean, not ${describe(part)}`;
    throw new AyesError("invalid", detail);
  }
  if (PLAIN.test(part)) return `${TEXT}${part}${TEXT_END}`;
  if (!part.isWellFormed()) {
    throw new AyesError("invalid", `${name}[${index}] contains a lone surrogate, so it is not valid Unicode`);
  }
  return `${TEXT}${part.replaceAll("\u0001", ESCAPED_MARK).replaceAll("\u0000", ESCAPED_NUL)}${TEXT_END}`;
}

function decodePart(kind: string, text: string): KeyPart | undefined {
  switch (kind) {
    case FALSE:
      return false;
    case TRUE:
      return true;
    case TEXT: {
      if (PLAIN.test(text)) return text;
      const plain = text.replaceAll(ESCAPED_NUL, "\u0000").replaceAll(ESCAPED_MARK, "\u0001");
      return plain.isWellFormed() ? plain : undefined;
    }
    case POSITIVE:
    case NEGATIVE:
      return decodeNumber(text, kind === NEGATIVE);
    default:
      return undefined;
  }
}

/** Read and written as two words of 32 bits: a `bigint` takes several times as long. */
const DOUBLE = new DataView(new ArrayBuffer(8));

/**
 * The bits of a positive double, read as a whole number, are in the order of the values; of a negative one all of it is
 * turned round. The 63 bits without the sign are 11 digits, and those that are 0 at the end are left out.
 */
function encodeNumber(value: number): string {
  const isNegative = value < 0;
  DOUBLE.setFloat64(0, Math.abs(value));
  // Without the sign, in two words that move up by a digit at a time.
  let low = DOUBLE.getInt32(4);
  let high = (DOUBLE.getInt32(0) << 1) | (low >>> 31);
  let digits = "";
  for (low <<= 1; (high | low) !== 0; low <<= 6) {
    const digit = high >>> 26;
    digits += String.fromCharCode(ZERO + (isNegative ? 63 - digit : digit));
    high = (high << 6) | (low >>> 26);
  }
  return isNegative ? `${NEGATIVE}${digits}${AFTER_DIGITS}` : `${POSITIVE}${digits}${BEFORE_DIGITS}`;
}

function decodeNumber(digits: string, isNegative: boolean): number | undefined {
  if (!/^[0-o]{0,11}$/.test(digits)) return undefined;
  let [high, low] = [0, 0];
  for (let index = 0; index < DIGITS_MOST; index += 1) {
    const written = digits.charCodeAt(index) - ZERO;
    const digit = index >= digits.length ? 0 : isNegative ? 63 - written : written;
    // Half of the last digit lies behind the number.
    const bits = index === DIGITS_MOST - 1 ? 3 : 6;
    high = (high << bits) | (low >>> (32 - bits));
    low = (low << bits) | (digit >>> (6 - bits));
  }
  DOUBLE.setInt32(0, high);
  DOUBLE.setInt32(4, low);
  const value = DOUBLE.getFloat64(0);
  return Number.isFinite(value) ? (isNegative ? -value : value) : undefined;
}

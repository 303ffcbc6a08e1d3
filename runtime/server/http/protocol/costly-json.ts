/**
 * Estimates what JSON costs by a quick look at its text. It refuses JSON that takes long to parse, because a server answers nobody
 * else meanwhile.
 */

import { AyesError } from "../../../api/errors.js";
import { NESTING_LIMIT } from "../../../support/json-shape.js";
import { grouped } from "../../../support/text.js";

/** Texts up to this length are parsed at once, whatever is in them. */
const SMALL = 64 * 1024;
/** Levels of a request around its values. */
const AROUND = 8;
/** As many parts as a value of 1 MiB can have. */
const PARTS_MOST = 1_000_000;

const [QUOTE, COMMA, BACKSLASH] = [0x22, 0x2c, 0x5c];
/** `[` and `{`, `]` and `}`. */
const OPENING = new Set([0x5b, 0x7b]);
const CLOSING = new Set([0x5d, 0x7d]);

/** Heap bytes of a parsed array or object, and of each further element or field, without their characters. */
const [CONTAINER_BYTES, ELEMENT_BYTES] = [64, 16];

/** The heap that a JSON value takes until it is committed: it is held both parsed and encoded again. */
export function heapBytesOf(text: string): number {
  const { parts, containers } = shapeOf(text);
  // One character above U+00FF makes V8 use two bytes for every character of the string.
  const width = /[\u0100-\uffff]|\\u/.test(text) ? 2 : 1;
  return 2 * width * text.length + containers * CONTAINER_BYTES + (parts - containers) * ELEMENT_BYTES;
}

export function requireParsable(text: string): void {
  if (text.length <= SMALL) return;
  const { depth, parts } = shapeOf(text);
  if (depth > NESTING_LIMIT + AROUND) {
    throw new AyesError("invalid", `the request body has a value that is nested deeper than ${NESTING_LIMIT} levels`);
  }
  if (parts > PARTS_MOST) {
    throw new AyesError("too-large", `the request body has more than ${grouped(PARTS_MOST)} JSON values`, {
      next: "split it into several requests",
    });
  }
}

/** Counts the values of a text, and stops at the first limit that it exceeds. */
function shapeOf(text: string): { depth: number; parts: number; containers: number } {
  let [depth, parts, containers] = [0, 0, 0];
  for (let index = 0; index < text.length; index += 1) {
    const code = text.charCodeAt(index);
    if (code === QUOTE) index = endOfString(text, index);
    else if (code === COMMA) parts += 1;
    else if (CLOSING.has(code)) depth -= 1;
    else if (OPENING.has(code)) {
      depth += 1;
      parts += 1;
      containers += 1;
    }
    if (depth > NESTING_LIMIT + AROUND || parts > PARTS_MOST) break;
  }
  return { depth, parts, containers };
}

/** Where the closing quote stands. */
function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end >= 0; end = text.indexOf('"', end + 1)) {
    let before = end - 1;
    while (text.charCodeAt(before) === BACKSLASH) before -= 1;
    if ((end - before) % 2 === 1) return end;
  }
  return text.length;
}

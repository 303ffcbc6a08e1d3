/** Refuses JSON that takes long to parse, by a quick look at its text: a server answers nobody else meanwhile. */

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

export function requireParsable(text: string): void {
  if (text.length <= SMALL) return;
  let [depth, parts] = [0, 0];
  for (let index = 0; index < text.length; index += 1) {
    const code = text.charCodeAt(index);
    if (code === QUOTE) index = endOfString(text, index);
    else if (code === COMMA) parts += 1;
    else if (CLOSING.has(code)) depth -= 1;
    else if (OPENING.has(code)) {
      depth += 1;
      parts += 1;
    }
    if (depth > NESTING_LIMIT + AROUND) {
      throw new AyesError("invalid", `the request body has a value that is nested deeper than ${NESTING_LIMIT} levels`);
    }
    if (parts > PARTS_MOST) {
      throw new AyesError("too-large", `the request body has more than ${grouped(PARTS_MOST)} JSON values`, {
        next: "split it into several requests",
      });
    }
  }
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

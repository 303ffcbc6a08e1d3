/** JSON text as a value: every number as it was written, or a refusal that names the line and the cause. */

import { shortened, unicodeEscape } from "../../support/text.js";
import { messageOf } from "../../support/thrown-values.js";
import { placeIn, Unreadable } from "./unreadable.js";

/** A text that is not JSON at all. */
export class NotJson extends Unreadable {}

/** As `parseJson`, for data that moves: fractions are not rounded either. */
export function parseExactly(text: string, name = "it"): unknown {
  return parseJson(text, name, isExact);
}

/** `name` is what a message calls the text. Throws `NotJson`, and `Unreadable` for a number that would change. */
export function parseJson(text: string, name = "it", isRight = isKept): unknown {
  // Joined files have byte-order marks in the middle.
  const body = text.startsWith("\ufeff") ? text.slice(1) : text;
  let value: unknown;
  try {
    value = JSON.parse(body);
  } catch (error) {
    throw mistakeIn(body, name, error as Error);
  }
  const lost = lostNumber(body, isRight);
  if (!lost) return value;
  throw new Unreadable(
    `${shortened(lost.digits)} cannot be represented exactly as a number. Put it in quotes to store it as a string`,
    placeIn(body, lost.at),
  );
}

const COMMENTS = /^\s*(?:(?:\/\/.*|\/\*[\s\S]*?\*\/)\s*)*/;
const OBJECT = /^\{\s*(?:["'“}]|\/[/*]|[\w$-]+\s*:)/;
const ARRAY = /^(?:\[\s*)+(?:["'“{]|\/[/*]|\]\s*(?:,|$)|(?:-?\d[\d.eE+-]*|true|false|null)\s*(?:,|\]?\s*$))/;

/** Matches Markdown that is one block of code. */
const FENCED = /^\s*```\w*\s([^`]*)```\s*$/;

/** Whether a text begins like an object or array of JSON, apart from NULs. `[section]`, `[link](...)` and `{{name}}` do not. */
export function beginsAsJson(text: string): boolean {
  const body = text.replace(FENCED, "$1").replace(COMMENTS, "").slice(0, 1000).replaceAll("\0", "");
  return OBJECT.test(body) || ARRAY.test(body);
}

/** The first number in a JSON text that would come back as another one, and where it stands. */
export function lostNumber(text: string, isRight = isKept): { digits: string; at: number } | undefined {
  // Looks closer only at long numbers and exponents: all others come back as they are.
  if (!/[\d.]{16}|\d[eE][+-]?\d/.test(text)) return undefined;
  const token = /"|-?\d[\d.eE+-]*/g;
  for (let match = token.exec(text); match; match = token.exec(text)) {
    if (match[0] === '"') token.lastIndex = afterString(text, match.index);
    else if (!isShort(match[0]) && !isRight(match[0])) return { digits: match[0], at: match.index };
  }
  return undefined;
}

function isShort(number: string): boolean {
  return number.length < 16 && !/e/i.test(number);
}

/** Just after the JSON string that starts here. */
export function afterString(text: string, start: number): number {
  let index = start + 1;
  while (index < text.length && text[index] !== '"') index += text[index] === "\\" ? 2 : 1;
  return index + 1;
}

/** The digits that tell each double from all others. */
const DIGITS_OF_DOUBLE = 17;
/** The most digits that `toPrecision` writes. */
const DIGITS_MOST = 100;

/**
 * Whether a number comes back as it was written. Fractions are rounded, as everywhere. Whole numbers may be ids: a double
 * that is written with as many digits must read the same.
 */
export function isKept(written: string): boolean {
  return significant(written).exponent < 0 ? isInRange(written) : isExact(written);
}

/** The same for fractions, too: one with more digits than a double tells must be that double, digit by digit. */
export function isExact(written: string): boolean {
  const value = Number(written);
  const { digits, exponent } = significant(written);
  if (!isInRange(written)) return false;
  if (digits.length < 16 || (exponent < 0 && digits.length <= DIGITS_OF_DOUBLE)) return true;
  const all = () => (exponent < 0 ? "" : String(BigInt(value)));
  const shown = digits.length > DIGITS_MOST ? all() : value.toPrecision(digits.length);
  return [shown, String(value)].some((text) => significant(text).digits === digits);
}

function isInRange(written: string): boolean {
  const value = Number(written);
  return Number.isFinite(value) && (value === 0) === (significant(written).digits === "");
}

/** A number as digits without zeros around them, and the power of ten that belongs to them. */
function significant(written: string): { digits: string; exponent: number } {
  const [mantissa = "", power = "0"] = written.toLowerCase().split("e");
  const [whole = "", fraction = ""] = mantissa.replace(/^[+-]/, "").split(".");
  const all = whole + fraction;
  let [start, end] = [0, all.length];
  while (all[start] === "0") start += 1;
  while (end > start && all[end - 1] === "0") end -= 1;
  return { digits: all.slice(start, end), exponent: Number(power) - fraction.length + all.length - end };
}

/** The message of `JSON.parse`, without its quotation of the text, and with the place of the mistake. */
function mistakeIn(text: string, name: string, { message }: Error): NotJson {
  if (text.trim() === "") return new NotJson(`${name} is empty, but must be JSON`);
  const [, position = text.length] = /JSON at position (\d+)( \(.*\))?$/.exec(message) ?? [];
  const isUnplaced = message.startsWith(UNEXPECTED);
  if (isUnplaced && text.length > SEARCHED_MOST) return new NotJson(`${name} is not valid JSON: ${shortened(message)}`);
  const at = isUnplaced ? unexpectedAt(text) : Number(position);
  const found = isUnplaced || at === text.length ? "" : `, found '${text[at]}'`;
  const says = message.replace(/, (\.{3})?".* is not valid JSON$|( in JSON)? at position \d.*/s, found);
  const hint = /(?! )[\p{Z}\p{Cf}]/u.test(text[at] ?? "")
    ? `. ${text[at]} is a no-break space or another invisible character`
    : "";
  return new NotJson(
    `${name} is not valid JSON: ${(says + hint).replace(INVISIBLE, unicodeEscape)}`,
    placeIn(text, at),
  );
}

const UNEXPECTED = "Unexpected token";
const INVISIBLE = /(?! )[\p{Z}\p{C}]/gu;
/** Limits the search for the place of a mistake, which takes much longer than to refuse the text. */
const SEARCHED_MOST = 1024 * 1024;

/** That message has no position, so this bisects for the shortest beginning of the text that causes it. */
function unexpectedAt(text: string): number {
  let [good, bad] = [0, text.length];
  while (bad - good > 1) {
    const middle = (good + bad) >>> 1;
    try {
      JSON.parse(text.slice(0, middle));
      good = middle;
    } catch (error) {
      if (messageOf(error).startsWith(UNEXPECTED)) bad = middle;
      else good = middle;
    }
  }
  return good;
}

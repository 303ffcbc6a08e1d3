/** `--types`: what the fields of a column become. Without a type, a field stays the text that was typed. */

import { isExact, parseExactly } from "../../../runtime/encoding/text/json.js";
import { Unreadable } from "../../../runtime/encoding/text/unreadable.js";
import { quote } from "../../statements/parsing/arguments.js";
import { Problem } from "../../terminal/problem.js";

type Reader = (text: string, column: string) => unknown;

/** Each refuses what could be read in two ways, and names the type that says which. */
const READERS: Readonly<Record<string, Reader>> = {
  number: plainNumber,
  point: (text) => numberIn(text, text, "1,234.56"),
  comma: (text) => numberIn(text, withPoint(text), "1.234,56"),
  date: (text, column) => dateIn(text, column),
  dmy: (text, column) => dateIn(text, column, /^(?<day>\d{1,2})([-/.])(?<month>\d{1,2})\2(?<year>\d{4})/),
  mdy: (text, column) => dateIn(text, column, /^(?<month>\d{1,2})([-/.])(?<day>\d{1,2})\2(?<year>\d{4})/),
  boolean: booleanIn,
  json: (text) => parseExactly(text, quote(text)),
  text: (text) => text,
};
const TYPES = Object.keys(READERS);

export type Types = ReadonlyMap<string, string>;

/** Reads `price:number,added:date`. The name of a column may have commas and colons. */
export function typesIn(text: string): Types {
  const types = new Map<string, string>();
  const one = new RegExp(`\\s*(.+?)\\s*:\\s*((?:${TYPES.join("|")})(?:\\|null)?)\\s*(?:,|$)`, "y");
  while (one.lastIndex < text.length) {
    const { lastIndex } = one;
    const [, column, type] = one.exec(text) ?? [];
    if (column === undefined || type === undefined) {
      const says = `--types has no valid type in ${quote(text.slice(lastIndex))}. Use the form price:number,added:date`;
      throw new Problem(`${says}. The types are ${TYPES.join(", ")}`);
    }
    types.set(column, type);
  }
  return types;
}

/** The value of a field. An empty one is undefined, or null for a type that ends with `|null`. Throws `Unreadable`. */
export function typed(field: string, column: string, written: string): unknown {
  const [type = "", orNull] = written.split("|");
  const text = type === "text" ? field : field.trim();
  if (text === "") return orNull ? null : undefined;
  try {
    return READERS[type]?.(text, column);
  } catch (error) {
    throw error instanceof Unreadable ? new Unreadable(`in column ${quote(column)}, ${error.message}`) : error;
  }
}

const NUMBER = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;
/** As typesetters write it. */
const MINUS = "\u2212";
/** Thousands are grouped by one kind of mark. */
const GROUPED = /^[+-]?\d{1,3}([,' \u00a0\u202f])\d{3}(\1\d{3})*(\.\d*)?$/;

function plainNumber(text: string, column: string): number {
  const isEither = /^[+-]?[1-9]\d{0,2}\.\d{3}$/.test(text);
  if (!isEither && !text.includes(",")) return numberIn(text, text, "1234.5");
  const types = `${column}:point for 1,234.56, or ${column}:comma for 1.234,56`;
  throw new Unreadable(
    `${quote(text)} is ambiguous: the separator could mark decimals or thousands. Use --types ${types}`,
  );
}

/** Exchanges points and commas. */
function withPoint(text: string): string {
  return text.replaceAll(/[.,]/g, (mark) => (mark === "," ? "." : ","));
}

/** `pointed`: the text with a point before the fraction. */
function numberIn(text: string, pointed: string, example: string): number {
  const written = pointed.replace(MINUS, "-");
  const digits = GROUPED.test(written) ? written.replaceAll(/[,' \u00a0\u202f]/g, "") : written;
  if (!NUMBER.test(digits))
    throw new Unreadable(
      `${quote(text)} is not a number such as ${example}. Correct the value, or remove the column from --types`,
    );
  if (isExact(digits)) return Number(digits);
  throw new Unreadable(
    `${quote(text)} cannot be represented exactly as a number. Remove the column from --types to import it as text`,
  );
}

const YEAR_FIRST = /^(?<year>\d{4})([-/.])(?<month>\d{1,2})\2(?<day>\d{1,2})/;
const TIME = /^(?:[T ]\s*(\d{1,2})(:\d{2}(?::\d{2}(?:\.\d+)?)?)(Z|[+-]\d{2}:?\d{2})?)?$/;
const MONTHS = "january february march april may june july august september october november december".split(" ");
/** Dates with the English name of the month and a year of four digits can be read in only one way. */
const NAMED_MONTH = [
  /^(?<day>\d{1,2})(?:st|nd|rd|th|\.)?[-/ ]?(?<month>[a-z]{3,9})\.?,?[-/ ]?(?<year>\d{4})/i,
  /^(?<month>[a-z]{3,9})\.?[-/ ](?<day>\d{1,2})(?:st|nd|rd|th)?(?:, ?|[-/ ])(?<year>\d{4})/i,
  /^(?<year>\d{4})[-/ ](?<month>[a-z]{3,9})\.?[-/ ](?<day>\d{1,2})/i,
];

/** Returns a month as two digits. An unknown name becomes "00", which is no month. */
function monthIn(text: string): string {
  if (/^\d*$/.test(text)) return text.padStart(2, "0");
  return String(MONTHS.findIndex((name) => name.startsWith(text.toLowerCase())) + 1).padStart(2, "0");
}

/** A date as `2024-02-01`, and with its time as `2024-02-01T09:30`. */
function dateIn(text: string, column: string, form?: RegExp): string {
  const found = YEAR_FIRST.exec(text) ?? form?.exec(text) ?? NAMED_MONTH.map((named) => named.exec(text)).find(Boolean);
  if (!found && !form && /^\d{1,2}([-/.])\d{1,2}\1\d{4}/.test(text)) {
    const types = `${column}:dmy for day/month/year, or ${column}:mdy for month/day/year`;
    throw new Unreadable(`${quote(text)} is ambiguous: it could start with the day or the month. Use --types ${types}`);
  }
  const { year = "", month = "", day = "" } = found?.groups ?? {};
  const date = `${year}-${monthIn(month)}-${day.padStart(2, "0")}`;
  const time = TIME.exec(text.slice(found?.[0].length));
  if (!time || !isDate(date)) {
    throw new Unreadable(
      `${quote(text)} is not a date such as 2024-12-31. Correct the value, or remove the column from --types`,
    );
  }
  const [, hour, minutes = "", zone = ""] = time;
  return hour === undefined ? date : `${date}T${hour.padStart(2, "0")}${minutes}${zone}`;
}

function isDate(date: string): boolean {
  const at = new Date(`${date}T00:00Z`);
  return !Number.isNaN(at.getTime()) && at.toISOString().startsWith(date);
}

function booleanIn(text: string): boolean {
  const word = text.toLowerCase();
  if (word === "true" || word === "false") return word === "true";
  throw new Unreadable(
    `${quote(text)} is neither true nor false. Correct the value, or remove the column from --types`,
  );
}

/** One row of a table as CSV, with guards around texts that a spreadsheet would run. */

import { CsvError, parse } from "csv-parse/sync";
import { Unreadable } from "../../runtime/encoding/text/unreadable.js";

export const SEPARATORS = [",", ";", "\t"];

/** A spreadsheet takes such a text for a formula. The last four are wide forms of the first four. */
const FORMULA = /^'*[=+\-@\t\r\uff1d\uff0b\uff0d\uff20]/;
/** There is nothing to run in a negative number, or in a dash. */
const HARMLESS = /^-[\d.,]*$/;
const QUOTED = /[";\t\r\n]|^\s|\s$/;
/**
 * A spreadsheet that splits at another separator than the file's does not honour the file's quotes either. It then begins a cell within a
 * text, after each of these characters.
 */
const BREAK = "[,;\\t\\r\\n]";
const FORMULA_AHEAD = `(?=['"]*[=+\\-@\\uff1d\\uff0b\\uff0d\\uff20])`;
const BREAK_BEFORE_FORMULA = new RegExp(BREAK + FORMULA_AHEAD, "g");
const GUARDED_BREAK = new RegExp(`(${BREAK})'${FORMULA_AHEAD}`, "g");
const JSON_STRING_OR_COMMA = new RegExp(`"[^"\\\\]*(?:\\\\.[^"\\\\]*)*"|,${FORMULA_AHEAD}`, "g");

/** The fields of one row. Each of the separators ends a field. `trim` removes the white space outside quotes. Throws `Unreadable`. */
export function fieldsIn(row: string, separators: string[], trim: boolean): string[] {
  try {
    return parse(row, { delimiter: separators, record_delimiter: "\n", trim })[0] ?? [""];
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const spaces = trim ? "" : ". Outside the quotes, the field must have no spaces";
    throw new Unreadable(
      `a field contains a stray quote. Double the quote and put the field in quotes: "5"" pipe"${spaces}`,
    );
  }
}

export function rowOf(fields: readonly string[], separator: string): string {
  const isQuoted = (field: string) => field.includes(separator) || QUOTED.test(field);
  const written = fields.map((field) => (isQuoted(field) ? `"${field.replaceAll('"', '""')}"` : field));
  return `${written.join(separator)}\n`;
}

/** Puts an apostrophe before a text that a spreadsheet would run, and before one that looks as if it had such an apostrophe. */
export function guarded(text: string): string {
  return (isFormula(text) ? `'${text}` : text).replace(BREAK_BEFORE_FORMULA, "$&'");
}

/** Guards with escapes and spaces instead, so that the cell is still the same JSON. */
export function guardedJson(value: unknown, separator: string): string {
  const escaped = (character: string): string => (character === "," ? "\\u002c" : "\\u003b");
  return JSON.stringify(value).replace(JSON_STRING_OR_COMMA, (token) => {
    if (token !== ",") return token.replace(BREAK_BEFORE_FORMULA, escaped);
    return separator === "," ? token : ", ";
  });
}

export function unguarded(field: string): string {
  const text = field.replace(GUARDED_BREAK, "$1");
  return text.startsWith("'") && isFormula(text.slice(1)) ? text.slice(1) : text;
}

function isFormula(text: string): boolean {
  return FORMULA.test(text) && !HARMLESS.test(text);
}

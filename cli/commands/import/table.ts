/** Tables in CSV: finds the separator and the header, and makes a record of each row. */

import { lines } from "../../../runtime/encoding/text/decoding.js";
import { didYouMean } from "../../../runtime/encoding/text/nearest.js";
import { Unreadable } from "../../../runtime/encoding/text/unreadable.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { quote } from "../../statements/parsing/arguments.js";
import { printWarning } from "../../terminal/engine.js";
import { Problem } from "../../terminal/problem.js";
import { fieldsIn, SEPARATORS, unguarded } from "../csv.js";
import { type Types, typed } from "./field-types.js";
import { type Fields, fieldNamed } from "./key-template.js";
import { LINE_MOST } from "./objects.js";

/** A record with its first and last line, or a line and why it cannot be read. */
export type FoundRecord = { number: number } & ({ begun: number; record: Fields; flaw?: never } | { flaw: string });
/** A row that is not cut into fields yet. */
type RowText = { number: number } & ({ begun: number; text: string; flaw?: never } | { flaw: string });
type WholeRow = Extract<RowText, { text: string }>;
/** What the user has said about a table. `guards` is the option `--formula-guards`. */
type TableOptions = { types: Types; guards: "keep" | "remove" | "refuse" };

/** How many rows are searched for the header. */
const HEAD_ROWS = 20;
/** The longest row. A longer one has a quote too many or too few. */
const ROW_MOST = 4 * 1024 * 1024;
/** What spreadsheets write in front of their sums. */
const TOTAL = /^(?:(?:grand |sub-?)?totals?|totale|totaal|sum|summe|gesamt(?:summe|ergebnis)?)\s*:?$/i;

/** Throws a `Problem` for a table without a header. */
export async function* recordsOfTable(
  source: AsyncIterable<Uint8Array>,
  names: readonly string[],
  options: TableOptions,
): AsyncGenerator<FoundRecord> {
  const rows = rowsIn(source);
  const { header, below } = await headerOf(rows, names, options);
  let last: FoundRecord | undefined;
  for (const source of [below, rows]) {
    for await (const row of source) {
      for (last of row.flaw === undefined ? header.read(row) : [row]) yield last;
    }
  }
  if (last && last.flaw === undefined) warnIfTotal(last.begun, last.record);
}

/** "Total" can be the name of a real record, so the row is imported. */
function warnIfTotal(line: number, record: Fields): void {
  const label = Object.values(record).find((value) => typeof value === "string" && TOTAL.test(value.trim()));
  if (label === undefined) return;
  printWarning(
    `line ${line}: the last row, ${JSON.stringify(label)}, looks like a sum, but is imported as a record. If it is a sum, delete its key`,
  );
}

/** `below` holds the rows after the header that the search has already read. */
type FoundHeader = { header: Header; below: readonly RowText[] };

/** The first row that has all fields of the key. This also tells the separator, and that a title stands above. */
async function headerOf(
  rows: AsyncGenerator<RowText>,
  names: readonly string[],
  options: TableOptions,
): Promise<FoundHeader> {
  const above: WholeRow[] = [];
  let maybeTitle: WholeRow | undefined;
  const unreadable: RowText[] = [];
  while (above.length < HEAD_ROWS) {
    const { value: row, done } = await rows.next();
    if (done) break;
    if (row.flaw !== undefined && maybeTitle) {
      unreadable.push(row);
      break;
    }
    if (row.flaw !== undefined) throw new Problem(`line ${row.number}: ${row.flaw}`);
    if (row.text.startsWith("```"))
      throw new Problem(`line ${row.number}: the table is in a Markdown code fence. Remove the lines with \`\`\``);
    const match = matchOf(row, names);
    if (match === "header") return { header: headerAt(row, above, names, options), below: [] };
    if (match === "header-or-title") maybeTitle ??= row;
    above.push(row);
  }
  if (!maybeTitle) throw new Problem(withoutHeader(above, names));
  const index = above.indexOf(maybeTitle);
  const header = headerAt(maybeTitle, above.slice(0, index), names, options);
  return { header, below: [...above.slice(index + 1), ...unreadable] };
}

/** A single field that matches only in another case may be a title, such as "Product" above the header "product,price". */
function matchOf(row: WholeRow, names: readonly string[]): "header" | "header-or-title" | "none" {
  const separators = separatorsOf(row, names);
  if (separators.length === 0) return "none";
  const [first = "", ...others] = columnsIn(row.text, ...separators).filter((column) => column !== "");
  return others.length > 0 || names.includes(first) ? "header" : "header-or-title";
}

function headerAt(row: WholeRow, above: readonly WholeRow[], names: readonly string[], options: TableOptions): Header {
  const header = new Header(row, separatorsOf(row, names), options);
  header.refuseDataIn(above);
  return header;
}

/** Joins lines while a quoted field is open. */
async function* rowsIn(source: AsyncIterable<Uint8Array>): AsyncGenerator<RowText> {
  let open: { begun: number; text: string } | undefined;
  for await (const line of lines(source, LINE_MOST)) {
    if (line.flaw !== undefined) {
      yield line;
      continue;
    }
    const { begun, text } = open ?? { begun: line.number, text: "" };
    const isOpen = hasOddQuotes(line.text) !== (open !== undefined);
    open = isOpen ? { begun, text: text + line.text + line.end } : undefined;
    if (!open) yield { begun, number: line.number, text: text + line.text };
    else if (open.text.length > ROW_MOST) break;
  }
  if (!open) return;
  throw new Problem(
    `line ${open.begun}: a quoted field in this row is never closed. Add the closing quote, or double the stray quote`,
  );
}

function hasOddQuotes(text: string): boolean {
  let isOdd = false;
  for (let at = text.indexOf('"'); at >= 0; at = text.indexOf('"', at + 1)) isOdd = !isOdd;
  return isOdd;
}

/** Returns the separators with which a row has all these columns: several when it is one field, so that a longer row is noticed. */
function separatorsOf(row: WholeRow, names: readonly string[]): string[] {
  return SEPARATORS.filter((separator) => {
    const columns = columnsIn(row.text, separator).flatMap((column) => [...new Set([column, unguarded(column)])]);
    return names.every((name) => fieldNamed(name, columns) !== undefined);
  });
}

function columnsIn(text: string, ...separators: string[]): string[] {
  return tryOr([], () => fieldsIn(text, separators, true));
}

class Header {
  readonly #line: number;
  readonly #separators: string[];
  readonly #columns: readonly string[];
  readonly #types: Types;
  readonly #guards: TableOptions["guards"];
  /** Whether the header has a space after each separator. Only in such a table is the white space around a field no part of it. */
  readonly #isPadded: boolean;

  constructor({ begun, text }: WholeRow, separators: string[], { types, guards }: TableOptions) {
    this.#line = begun;
    this.#separators = separators;
    this.#guards = guards;
    const [, ...later] = text.replaceAll(/"[^"]*"/g, '"').split(new RegExp(`[${separators.join("")}]`));
    this.#isPadded = later.some(Boolean) && later.every((name) => name === "" || name.startsWith(" "));
    const columns = columnsIn(text, ...separators).map((name) => (guards === "remove" ? unguarded(name) : name));
    this.#columns = columns;
    // Spreadsheets may end all rows with separators.
    while (columns.at(-1) === "") columns.pop();
    const guarded = guards === "refuse" ? columns.find((name) => unguarded(name) !== name) : undefined;
    if (guarded !== undefined) throw this.#problem(mayBeGuarded(guarded));
    const unnamed = columns.indexOf("");
    if (unnamed >= 0)
      throw this.#problem(`column ${unnamed + 1} has no name. Name the column in the header, or delete it`);
    const twice = columns.find((name, index) => columns.indexOf(name) < index);
    if (twice !== undefined) throw this.#problem(`two columns are named ${JSON.stringify(twice)}. Rename one of them`);
    const unknown = [...types.keys()].find((name) => fieldNamed(name, columns) === undefined);
    if (unknown !== undefined) throw this.#problem(missing("--types", [unknown], columns));
    this.#types = new Map([...types].map(([name, type]) => [fieldNamed(name, columns) ?? name, type]));
  }

  #problem(says: string): Problem {
    return new Problem(`line ${this.#line}: ${says}`);
  }

  /** A title is one field. More are probably data under another header. */
  refuseDataIn(above: readonly WholeRow[]): void {
    const data = above.find(
      ({ text }) => columnsIn(text, ...this.#separators).filter((field) => field !== "").length > 1,
    );
    if (!data) return;
    throw new Problem(
      `line ${data.begun}: this row has data but comes before the header on line ${this.#line}. Remove the row`,
    );
  }

  /** Nothing for an empty row. */
  *read({ begun, number, text }: WholeRow): Iterable<FoundRecord> {
    try {
      const fields = fieldsIn(text, this.#separators, this.#isPadded);
      while (fields.length > this.#columns.length && fields.at(-1) === "") fields.pop();
      if (fields.every((field) => field.trim() === "")) return;
      yield { begun, number, record: this.#recordOf(fields.map((field) => this.#textOf(field))) };
    } catch (error) {
      if (!(error instanceof Unreadable)) throw error;
      yield { number: begun, flaw: error.message };
    }
  }

  #textOf(field: string): string {
    const text = this.#guards === "keep" ? field : unguarded(field);
    if (text !== field && this.#guards === "refuse") throw new Unreadable(mayBeGuarded(field));
    return text;
  }

  #recordOf(fields: readonly string[]): Fields {
    const columns = this.#columns;
    if (fields.length !== columns.length) {
      const todo =
        fields.length > columns.length
          ? "Put quotes around fields that contain the separator"
          : "Add the missing fields";
      throw new Unreadable(`the row has ${fields.length} fields, but the header has ${columns.length}. ${todo}`);
    }
    const entries = columns.map((name, index) => [name, this.#valueOf(name, fields[index] ?? "")] as const);
    // An empty field with a type is undefined: the key template can tell it from a missing field, and JSON omits it.
    return Object.fromEntries(entries);
  }

  #valueOf(column: string, field: string): unknown {
    const type = this.#types.get(column);
    return type === undefined ? field : typed(field, column, type);
  }
}

function mayBeGuarded(field: string): string {
  return `${quote(field)} has an apostrophe that \`ayes export --csv\` may have put before a formula. Pass --formula-guards remove if the table is such an export, and otherwise --formula-guards keep`;
}

/** Shows the row that looks most like a header. */
function withoutHeader(rows: readonly WholeRow[], names: readonly string[]): string {
  const [first] = rows;
  if (!first) return "the table is empty. Its first row must name the columns";
  let best = { line: first.begun, columns: [first.text.trim()] };
  for (const { begun, text } of rows) {
    for (const separator of SEPARATORS) {
      const columns = columnsIn(text, separator).filter((name) => name !== "");
      if (columns.length > best.columns.length) best = { line: begun, columns };
    }
  }
  return `line ${best.line}: ${missing("--key", names, best.columns)}`;
}

function missing(option: string, names: readonly string[], columns: readonly string[]): string {
  const name = names.find((one) => fieldNamed(one, columns) === undefined) ?? "";
  const shown = columns.slice(0, 20).join(", ").slice(0, 300);
  return `${option} names the column ${JSON.stringify(name)}, but the columns are ${shown}${didYouMean(name, columns)}`;
}

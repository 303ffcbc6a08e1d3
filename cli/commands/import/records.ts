/** Makes lines with a key and a value, as an export has them, of the rows of a table or of records in JSON. */

import { buffersOf } from "../../../runtime/encoding/text/decoding.js";
import { parseExactly } from "../../../runtime/encoding/text/json.js";
import { Unreadable } from "../../../runtime/encoding/text/unreadable.js";
import { requireObject } from "../../../runtime/validation/transactions.js";
import { Problem } from "../../terminal/problem.js";
import { typesIn } from "./field-types.js";
import { KeyTemplate } from "./key-template.js";
import { flawIn } from "./line.js";
import { type FoundObject, headOf, joined, objectsIn } from "./objects.js";
import { type FoundRecord, recordsOfTable } from "./table.js";

export type RecordOptions = { types?: string | undefined; formulaGuards?: "keep" | "remove" | undefined };

/** The options are those of the command line. No two records may have the same key. */
export async function* recordsIn(
  source: AsyncIterable<Uint8Array | string>,
  { key: template, ...options }: { key: string } & RecordOptions,
): AsyncGenerator<FoundObject> {
  const keys = new KeyTemplate(template);
  const lineOf = new Map<string, number>();
  for await (const row of rowsIn(source, keys.names, options)) {
    if (row.flaw !== undefined) {
      yield row;
      continue;
    }
    const { begun, number, record } = row;
    try {
      const entry = keys.entryOf(record);
      const key = JSON.stringify(entry.key);
      const first = lineOf.get(key);
      if (first !== undefined)
        throw new Unreadable(
          `duplicate key ${key}, first used on line ${first}. Delete one of the rows, or add a field to --key`,
        );
      lineOf.set(key, begun);
      yield { begun, number, text: JSON.stringify(entry), end: "" };
    } catch (error) {
      yield flawIn({ begun, number }, error);
    }
  }
}

async function* rowsIn(
  source: AsyncIterable<Uint8Array | string>,
  names: readonly string[],
  { types, formulaGuards }: RecordOptions,
): AsyncGenerator<FoundRecord> {
  const pieces = buffersOf(source);
  const head = await headOf(pieces);
  const all = joined(head, pieces);
  // A comment is refused where JSON is read, which says so.
  const isJson = /^\s*(?:[[{]|\/[/*])/.test(head.toString());
  // Our export begins with a byte-order mark, but so does a table from Excel. Only the user knows which of them this is.
  const guards = formulaGuards ?? (head.toString().startsWith("\ufeff") ? "refuse" : "keep");
  if (!isJson) return yield* recordsOfTable(all, names, { types: typesIn(types ?? ""), guards });
  if (types !== undefined) throw new Problem("--types applies only to CSV, but the input is JSON");
  yield* recordsOfJson(all);
}

async function* recordsOfJson(source: AsyncIterable<Uint8Array>): AsyncGenerator<FoundRecord> {
  for await (const found of objectsIn(source)) {
    if (found.flaw !== undefined) yield found;
    else if (found.text.trim() !== "") {
      const { number, begun = number, text } = found;
      try {
        yield { begun, number, record: requireObject(parseExactly(text), "the record") };
      } catch (error) {
        yield flawIn(found, error);
      }
    }
  }
}

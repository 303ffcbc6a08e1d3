/** `--key`: what the key of a record is made of, such as `stock/{sku}` or `["stock", {sku}]`. */

import type { Key, KeyPart } from "../../../runtime/api/operations.js";
import { Unreadable } from "../../../runtime/encoding/text/unreadable.js";
import { shortened } from "../../../runtime/support/text.js";
import { keyIn } from "../../statements/parsing/arguments.js";
import { Problem } from "../../terminal/problem.js";

export type Fields = Record<string, unknown>;

/** Stands for the column of whole keys that `ayes export --csv` writes. It is no part of the value. */
const WHOLE_KEY = "{key}";
const FIELD = /\{([^{}]+)\}/g;
const TEXT_OR_FIELD = /"(?:[^"\\]|\\.)*"|\{[^{}]+\}/g;

export class KeyTemplate {
  /** The fields that a record needs. */
  readonly names: readonly string[];
  readonly #parts: Key;
  readonly #isWhole: boolean;

  constructor(template: string) {
    // The shell of Windows leaves single quotes around a word.
    const text = template.trim().replace(/^'(.*)'$/s, "$1");
    this.#isWhole = text === WHOLE_KEY;
    // A field may stand in a list without quotes.
    const isList = text.startsWith("[");
    const list = text.replace(TEXT_OR_FIELD, (part) => (part.startsWith("{") ? JSON.stringify(part) : part));
    this.#parts = isList ? partsIn(list) : text;
    const parts = [this.#parts].flat().map(String);
    this.names = parts.flatMap((part) => [...part.matchAll(FIELD)].map(([, name = ""]) => name.trim()));
    if (this.names.length > 0) return;
    throw new Problem(
      `--key contains no field, so all keys would be the same. Put a field name in braces: --key 'stock/{sku}'`,
    );
  }

  /** The key and the value of a record. Throws `Unreadable` when a field is missing. */
  entryOf(record: Fields): { key: Key; value: Fields } {
    if (this.#isWhole) {
      const { [fieldNamed("key", Object.keys(record)) ?? "key"]: _key, ...value } = record;
      return { key: keyIn(String(partIn(record, "key")), "the key"), value };
    }
    const parts = this.#parts;
    const key = typeof parts === "string" ? textOf(parts, record) : parts.map((part) => filled(part, record));
    return { key, value: record };
  }
}

/** Returns the field that an option means by `name`: the field with that spelling, or else the only one that differs in case alone. */
export function fieldNamed(name: string, fields: readonly string[]): string | undefined {
  if (fields.includes(name)) return name;
  const alike = fields.filter((field) => field.toLowerCase() === name.toLowerCase());
  return alike.length === 1 ? alike[0] : undefined;
}

function partsIn(list: string): Key {
  try {
    return keyIn(list, "--key");
  } catch (error) {
    if (!(error instanceof Problem)) throw error;
    throw new Problem(`--key is not a valid list of strings, numbers and fields. Use the form '["stock", {sku}]'`);
  }
}

function textOf(template: string, record: Fields): string {
  return template.replace(FIELD, (_, name: string) => String(partIn(record, name.trim())));
}

/** A part that is one field keeps the type of that field. */
function filled(part: KeyPart, record: Fields): KeyPart {
  if (typeof part !== "string") return part;
  const [, name] = /^\{([^{}]+)\}$/.exec(part) ?? [];
  return name === undefined ? textOf(part, record) : partIn(record, name.trim());
}

function partIn(record: Fields, name: string): KeyPart {
  const field = Object.hasOwn(record, name) ? name : fieldNamed(name, Object.keys(record));
  if (field === undefined) throw missingField(record, name);
  const part = record[field];
  if (part === undefined || part === null || (typeof part === "string" && part.trim() === "")) {
    throw new Unreadable(`the field ${JSON.stringify(name)} is empty, but --key needs it. Give it a value`);
  }
  if (typeof part === "string" || typeof part === "number" || typeof part === "boolean") return part;
  throw new Unreadable(`the field ${JSON.stringify(name)} is an array or an object, so it cannot be part of a key`);
}

function missingField(record: Fields, name: string): Unreadable {
  const fields = Object.keys(record);
  const [outer = ""] = name.split(/[.[/]/, 1);
  const parent = fieldNamed(outer, fields);
  if (parent !== undefined && typeof record[parent] === "object") {
    const advice = "Copy it to the top level of each record, and name the copy";
    return new Unreadable(`--key cannot name the nested field ${JSON.stringify(name)}. ${advice}`);
  }
  const found =
    fields.length > 0 ? `the record's fields are ${shortened(fields.join(", "), 300)}` : "the record has no fields";
  return new Unreadable(`--key names the field ${JSON.stringify(name)}, but ${found}`);
}

/**
 * A tag is an object with a single text field that stands for something that JSON lacks, such as `{"ayes:bigint":"7"}`. An object of the
 * application that would be read as a tag is escaped with a second field: `{"ayes:bigint":"7","ayes:literal":"!"}`. An object that would be
 * read as an escaped tag gets one more `!`.
 */

import { isPlain, NESTING_LIMIT } from "../support/json-shape.js";

const LITERAL = "ayes:literal";

type Fields = Record<string, unknown>;
type Meaning = { value: unknown };
/** `read` returns undefined for a text that Ayes never writes under this name. */
export type Tag = { name: string; read(text: string): Meaning | undefined };

/** Escapes an object that would be read as one of the tags. Any other object is returned as it is. */
export function escaped(fields: Fields, tags: readonly Tag[]): Fields {
  return meaningOf(fields, tags) ? { ...fields, [LITERAL]: `${fields[LITERAL] ?? ""}!` } : fields;
}

/** Returns what a tag stands for, or undoes `escaped`. Any other object is returned as it is. */
export function revived(fields: Fields, tags: readonly Tag[]): unknown {
  const meaning = meaningOf(fields, tags);
  if (!meaning) return fields;
  const { [LITERAL]: marks, ...tag } = fields;
  if (typeof marks !== "string") return meaning.value;
  return marks === "!" ? tag : { ...tag, [LITERAL]: marks.slice(1) };
}

/** Replaces the plain objects in a value, and copies only the parts that change. A part beyond the limit of nesting stays, to be refused later. */
export function mapObjects(value: unknown, replace: (fields: Fields) => unknown, depth = 0): unknown {
  if (typeof value !== "object" || value === null || depth > 2 * NESTING_LIMIT) return value;
  const isList = Array.isArray(value);
  if (!isList && !isPlain(value)) return value;
  const fields = value as Fields;
  const replaced = isList ? value : replace(fields);
  if (replaced !== value) return replaced;
  let copy: Fields | undefined;
  for (const name of isList ? value.keys() : Object.keys(fields)) {
    const part = mapObjects(fields[name], replace, depth + 1);
    if (part === fields[name]) continue;
    copy ??= (isList ? [...value] : { ...fields }) as Fields;
    copy[name] = part;
  }
  return copy ?? value;
}

function meaningOf(fields: Fields, tags: readonly Tag[]): Meaning | undefined {
  for (const { name, read } of tags) {
    const text = fields[name];
    if (typeof text !== "string") continue;
    // JSON leaves out a field that is undefined.
    const isAlone = Object.entries(fields).every(
      ([other, field]) => other === name || field === undefined || (other === LITERAL && isMarks(field)),
    );
    return isAlone ? read(text) : undefined;
  }
  return undefined;
}

function isMarks(field: unknown): boolean {
  return typeof field === "string" && /^!+$/.test(field);
}

/** One column of a CSV export: chooses cells and a type with which `ayes import` reads the same fields again. */

import { guarded, guardedJson } from "../csv.js";

type Kind = "text" | "whole" | "fraction" | "boolean" | "nested";

export class Column {
  readonly #isLocal: boolean;
  readonly #kinds = new Set<Kind>();
  /** The values that would become an empty cell. */
  readonly #blanks = new Set<null | "">();
  #size = 0;

  /** `isLocal` is for spreadsheets where fractions begin with a comma. */
  constructor(isLocal: boolean) {
    this.#isLocal = isLocal;
  }

  add(field: unknown): void {
    this.#size += 1;
    if (field === null || field === "") this.#blanks.add(field);
    if (field !== null) this.#kinds.add(kindOf(field));
    if (this.#kinds.has("fraction")) this.#kinds.delete("whole");
  }

  /** The type for `--types` in a table with this many rows. A text that every row has needs none. */
  typeFor(rows: number): string | undefined {
    if (this.#needsJson(rows)) return "json";
    const [kind = "text"] = this.#kinds;
    const fraction = this.#isLocal ? "comma" : "point";
    const type = { text: "text", whole: "number", fraction, boolean: "boolean", nested: "json" }[kind];
    if (this.#blanks.has(null)) return `${type}|null`;
    return kind === "text" && this.#size === rows ? undefined : type;
  }

  writerFor(rows: number, separator: string): (field: unknown) => string {
    if (this.#needsJson(rows)) return (field) => guardedJson(field, separator);
    return (field) => {
      if (field === null) return "";
      if (typeof field === "string") return guarded(field);
      if (typeof field !== "number") return guardedJson(field, separator);
      return this.#isLocal ? String(field).replace(".", ",") : String(field);
    };
  }

  /** Plain cells cannot tell 7 from "7", and an empty cell can stand for only one of null, "" and a missing field. */
  #needsJson(rows: number): boolean {
    return this.#kinds.size > 1 || this.#blanks.size + Number(this.#size < rows) > 1;
  }
}

function kindOf(field: unknown): Kind {
  if (typeof field === "number") return Number.isInteger(field) ? "whole" : "fraction";
  if (typeof field === "string") return "text";
  return typeof field === "boolean" ? "boolean" : "nested";
}

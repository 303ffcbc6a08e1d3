/** The keys and files that begin with a token's prefixes. */

import { fileKey } from "../../../actors/data/file.js";
import { compareKeys, isHiddenKey, isWithin, prefixRange } from "../../../actors/data/key-order.js";
import type { KeyRange } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { markedCollection } from "../../encoding/hidden-keys.js";
import { shownKey } from "../../encoding/user-keys.js";
import { checkPathPrefix } from "../../validation/file-paths.js";
import { checkKey } from "../../validation/keys.js";

/** A range of one prefix, which always has a start. */
type Part = KeyRange & { start: string };

export class Scope {
  /** In order, and without prefixes of which a shorter one is there. */
  readonly #prefixes: readonly string[];
  /** The ranges of keys and of rows of files. */
  readonly #parts: readonly Part[];

  /** A text is a prefix of keys and of paths; parts are a prefix of composite keys. */
  constructor(prefixes: readonly unknown[]) {
    this.#prefixes = shortest(prefixes.map((prefix) => checkKey(prefix, "the prefix")));
    const paths = prefixes.filter((prefix) => typeof prefix === "string").map(checkPathPrefix);
    const rows = shortest(paths.map(fileKey));
    this.#parts = [...rows, ...this.#prefixes].map((prefix) => ({ ...prefixRange(prefix), start: prefix }));
  }

  /** Whether a key, as the core has it, begins with a prefix. */
  covers(key: string): boolean {
    return this.#parts.some((part) => key.startsWith(part.start));
  }

  /** A token may read the mark of each collection in which it may have keys, and write the mark of one that holds them directly. */
  requireKey(key: string, access: "read" | "write" = "write"): void {
    const name = markedCollection(key);
    const isOwn = (prefix: string): boolean => access === "read" || !prefix.includes("/", `${name}/`.length);
    if (name === undefined ? !this.covers(key) : !this.narrow(`${name}/`).some(isOwn)) throw this.#foreign(key);
  }

  /** The parts of a range that lie within the prefixes, in order. */
  cut({ start, end }: KeyRange): Part[] {
    return this.#parts.flatMap((part) => {
      const cut: Part = { ...part, start: start === undefined ? part.start : later(part.start, start) };
      if (end !== undefined && (cut.end === undefined || compareKeys(end, cut.end) < 0)) cut.end = end;
      return cut.end === undefined || compareKeys(cut.start, cut.end) < 0 ? [cut] : [];
    });
  }

  /** As `cut`. Throws `forbidden` when nothing is left. */
  cutOrRefuse(range: KeyRange): [Part, ...Part[]] {
    const [first, ...others] = this.cut(range);
    if (first === undefined) throw this.#foreign(range.start);
    return [first, ...others];
  }

  /** Whether all of a range lies within one prefix. */
  coversRange({ start, end }: KeyRange): boolean {
    return this.#parts.some((part) => {
      if (start === undefined || !isWithin(start, part)) return false;
      return part.end === undefined || (end !== undefined && compareKeys(end, part.end) <= 0);
    });
  }

  requireRange(range: KeyRange): void {
    if (!this.coversRange(range)) throw this.#foreign(range.start);
  }

  /** The prefixes to ask for in place of this one: itself, or longer ones. */
  narrow(prefix: string): string[] {
    if (this.#prefixes.some((own) => prefix.startsWith(own))) return [prefix];
    return this.#prefixes.filter((own) => own.startsWith(prefix));
  }

  narrowOrRefuse(prefix: string): string[] {
    const narrowed = this.narrow(prefix);
    if (narrowed.length === 0) throw this.#foreign(prefix);
    return narrowed;
  }

  /** Names the allowed prefixes, and nothing that exists. */
  #foreign(asked = ""): AyesError {
    if (isHiddenKey(asked))
      return new AyesError(
        "forbidden",
        "jobs and idempotency keys of transaction functions require a token without prefixes",
      );
    const names = this.#prefixes.map((prefix) => JSON.stringify(shownKey(prefix))).join(", ");
    return new AyesError("forbidden", `this token can only access keys and files that begin with ${names}`);
  }
}

/** Drops prefixes that begin with another one. */
function shortest(prefixes: readonly string[]): string[] {
  const kept = prefixes.filter((prefix, index) => {
    return !prefixes.some((other, at) => prefix.startsWith(other) && (other !== prefix || at < index));
  });
  return kept.sort(compareKeys);
}

function later(one: string, other: string): string {
  return compareKeys(one, other) < 0 ? other : one;
}

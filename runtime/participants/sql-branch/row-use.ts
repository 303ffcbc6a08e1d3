/** What the statements of a transaction function do with rows, as far as their texts show it. */

import { statementsIn } from "./savepoints.js";

/** A call runs a stored routine, which may read, write and lock. */
export type RowAccess = "read" | "write" | "call" | "lock";

/** `SET TRANSACTION` counts as a lock: with both, the application has chosen its own protection. */
const LOCKS =
  /\bfor\s+(?:update|share|no\s+key\s+update|key\s+share)\b|\block\s+in\s+share\s+mode\b|\b(?:pg_(?:try_)?advisory_(?:xact_)?lock\w*|get_lock)\s*\(|^\s*(?:lock|set\s+(?:(?:local|session)\s+)?transaction(?:_isolation)?)\b/i;
const WRITES =
  /^\s*(?:insert|update|delete|merge|replace|truncate|load|create|alter|drop)\b|^\s*with\b.*[()]\s*(?:insert|update|delete|merge)\b(?!\s*\()|^\s*copy\b[^(]*(?:\([^()]*\))?\s*from\b/is;
const CALLS = /^\s*(?:call|do|execute|begin\s+not\s+atomic)\b/i;
const QUERIES = /^[\s(]*(?:select|with|table|values|declare|copy|set|handler)\b/i;
const HAS_TABLE = /\b(?:from|table|handler|copy)\b/i;
/** A function in the place of a table. */
const TABLE_FUNCTIONS = /(?<=\b(?:from|join)\s+(?:\w+\.)?)\w+(?=\s*\()/gi;
const FUNCTIONS = /\b\w+(?=\s*\()/g;
/** Keywords, and the usual functions that use no rows. Any other name may be a stored routine. */
const BUILT_IN =
  /^(?:pg_.*|current_.*|txid_.*|jsonb?_.*|.*uuid.*|(?:next|curr|last|set)val|set_config|last_insert_id|row_count|found_rows|release_lock|now|clock_timestamp|version|database|sleep|unnest|generate_series|coalesce|cast|concat|count|sum|min|max|avg|lower|upper|select|values|lateral|as|from|join|on|where|and|or|not|in|any|exists|over)$/i;

export class RowUse {
  readonly #tokens: RegExp;
  hasRead = false;
  hasWritten = false;
  hasCalled = false;
  hasLocked = false;
  /** Whether a read through the store has taken the snapshot of the transaction, and whether a lock has followed that read. */
  hasEarlySnapshot = false;
  hasLockedAfterSnapshot = false;
  /** The functions in its queries that may be stored routines, without their schema. A quoted name is `_`. */
  readonly functions = new Set<string>();
  #hasWrittenAfterRead = false;
  #hasPreparedWrite = false;

  constructor(tokens: RegExp) {
    this.#tokens = tokens;
  }

  /** Whether a write may rest on rows that have changed since they were read. */
  get writesAfterRead(): boolean {
    return this.#hasWrittenAfterRead || (this.#hasPreparedWrite && this.hasRead);
  }

  /** A statement that `runsLater` can follow any other one. */
  observe(text: string, runsLater = false): void {
    // Most large statements are plain writes, and need not be taken apart.
    const isPlain = WRITES.test(text.slice(0, 16)) && !text.includes(";") && !LOCKS.test(text);
    const accesses = isPlain ? ["write" as const] : statementsIn(text, this.#tokens).map(this.#accessOf);
    for (const access of accesses) this.note(access);
    this.#hasPreparedWrite ||= runsLater && (accesses.includes("write") || accesses.includes("call"));
  }

  note(access: RowAccess | undefined): void {
    if (access === "write" || access === "call") {
      this.hasWritten = true;
      this.#hasWrittenAfterRead ||= this.hasRead;
    }
    this.hasRead ||= access === "read" || access === "call";
    this.hasCalled ||= access === "call";
    this.hasLocked ||= access === "lock";
    this.hasLockedAfterSnapshot ||= this.hasEarlySnapshot && access === "lock";
  }

  readonly #accessOf = ({ bare }: { bare: string }): RowAccess | undefined => {
    const words = bare.replace(this.#tokens, (piece) => (piece.length > 1 && /['"`$]$/.test(piece) ? "_" : piece));
    if (LOCKS.test(words)) return "lock";
    if (WRITES.test(words)) return "write";
    if (CALLS.test(words)) return "call";
    if (!QUERIES.test(words)) return undefined;
    for (const name of words.match(FUNCTIONS) ?? []) if (!BUILT_IN.test(name)) this.functions.add(name.toLowerCase());
    const hasTable = HAS_TABLE.test(words);
    if (words.match(hasTable ? TABLE_FUNCTIONS : FUNCTIONS)?.some((name) => !BUILT_IN.test(name))) return "call";
    return hasTable ? "read" : undefined;
  };
}

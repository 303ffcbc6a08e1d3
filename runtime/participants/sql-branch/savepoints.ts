/**
 * Rewrites statements that begin and end transactions to savepoints: a function, or an ORM that it lays over its client, would
 * otherwise make half of the whole permanent.
 */

import { AyesError } from "../../api/errors.js";

/** Tells most texts from those that have to be taken apart. */
const SUSPECT = /\b(?:begin|start|commit|end|rollback|abort|prepare)\b/i;
const COMMENT = /^(?:--|#|\/\*)[\s\S]/;
/** What has a body of statements, whose BEGIN and END are its own. */
const BODY = /\bbegin\s+atomic\b|\bcreate\s+(?:temp(?:orary)?\s+)?trigger\b/i;

const BEGINS = /^\s*(?:begin|start\s+transaction)\b/i;
const COMMITS = /^\s*(?:commit|end)\b(?!\s+prepared\b)/i;
const ROLLS_BACK = /^\s*(?:rollback|abort)\b(?!\s+prepared\b)(?!(?:\s+(?:work|transaction))?\s+to\b)/i;
const PREPARES = /^\s*prepare\s+transaction\b/i;

export class Savepoints {
  readonly #pieces: RegExp;
  #depth = 0;

  /** `tokens` is a global pattern that matches a whole literal, quoted name or comment, and otherwise a word or one character. */
  constructor(tokens: RegExp) {
    this.#pieces = tokens;
  }

  /** Rejects what would end the transaction of the function itself. */
  rewrite(text: string): string {
    if (!SUSPECT.test(text) || BODY.test(text)) return text;
    return statementsIn(text, this.#pieces)
      .map((statement) => this.#rewritten(statement))
      .join(";");
  }

  #rewritten({ text, bare }: Statement): string {
    if (BEGINS.test(bare)) {
      this.#depth += 1;
      return `savepoint ayes_${this.#depth}`;
    }
    if (PREPARES.test(bare)) throw notYours("PREPARE TRANSACTION");
    const [, verb] = /^\s*(\w+)/.exec(bare) ?? [];
    if (COMMITS.test(bare)) return `release savepoint ${this.#left(verb)}`;
    // The savepoint may stay: the next one of its name hides it.
    if (ROLLS_BACK.test(bare)) return `rollback to savepoint ${this.#left(verb)}`;
    return text;
  }

  #left(verb = ""): string {
    if (this.#depth === 0) throw notYours(verb.toUpperCase());
    this.#depth -= 1;
    return `ayes_${this.#depth + 1}`;
  }
}

function notYours(verb: string): AyesError {
  const detail = `${verb} is not allowed inside a transaction function, because Ayes commits all databases together`;
  return new AyesError("invalid", detail, { next: "return from the function to commit, or throw to roll back" });
}

/** `bare`: without its comments, which may stand between any two words. */
type Statement = { text: string; bare: string };

export function statementsIn(text: string, pieces: RegExp): Statement[] {
  const statements = [{ text: "", bare: "" }];
  for (const [piece] of text.matchAll(pieces)) {
    const last = statements.at(-1);
    if (piece === ";" || !last) statements.push({ text: "", bare: "" });
    else {
      last.text += piece;
      last.bare += COMMENT.test(piece) ? " " : piece;
    }
  }
  return statements;
}

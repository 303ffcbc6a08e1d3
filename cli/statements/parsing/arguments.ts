/** Reads the words and options of a statement. Each error points at the word that it is about. */

import type { Key, KeyPart, Value } from "../../../runtime/api/operations.js";
import { isKept, NotJson, parseJson } from "../../../runtime/encoding/text/json.js";
import { didYouMean } from "../../../runtime/encoding/text/nearest.js";
import { Unreadable } from "../../../runtime/encoding/text/unreadable.js";
import { shortened } from "../../../runtime/support/text.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { Problem } from "../../terminal/problem.js";
import type { ValueSource } from "../../terminal/values.js";
import { textKeyIn } from "../key-words.js";
import type { Token } from "./tokens.js";

const OPTION = /^--[a-z]/i;
const UNITS: Readonly<Record<string, number>> = { "": 1, ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Options of a command with the names of their values; an empty name means that it takes none. */
export type Options = Readonly<Record<string, string>>;

/** Options that belong to something else than the command itself. */
export type Surroundings = {
  /** Options of the shell command around the statement: a mistyped option may be meant to be one of them. */
  around?: readonly string[];
  /** Options of the operations within a `tx`, which stay among its words. */
  within?: readonly string[];
};

export class Arguments {
  readonly #usage: string;
  readonly #tokens: Token[] = [];
  readonly #options = new Map<string, Token>();
  #next = 0;
  readonly #end: number;

  /** Without `allowed`, options are words like any other. */
  constructor(
    command: Token,
    tokens: readonly Token[],
    usage: string,
    allowed?: Options,
    { around = [], within = [] }: Surroundings = {},
  ) {
    this.#usage = usage;
    this.#end = (tokens.at(-1) ?? command).end;
    for (let index = 0; index < tokens.length; index += 1) {
      const token = tokens[index];
      if (!token) continue;
      if (!allowed || !isOption(token) || within.includes(nameOf(token))) this.#tokens.push(token);
      else if (this.#keepOption(token, tokens[index + 1], allowed, around)) index += 1;
    }
  }

  /** Keeps an option. Returns whether its value was the next word. */
  #keepOption(token: Token, next: Token | undefined, allowed: Options, around: readonly string[]): boolean {
    const equals = token.text.indexOf("=");
    const name = nameOf(token);
    if (!Object.hasOwn(allowed, name)) {
      const hint = didYouMean(name, [...Object.keys(allowed), ...around]);
      // Positions are those of a text; words that a shell has cut have none, and no quotes either.
      const asText = token.end > token.start ? "If it is text, put it in quotes" : "If it is text, write -- before it";
      throw new Problem(`unknown option ${name}${hint || `. ${asText}`} (usage: ${this.#usage})`, token.start);
    }
    if (this.#options.has(name)) throw new Problem(`${name} is given twice`, token.start);
    if (allowed[name] === "") {
      if (equals >= 0) throw new Problem(`${name} takes no value`, token.start + equals);
      this.#options.set(name, token);
      return false;
    }
    if (equals >= 0) {
      this.#options.set(name, { ...token, text: token.text.slice(equals + 1), start: token.start + equals + 1 });
      return false;
    }
    if (!next || next.kind === "comma" || isOption(next)) throw new Problem(`${name} needs a value`, token.end);
    this.#options.set(name, next);
    return true;
  }

  option(name: string): Token | undefined {
    return this.#options.get(name);
  }

  /** An object with the value of an option under `name`; empty without the option. */
  optional<Name extends string, T>(name: Name, option: string, read: (token: Token, what: string) => T) {
    const token = this.#options.get(option);
    return (token ? { [name]: read(token, option) } : {}) as { [K in Name]?: T };
  }

  /** The next word, whatever it is. */
  take(what: string): Token {
    const token = this.#tokens[this.#next];
    // "The key is missing" is what a key that does not exist would be told.
    const says = what === "the key" ? "a key is required" : `${what} is missing`;
    if (!token) throw new Problem(`${says} (usage: ${this.#usage})`, this.#end);
    this.#next += 1;
    return token;
  }

  /** The next word, if there is one. */
  takeAny(): Token | undefined {
    return this.hasMore ? this.take("") : undefined;
  }

  get hasMore(): boolean {
    return this.#next < this.#tokens.length;
  }

  /** Whether the next word is this keyword; then it is taken. */
  takeKeyword(keyword: string): boolean {
    const token = this.#tokens[this.#next];
    const matches = token?.bare === true && token.text.toLowerCase() === keyword;
    if (matches) this.#next += 1;
    return matches;
  }

  /** The next word as one of a few. */
  choice<T extends string>(what: string, choices: readonly T[]): T {
    return choiceOf(this.take(what), what, choices);
  }

  key(): Key {
    return keyOf(this.take("the key"), "the key");
  }

  text(what: string): string {
    return textOf(this.take(what), what);
  }

  value(what: string): ValueSource {
    return valueIn(this.take(what));
  }

  integer(what: string, least = Number.MIN_SAFE_INTEGER): number {
    return integerOf(this.take(what), what, least);
  }

  /** All that is left, as it stands. */
  rest(): Token[] {
    const rest = this.#tokens.slice(this.#next);
    this.#next = this.#tokens.length;
    return rest;
  }

  /** Throws when words are left. `advise` can replace the advice to quote the first of them. */
  end(advise?: (token: Token) => string | undefined): void {
    const token = this.#tokens[this.#next];
    if (!token) return;
    const advice = advise?.(token) ?? "Quote text that contains spaces";
    const hint = token.kind === "word" && token.bare ? `. ${advice}` : "";
    throw new Problem(`unexpected ${quote(token.text)}${hint} (usage: ${this.#usage})`, token.start);
  }
}

/** A word as text: for keys, names and ids. */
export function textOf(token: Token, what: string): string {
  if (token.kind === "word") return token.text;
  throw new Problem(`${what} must be a string. Put quotes around ${quote(token.text)}`, token.start);
}

/** A word as a key: text, or the parts of a composite key in brackets. */
export function keyOf(token: Token, what: string): Key {
  const isArray = token.kind === "json" || (token.kind === "word" && token.bare && token.text.startsWith("["));
  if (!isArray || isPlainText(token)) return token.bare ? textKeyIn(textOf(token, what)) : textOf(token, what);
  const parts: unknown = parseBrackets(token);
  if (Array.isArray(parts) && parts.every(isKeyPart)) return parts;
  throw new Problem(
    `${what} must be a string, or an array of strings, numbers and booleans such as ["a",5]`,
    token.start,
  );
}

/** The same for a word that a shell has cut. */
export function keyIn(word: string, what: string): Key {
  return keyOf({ kind: "word", text: word, bare: true, start: 0, end: 0 }, what);
}

function isKeyPart(part: unknown): part is KeyPart {
  return typeof part === "string" || typeof part === "number" || typeof part === "boolean";
}

/** A word as one of a few. */
export function choiceOf<T extends string>(token: Token, what: string, choices: readonly T[]): T {
  const found = choices.find((choice) => choice === token.text.toLowerCase());
  if (found !== undefined) return found;
  const hint = didYouMean(token.text, choices);
  throw new Problem(`${what} must be one of ${choices.join(", ")}, not ${quote(token.text)}${hint}`, token.start);
}

/** A word as a whole number that can be held exactly. */
export function integerOf(token: Token, what: string, least: number): number {
  const value = /^[+-]?\d+$/.test(token.text) ? Number(token.text) : Number.NaN;
  if (Number.isSafeInteger(value) && value >= least) return value;
  const bound = least > Number.MIN_SAFE_INTEGER ? ` of at least ${least}` : " between -(2^53-1) and 2^53-1";
  throw new Problem(`${what} must be an integer${bound}, not ${quote(token.text)}`, token.start);
}

/** A word as a span of time in milliseconds: `500`, `500ms`, `5s`, `10m`, `2h`, `1d`. */
export function durationOf(token: Token, what: string): number {
  const [, digits = "", unit = ""] = /^(\d{1,12}(?:\.\d+)?)(ms|[smhd]?)$/i.exec(token.text) ?? [];
  const ms = Math.ceil(Number(digits) * (UNITS[unit.toLowerCase()] ?? 0));
  if (ms >= 1) return ms;
  throw new Problem(
    `${what} must be a number of milliseconds or a duration such as 5s, 10m, 2h or 1d, not ${quote(token.text)}`,
    token.start,
  );
}

/** A word as a number, if it can be held exactly. */
export function numberOf(token: Token, what: string): number {
  if (!/^[+-]?\d+(\.\d+)?$/.test(token.text)) {
    throw new Problem(`${what} must be a number, not ${quote(token.text)}`, token.start);
  }
  if (isKept(token.text)) return Number(token.text);
  throw new Problem(
    `${what} must be a number that a 64-bit float represents exactly, not ${shortened(token.text)}`,
    token.start,
  );
}

/** A word as a value: quoted text, a file, JSON, or the word itself. */
export function valueIn(token: Token): ValueSource {
  if (token.kind === "comma") throw new Problem("a value is missing before the comma", token.start);
  if (token.kind === "json") return { literal: parseBrackets(token) };
  if (token.curly !== undefined) return { literal: token.text, respelled: token.curly };
  if (!token.bare && !token.hasFileMark) return { literal: token.text };
  if (isPlainText(token)) return { literal: token.text };
  if (token.text.startsWith("@") && token.text.length > 1) return { file: token.text.slice(1) };
  const literal = bareValue(token);
  return typeof literal === "number" && String(literal) !== token.text
    ? { literal, respelled: token.text }
    : { literal };
}

/** After `--`, only valid JSON keeps a meaning, because scripts pass negative numbers and array keys there. */
export function isPlainText({ behindOptions, text }: Token): boolean {
  return behindOptions === true && tryOr(undefined, () => JSON.parse(text)) === undefined;
}

function bareValue(token: Token): Value {
  // Words cut by a shell may hold a whole object; what looks like one and is not is a mistake rather than text.
  if (/^\s*[{[]/.test(token.text)) return parseBrackets(token);
  let value: unknown;
  try {
    value = JSON.parse(token.text);
  } catch {
    if (/^[+-]?(NaN|Infinity)$/.test(token.text)) {
      throw new Problem(`${token.text} is not a valid JSON number. Quote it to store it as a string`, token.start);
    }
    return token.text;
  }
  if (typeof value === "number") requireKept(token);
  return value as Value;
}

function requireKept(token: Token): void {
  if (isKept(token.text)) return;
  throw new Problem(
    `${shortened(token.text)} would lose precision as a number. Quote it to store it as a string`,
    token.start,
  );
}

function parseBrackets(token: Token): Value {
  try {
    return parseJson(token.text) as Value;
  } catch (error) {
    if (!(error instanceof Unreadable)) throw error;
    const isTyped = token.end > token.start;
    const help = error instanceof NotJson ? ". To store it as a string, put the whole value in quotes" : "";
    throw new Problem(`${error.message}${help}`, token.start + (isTyped ? (error.where.at ?? 0) : 0));
  }
}

/** The name of an option, without its value. */
function nameOf({ text }: Token): string {
  return text.replace(/=.*/s, "").toLowerCase();
}

export function isOption(token: Token): boolean {
  return token.kind === "word" && token.bare && !token.behindOptions && OPTION.test(token.text);
}

/** A word as an error message shows it. */
export function quote(text: string): string {
  return JSON.stringify(shortened(text));
}

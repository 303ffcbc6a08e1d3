/** Cuts text into statements and their words: quotes, escapes, JSON brackets, comments, `;` and line ends. */

import { afterString } from "../../../runtime/encoding/text/json.js";
import { LINE_END } from "../../../runtime/encoding/text/unreadable.js";
import { shortened } from "../../../runtime/support/text.js";
import { Problem } from "../../terminal/problem.js";
import type { Statement } from "../statement.js";
import { COMMENT_MARK, callAt, callOf, QUOTED_CALL } from "./file-calls.js";

/** A word of a statement. Positions count characters of the whole text. */
export type Token = {
  /** `json`: an object or array, kept as written. `comma`: between the operations of a `tx`. */
  kind: "word" | "json" | "comma";
  /** The word without quotes and escapes. */
  text: string;
  /** Without any quote or escape: may be a number, a keyword, an option or a file. */
  bare: boolean;
  /** Has both plain characters and quotes or escapes, as a shell's completion writes the name of a file. */
  isPartlyQuoted?: boolean;
  /** Begins with an `@` that is neither quoted nor escaped, although the word is not bare. */
  hasFileMark?: boolean;
  /** Behind `--` in a shell: a word, also when it looks like an option. */
  behindOptions?: true;
  /** How it was typed, in the curly quotes that a chat makes of plain ones. */
  curly?: string;
  /** How it was typed, if it has a backslash outside quotes before a letter or digit, as a Windows path has. */
  backslashed?: string;
  /** How it was typed, if one of its quotes stands between two letters, as in rock'n'roll. */
  apostrophized?: string;
  /** The meaning of a whole call such as `writeFile(a, text)`, whose arguments are not cut into words. */
  call?: Statement;
  start: number;
  end: number;
};

/** Whether a command is made of operations, with commas between them. */
export function takesOperations(command: string): boolean {
  return /^(tx|start|race)$/i.test(command);
}

/** Whether a `#`, `--` or `//` that stands alone after these words of a statement begins a comment. */
type AllowsComment = (tokens: readonly Token[]) => boolean;

/** Whether a line alone is at least one valid statement. */
type IsStatement = (line: string) => boolean;

/** The positions of a quoted text that begins inside a word, as in O'Brien, and a separator that the text encloses. */
type InnerQuote = { word: number; open: number; end: number; separator: RegExp };

/** Cuts a text into statements that are not empty. Throws an unfinished `Problem` when a quote or bracket is open. */
export function tokenize(
  text: string,
  isStatement: IsStatement = () => false,
  allowsComment: AllowsComment = () => false,
): Token[][] {
  return new Scanner(text, isStatement, allowsComment).statements();
}

/** Takes words that a shell has cut as one statement. The first `--` ends the options. */
export function tokensOf(words: readonly string[]): Token[] {
  const token = (text: string): Token => ({ kind: "word", text, bare: true, start: 0, end: 0 });
  const end = words.indexOf("--");
  if (end < 0) return words.map(token);
  const behind = words.slice(end + 1).map((text): Token => ({ ...token(text), behindOptions: true }));
  return [...words.slice(0, end).map(token), ...behind];
}

/** A command that has its words in brackets: `put(a, 1)`. */
const CALL = /[a-z]+\(/iy;
/** An `@` and a path, which may be in quotes. */
const FILE_WORD = /@(?:'([^'\n]*)'|"([^"\n]*)"|([^\s;'"]*[^\s;'",)]))/y;
/** Opening quotes of a chat, each with those that may close it. */
const CURLY: Readonly<Record<string, string>> = { "“": "”", "„": "“”", "‘": "’", "‚": "‘’" };
const ESCAPES: Record<string, string> = { n: "\n", t: "\t", r: "\r", b: "\b", f: "\f" };
/** Between double quotes, JSON, a POSIX shell or JavaScript reads a backslash before one of these characters as that character. */
const SELF_ESCAPED = "\"\\/$`'";
const ENDS_STATEMENT = /[\n;]/;
/** A comma before a word that could be a command. Other commas separate the arguments of a call. */
const ENDS_OPERATION = /[\n;]|,(?=\s*[a-z]+[\s(])/i;
const APOSTROPHE = /(?<=[\p{L}\p{M}])['"]\p{L}/uy;
/** Each mark costs a parse of its statement. A list such as `del` ends by its second mark, so the limit never makes a comment a key. */
const MAX_MARKS = 100;

class Scanner {
  readonly #text: string;
  readonly #isStatement: IsStatement;
  readonly #allowsComment: AllowsComment;
  /** The number of comment marks that were words of the current statement. */
  #marks = 0;
  #at = 0;
  /** Between the brackets of a call, commas and the closing bracket end words. */
  #isInCall = false;
  readonly #statements: Token[][] = [];
  #current: Token[] = [];
  /** The first invalid escape. It is thrown last, or the remaining lines of its statement would run as statements of their own. */
  #badEscape: Problem | undefined;
  readonly #innerQuotes: InnerQuote[] = [];

  constructor(text: string, isStatement: IsStatement, allowsComment: AllowsComment) {
    this.#text = text;
    this.#isStatement = isStatement;
    this.#allowsComment = allowsComment;
  }

  statements(): Token[][] {
    for (let char = this.#skip(); char !== undefined; char = this.#skip()) {
      if (char === ";" || char === "\n") {
        this.#endStatement();
        this.#at += 1;
      } else if (this.#atComment(char)) this.#skipLine();
      else if (!this.#beginsCommand() || !this.#takeCall()) this.#current.push(this.#token(char));
    }
    if (this.#expectsMore()) throw new Problem("expected another operation after the comma", this.#text.length, true);
    const mistake = this.#mistakeIn(this.#innerQuotes);
    if (mistake) throw mistake;
    this.#endStatement();
    return this.#statements;
  }

  #endStatement(): void {
    if (this.#current.length > 0) this.#statements.push(this.#current);
    this.#current = [];
    this.#marks = 0;
  }

  /** Skips blanks, and line ends that do not end the statement. Returns the next character. */
  #skip(): string | undefined {
    for (;;) {
      const char = this.#text[this.#at];
      if (isBlank(char) || (char === "\n" && this.#expectsMore())) this.#at += 1;
      else if (!this.#joinLines()) return char;
    }
  }

  /** Skips a backslash at the end of a line, with that line end. Returns whether there was one. */
  #joinLines(): boolean {
    const joint = ["\\\n", "\\\r\n"].find((one) => this.#text.startsWith(one, this.#at));
    this.#at += joint?.length ?? 0;
    return joint !== undefined;
  }

  /** A list of operations goes on after a comma at the end of a line. */
  #expectsMore(): boolean {
    return this.#current.at(-1)?.kind === "comma" && takesOperations(this.#current[0]?.text ?? "");
  }

  #atComment(char: string): boolean {
    if (this.#current.length === 0)
      return char === "#" || ["--", "//"].some((mark) => this.#text.startsWith(mark, this.#at));
    if (!COMMENT_MARK.test(this.#text.slice(this.#at, this.#at + 3))) return false;
    if ((this.#expectsMore() || this.#marks < MAX_MARKS) && this.#allowsComment(this.#current)) return true;
    this.#marks += 1;
    return false;
  }

  #skipLine(): void {
    const end = this.#text.slice(this.#at).search(LINE_END);
    this.#at = end < 0 ? this.#text.length : this.#at + end;
    // A lone carriage return ends a comment but no statement, so the words after it would become arguments.
    if (!this.#expectsMore()) this.#endStatement();
  }

  /** Whether a command, or an operation of a `tx`, begins here. */
  #beginsCommand(): boolean {
    const last = this.#current.at(-1);
    return !last || (/^(tx|race)$/i.test(last.text) && this.#current.length === 1) || last.kind === "comma";
  }

  /** Takes a command with brackets, if there is one here. */
  #takeCall(): boolean {
    const start = this.#at;
    const file = callAt(this.#text, start) ?? this.#quotedFileCall(start);
    CALL.lastIndex = start;
    if (file) {
      const { call, end } = file;
      this.#current.push({ kind: "word", text: this.#text.slice(start, end), bare: true, call, start, end });
      this.#at = end;
    } else if (CALL.test(this.#text)) this.#call(CALL.lastIndex - 1);
    else return false;
    this.#endCall();
    return true;
  }

  #quotedFileCall(start: number): ReturnType<typeof callAt> {
    const [head, name = ""] = QUOTED_CALL.exec(this.#text.slice(start)) ?? [];
    if (head === undefined) return undefined;
    const before = this.#current.length;
    this.#call(start + head.length - 1);
    const [, ...words] = this.#current.splice(before);
    const path = words.find(({ backslashed }) => backslashed !== undefined);
    if (path) throw new Problem("put this argument in single quotes to keep its backslashes", path.start);
    return {
      call: callOf(
        name,
        words.map(({ text }) => text),
        start,
      ),
      end: this.#at,
    };
  }

  /** Cuts `put(a, 1)` into the words of `put a 1`. `open` is the position of its parenthesis. */
  #call(open: number): void {
    const name = this.#text.slice(this.#at, open);
    this.#current.push({ kind: "word", text: name, bare: true, start: this.#at, end: open });
    this.#at = open + 1;
    this.#isInCall = true;
    for (let char = this.#skip(); char !== ")"; char = this.#skip()) {
      if (char === undefined || char === ";" || char === "\n")
        throw new Problem("this parenthesis is never closed", open);
      if (char === ",") this.#at += 1;
      else this.#current.push(this.#token(char));
    }
    this.#isInCall = false;
    this.#at += 1;
  }

  #endCall(): void {
    if (this.#text[this.#at] === ",") this.#current.push(this.#comma());
    else if (!this.#endsWord(this.#at)) {
      throw new Problem("expected a space after the parenthesis. Quote text that contains parentheses", this.#at);
    }
  }

  #token(char: string): Token {
    if (char === "{" || char === "[") return this.#brackets();
    // A comma that touches the end of a quote or bracket cannot belong to a word.
    const touches = this.#current.at(-1)?.end === this.#at;
    if (char === "," && (touches || this.#endsWord(this.#at + 1))) return this.#comma();
    return this.#word();
  }

  #comma(): Token {
    this.#at += 1;
    return { kind: "comma", text: ",", bare: true, start: this.#at - 1, end: this.#at };
  }

  #endsWord(position: number): boolean {
    const char = this.#text[position];
    if (this.#isInCall && (char === "," || char === ")")) return true;
    return char === undefined || char === ";" || char === "\n" || isBlank(char);
  }

  #word(): Token {
    const start = this.#at;
    const curly = this.#curly();
    if (curly !== undefined)
      return { kind: "word", text: curly.slice(1, -1), bare: false, curly, start, end: this.#at };
    const path = this.#windowsPath();
    if (path !== undefined) return { kind: "word", text: `@${path}`, bare: true, start, end: this.#at };
    return this.#plainWord(start);
  }

  #plainWord(start: number): Token {
    let text = "";
    let bare = true;
    let isPathLike = false;
    let followsPlain = false;
    let plainCharacters = 0;
    let hasApostrophe = false;
    while (!this.#endsWord(this.#at) && !this.#atSeparator(start)) {
      const at = this.#at;
      const isEscape = this.#text[at] === "\\";
      const piece = this.#special(start);
      if (piece !== undefined) bare = false;
      const isQuoted = !isEscape && piece !== undefined;
      if (isQuoted && followsPlain) this.#noteInnerQuote(start, at);
      hasApostrophe ||= isQuoted && [at, this.#at - 1].some((quote) => isApostrophe(this.#text, quote));
      followsPlain = piece === undefined;
      plainCharacters += Number(followsPlain);
      isPathLike ||= isEscape && /[\p{L}\p{N}]/u.test(piece ?? "");
      text += piece ?? this.#text[this.#at++];
    }
    const token: Token = { kind: "word", text, bare, start, end: this.#at };
    if (!bare) Object.assign(token, { isPartlyQuoted: plainCharacters > 0, hasFileMark: this.#text[start] === "@" });
    if (isPathLike) token.backslashed = this.#text.slice(start, this.#at);
    if (hasApostrophe) token.apostrophized = this.#text.slice(start, this.#at);
    return token;
  }

  /** Only after a letter or digit can a quote be an apostrophe or an inch mark. So `sql='begin; commit'` may enclose statements. */
  #noteInnerQuote(word: number, open: number): void {
    const followsLetter = /[\p{L}\p{M}\p{N}]$/u.test(this.#text.slice(Math.max(word, open - 2), open));
    const inLine = takesOperations(this.#current[0]?.text ?? "") ? ENDS_OPERATION : ENDS_STATEMENT;
    const quoted = this.#text.slice(open, this.#at);
    const separators = (followsLetter ? [/\n/, inLine] : [/\n/]).filter((one) => one.test(quoted));
    for (const separator of separators) this.#innerQuotes.push({ word, open, end: this.#at, separator });
  }

  #mistakeIn(quotes: readonly InnerQuote[]): Problem | undefined {
    for (const quote of quotes) {
      const problem = this.#swallowing(quote);
      if (problem) return problem;
    }
    return this.#badEscape;
  }

  /** The mistake of a quote, if the text after one of its separators is a statement. */
  #swallowing({ word, open, end, separator }: InnerQuote): Problem | undefined {
    const [first = "", ...lines] = this.#text.slice(open, end - 1).split(separator);
    const [head, mark, tail] = [lines.pop(), first[0], this.#text.slice(end).split(separator, 1)[0]];
    // On its own line, the closing quote would open a text or be an apostrophe too. A line of a `tx` can end with a comma.
    const isStatement = (line: string): boolean => this.#isStatement(line.replace(/,\s*$/, ""));
    const isLastOne = (): boolean => isStatement(`${head}${mark}${tail}`) || isStatement(`${head}${tail}`);
    const swallowed = lines.find(isStatement) ?? (isLastOne() ? `${head}${mark}${tail}` : undefined);
    if (swallowed === undefined) return undefined;
    const name = shortened(this.#text.slice(word, open) + first.split(/[\s,;)]/, 1)[0]);
    const found = `the quote in ${name} would make a later statement part of this word: ${shortened(swallowed.trim())}`;
    const advice = `To keep the quote, write \\${mark}. To quote all of that text, begin the word with the quote`;
    return new Problem(`${found}\nNone of these statements was run. ${advice}`, open);
  }

  /** An earlier mistake has probably put the quotes out of step. A script gets here after each line, so only one quote is checked. */
  #neverClosed(open: number): Problem {
    const { message = "this quote is never closed", position = open } =
      this.#mistakeIn(this.#innerQuotes.slice(0, 1)) ?? {};
    return new Problem(message, position, true);
  }

  /** On Windows, the backslashes in the path of `@FILE` separate folders, and escape nothing. */
  #windowsPath(): string | undefined {
    if (process.platform !== "win32") return undefined;
    FILE_WORD.lastIndex = this.#at;
    const [word = "", ...forms] = FILE_WORD.exec(this.#text) ?? [];
    const path = forms.join("");
    const end = this.#at + word.length;
    if (!/\\[\p{L}\p{N}_.]/u.test(path) || !(this.#endsWord(end) || this.#text[end] === ",")) return undefined;
    this.#at = end;
    return path;
  }

  /** A text with its curly quotes, if they hold a whole word: an apostrophe is one of them, too. */
  #curly(): string | undefined {
    const closers = CURLY[this.#text[this.#at] ?? ""];
    if (closers === undefined) return undefined;
    for (let at = this.#at + 1; at < this.#text.length && this.#text[at] !== "\n"; at += 1) {
      if (!closers.includes(this.#text[at] ?? "")) continue;
      if (!this.#endsWord(at + 1) && this.#text[at + 1] !== ",") continue;
      const text = this.#text.slice(this.#at, at + 1);
      this.#at = at + 1;
      return text;
    }
    return undefined;
  }

  /** A quoted or escaped piece of a word, if there is one here. */
  #special(start: number): string | undefined {
    const char = this.#text[this.#at];
    if (char === "'") return this.#raw();
    if (char === '"') return this.#quoted();
    return char === "\\" && !this.#isCommand(start) ? this.#escaped() : undefined;
  }

  #atSeparator(start: number): boolean {
    return this.#text[this.#at] === "," && (this.#endsWord(this.#at + 1) || this.#afterQuote(start));
  }

  #afterQuote(start: number): boolean {
    const before = this.#text[this.#at - 1];
    return this.#at - 1 > start && (before === "'" || before === '"');
  }

  /** `\q` and `\timing` are commands, not escapes. */
  #isCommand(start: number): boolean {
    return this.#at === start && this.#current.length === 0;
  }

  /** Between single quotes everything stands for itself. */
  #raw(): string {
    const start = this.#at;
    const end = this.#text.indexOf("'", start + 1);
    if (end < 0) throw this.#neverClosed(start);
    this.#at = end + 1;
    return this.#text.slice(start + 1, end);
  }

  #quoted(): string {
    const start = this.#at;
    let text = "";
    this.#at += 1;
    for (;;) {
      const char = this.#text[this.#at];
      if (char === undefined) throw this.#neverClosed(start);
      if (char === "\\") text += this.#escape(start);
      else this.#at += 1;
      if (char === '"') return text;
      if (char !== "\\") text += char;
    }
  }

  /** Outside quotes a backslash makes the next character an ordinary one; at the end of a line it joins lines. */
  #escaped(): string {
    if (this.#joinLines()) return "";
    const next = this.#text[this.#at + 1];
    if (next === undefined) throw new Problem("expected a character after the backslash", this.#at, true);
    this.#at += 2;
    return next;
  }

  /** Between double quotes the escapes of JSON and of a POSIX shell hold, and so does an escaped apostrophe. Any other backslash is an error. */
  #escape(open: number): string {
    const next = this.#text[this.#at + 1];
    if (next === undefined) throw this.#neverClosed(open);
    const digits = this.#text.slice(this.#at + 2, this.#at + 6);
    if (next === "u" && /^[0-9a-f]{4}$/i.test(digits)) {
      this.#at += 6;
      return String.fromCharCode(Number.parseInt(digits, 16));
    }
    const meant = SELF_ESCAPED.includes(next) ? next : ESCAPES[next];
    if (meant === undefined) this.#badEscape ??= invalidEscape(next, this.#at);
    this.#at += 2;
    return meant ?? "";
  }

  /** An object or array, up to the closing bracket. The command checks whether it is JSON. */
  #brackets(): Token {
    const start = this.#at;
    const end = closing(this.#text, start);
    if (end === undefined) throw new Problem("this bracket is never closed", start, true);
    this.#at = end;
    if (!this.#endsWord(end) && this.#text[end] !== ",") {
      throw new Problem("expected a space after the bracket. Quote the whole word to use it as a string", end);
    }
    return { kind: "json", text: this.#text.slice(start, end), bare: true, start, end };
  }
}

/** Whether the quote at this position stands between two letters. */
function isApostrophe(text: string, position: number): boolean {
  APOSTROPHE.lastIndex = position;
  return APOSTROPHE.test(text);
}

function invalidEscape(next: string, position: number): Problem {
  const shown = /[!-~]/.test(next) ? `\\${next}` : "this backslash";
  const error = next === "u" ? "expected four hexadecimal digits after \\u" : `${shown} is not an escape`;
  const advice = "To keep a backslash, double it or use single quotes. Otherwise remove it";
  return new Problem(`${error}. ${advice}`, position);
}

const CLOSERS: Readonly<Record<string, string>> = { "{": "}", "[": "]" };

/** Finds the end of the bracket at `start`. Brackets inside JSON strings do not count. */
function closing(text: string, start: number): number | undefined {
  const open: string[] = [];
  for (let index = start; index < text.length; index += 1) {
    const char = text[index] ?? "";
    const closer = CLOSERS[char];
    if (char === '"') index = afterString(text, index) - 1;
    else if (closer !== undefined) open.push(closer);
    else if ((char === "}" || char === "]") && open.pop() !== char) {
      throw new Problem(
        "this bracket does not match the opening bracket. Quote the whole word to use it as a string",
        index,
      );
    }
    if (open.length === 0) return index + 1;
  }
  return undefined;
}

function isBlank(char: string | undefined): boolean {
  return char === " " || char === "\t" || char === "\r" || char === "\u00a0";
}

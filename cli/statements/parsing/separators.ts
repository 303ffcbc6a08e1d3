/** Explains a line that lacks a comma or a semicolon, and shows the corrected line. */

import { shortened } from "../../../runtime/support/text.js";
import { Problem } from "../../terminal/problem.js";
import type { Ambiguous, Statement } from "../statement.js";
import { isOption, quote } from "./arguments.js";
import { COMMENT_MARK } from "./file-calls.js";
import { type CommandName, commandNamed, describe } from "./grammar.js";
import { type Token, takesOperations } from "./tokens.js";

/** Whether these tokens form one valid statement. */
type IsValid = (tokens: readonly Token[]) => boolean;

/** The first place that lacks a separator: the token that follows it, and the statement up to there. */
type Gap = { separator: "," | ";"; token: Token; before: readonly Token[] };

/** Longer input gets the parser's own error: the search is quadratic, and the corrected line would fill the screen. */
const MAX_TOKENS = 200;
const MAX_CHARACTERS = 1000;

const COMMA: Token = { kind: "comma", text: ",", bare: true, start: 0, end: 0 };
const TX: Token = { ...COMMA, kind: "word", text: "tx" };

/** Returns the error for an invalid statement, or undefined if adding separators does not make the statement valid. */
export function missingSeparator(tokens: readonly Token[], isValid: IsValid, inShell: boolean): Problem | undefined {
  const characters = tokens.reduce((sum, { text }) => sum + text.length, 0);
  if (tokens.length > MAX_TOKENS || characters > MAX_CHARACTERS) return undefined;
  const comma = tokens.find(({ kind }) => kind === "comma");
  if (comma && isValid([TX, ...tokens])) {
    const line = lineOf([[TX, ...tokens]], inShell);
    return new Problem(`a list of operations needs \`tx\` in front of it:\n  ${line}`, comma.start);
  }
  const { statements, gap } = separate(tokens, isValid);
  if (!gap || !statements.every(isValid)) {
    const words = tokens.filter(({ kind }) => kind !== "comma");
    if (!comma || !takesList(tokens) || !isValid(words)) return undefined;
    return new Problem(`separate the names with spaces, not commas:\n  ${lineOf([words], inShell)}`, comma.start);
  }
  const lines = [headline(gap, inShell), `  ${lineOf(statements, inShell)}`, ...quotingAdvice(gap)];
  return new Problem(lines.join("\n"), gap.token.start);
}

/** Only a command that takes any number of names can swallow the next statement and stay valid. */
function takesList([command]: readonly Token[]): boolean {
  const name = commandOf(command);
  return name === "del" || name === "rm" || name === "get";
}

/** Shows both readings of a valid statement whose last words are statements too, such as `del a put b 2`. */
export function ambiguityIn(tokens: readonly Token[], isValid: IsValid, inShell: boolean): string | undefined {
  if (!takesList(tokens)) return undefined;
  for (let at = Math.max(2, tokens.length - MAX_TOKENS); at < tokens.length; at += 1) {
    const token = tokens[at];
    if (!token || token.behindOptions || commandOf(token) === undefined) continue;
    const statements = [tokens.slice(0, at), ...separate(tokens.slice(at), isValid).statements];
    if (!statements.every(isValid)) continue;
    const quoted = tokens.map((one, index) => (index >= at && commandOf(one) ? { ...one, bare: false } : one));
    return bothReadings(token.text, lineOf(statements, inShell), lineOf([quoted], inShell));
  }
  return undefined;
}

/** A chat turns hyphens into dashes. A negative number is an ordinary name. */
const LIKE_OPTION = /^[-–—][a-z?]/i;
const LIKE_COMMENT = /^(#|--|\/[/*])/;

/**
 * Finds a name in a list of deletions that looks like an option or a comment, as in `del config -p 7500` or `del old #keep new`. A shell
 * has already removed its comments, so none of its words is one.
 */
export function strayWordIn(statement: Statement, tokens: readonly Token[], inShell: boolean): Ambiguous {
  if (statement.kind !== "steps" || !takesList(tokens)) return {};
  const names = tokens.filter((token) => token.bare && !token.behindOptions && !isOption(token));
  const { text } =
    names.find((name) => LIKE_OPTION.test(name.text) || (!inShell && LIKE_COMMENT.test(name.text))) ?? {};
  if (text === undefined) return {};
  const noun = commandOf(tokens[0]) === "rm" ? "file" : "key";
  const looks = `${quote(text)} looks like ${LIKE_OPTION.test(text) ? "an option" : "a comment"}`;
  const remedy = inShell ? `write -- before it: -- ${text}` : `put it in quotes: ${quote(text)}`;
  const question = `${looks}. Run this as a deletion of ${statement.steps.length} ${noun}s?`;
  return { ambiguity: `${looks}. If it is a ${noun}, ${remedy}`, question };
}

/** Adds a question about a word such as `rock'n'roll`, which loses its quotes, to the other doubts about its statement. */
export function withLostQuotes(other: Ambiguous, tokens: readonly Token[]): Ambiguous {
  const { apostrophized, text = "" } = tokens.find((token) => token.apostrophized !== undefined) ?? {};
  if (apostrophized === undefined) return other;
  const means = `${shortened(apostrophized)} means ${quote(text)}`;
  const advice = "To keep a quote, write a backslash before it, or put the whole word in the other kind of quotes";
  return {
    ...other,
    ambiguity: `${means}. ${advice}${other.ambiguity ? `. Also, ${other.ambiguity}` : ""}`,
    question: `${means}, without its quotes. ${other.question ?? "Run the statement?"}`,
  };
}

export function bothReadings(word: string, separated: string, quoted: string): string {
  return `a semicolon may be missing before ${quote(word)}:\n  ${separated}\nIf you mean one statement, use quotes:\n  ${quoted}`;
}

type Parsed = { tokens: Token[]; statement: Statement };

/** Marks the first `tx` or `race` of one operation that a write follows on its line, as in `tx add ann 100; add bob -100`. */
export function markSplitTransactions(parsed: readonly Parsed[], text: string, calls: readonly string[]): void {
  const corrected: Token[][] = [];
  let open: Parsed | undefined;
  let first: Statement | undefined;
  let end: number | undefined;
  for (const one of parsed) {
    const { tokens, statement } = one;
    const isSeparate = text.slice(end, tokens[0]?.start).includes("\n") || /^(tx|race|begin)$/.test(statement.kind);
    if (isSeparate) open = undefined;
    end = tokens.at(-1)?.end;
    if (open && addOperations(one, open.tokens)) {
      if (commandOf(tokens[0]) !== "check") first ??= open.statement;
      continue;
    }
    corrected.push(tokens);
    if (hasOneOperation(one)) open = one;
  }
  if (!first) return;
  const line = [...calls, lineOf(corrected, false)].join("; ");
  first.ambiguity = `a semicolon ends the \`${first.kind}\` after one operation. To include the others, use commas:\n  ${line}\nTo run them one after the other, put them on separate lines`;
  // A yes to a question about one of its words must not excuse this mistake.
  delete first.question;
}

function hasOneOperation({ tokens, statement }: Parsed): boolean {
  return "steps" in statement && statement.steps.length === 1 && commandOf(tokens[0]) !== "start";
}

/** Appends a statement to a `tx`, and returns whether it can be part of one. An ambiguous statement has its own error. */
function addOperations({ tokens, statement: { kind, ambiguity, question } }: Parsed, list: Token[]): boolean {
  if ((ambiguity !== undefined && question === undefined) || (kind !== "step" && kind !== "steps")) return false;
  const [command = TX, ...names] = tokens;
  if (kind === "step") list.push(COMMA, ...tokens);
  else for (const name of names.filter((one) => !isOption(one))) list.push(COMMA, command, name);
  return true;
}

/** Inserts a separator before each command name that follows a complete statement or operation. */
function separate(tokens: readonly Token[], isValid: IsValid): { statements: Token[][]; gap: Gap | undefined } {
  let current: Token[] = [];
  const statements = [current];
  let gap: Gap | undefined;
  for (const token of tokens) {
    const before = current.at(-1)?.kind === "comma" ? current.slice(0, -1) : [...current];
    const separator = separatorBefore(token, current);
    if (separator && isValid(before)) {
      // `start` accepts operations without commas, so a comma is not what it lacks.
      if (separator === ";" || commandOf(current[0]) !== "start") gap ??= { separator, token, before };
      current.length = before.length;
      if (separator === ",") current.push(COMMA);
      else {
        current = [];
        statements.push(current);
      }
    }
    current.push(token);
  }
  return { statements, gap };
}

/** The separator that `token` needs if it starts a new operation or statement after `current`. */
function separatorBefore(token: Token, current: readonly Token[]): Gap["separator"] | undefined {
  const name = commandOf(token);
  if (name === undefined) return undefined;
  if (!takesOperations(current[0]?.text ?? "")) return ";";
  // After a comma an operation was meant, and the parser's own error lists the operations.
  if (current.at(-1)?.kind === "comma") return undefined;
  return describe(name).step ? "," : ";";
}

function commandOf(token: Token | undefined): CommandName | undefined {
  return token?.kind === "word" && token.bare ? commandNamed(token.text) : undefined;
}

function headline({ separator, token }: Gap, inShell: boolean): string {
  const word = quote(token.text);
  if (separator === ",") return `missing comma before ${word}. Separate operations with commas:`;
  if (inShell) return `${word} starts a second statement. Run several statements with \`ayes exec\`:`;
  return `missing ";" before ${word}. Separate statements with semicolons:`;
}

/** `put note please read me` is more likely one value than two statements. */
function quotingAdvice({ token, before }: Gap): string[] {
  const [command, , value] = before.slice(-3);
  const isText = value?.kind === "word" && value.bare && Number.isNaN(Number(value.text));
  if (!isText || commandOf(command) !== "put") return [];
  return [`If ${quote(token.text)} is part of the value, put the value in quotes`];
}

/** The statements as the user can type them, at the prompt or in a shell. */
function lineOf(statements: readonly (readonly Token[])[], inShell: boolean): string {
  const line = statements
    .map((tokens) =>
      tokens
        .map((token) => typed(token, inShell))
        .join("")
        .trimStart(),
    )
    .join("; ");
  if (!inShell) return line;
  return /^[\w ,./:@=+-]*$/.test(line) ? `ayes ${line}` : `ayes exec '${line.replaceAll("'", "'\\''")}'`;
}

/** A token with the space before it, quoted if the prompt would otherwise read it differently. */
function typed({ kind, text, bare, call }: Token, inShell: boolean): string {
  if (kind === "comma") return ",";
  if (call) return ` ${text}`;
  const isLiteral = bare && !(inShell && COMMENT_MARK.test(text)) && /^([{[].*|".*"|[^\s;'"\\]+)$/s.test(text);
  return ` ${isLiteral ? text : JSON.stringify(text)}`;
}

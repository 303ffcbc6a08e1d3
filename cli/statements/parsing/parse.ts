/** Parses text into statements: finds the command of each, whose own parser reads the rest. */

import { didYouMean } from "../../../runtime/encoding/text/nearest.js";
import { Problem } from "../../terminal/problem.js";
import type { Statement, Step } from "../statement.js";
import type { Language } from "../statement-family.js";
import { Arguments, quote } from "./arguments.js";
import { COMMAND_WORDS, commandNamed, describe, hintFor, STEP_NAMES, STEP_OPTIONS } from "./grammar.js";
import { missingSeparator } from "./separators.js";
import { type Token, takesOperations, tokenize, tokensOf } from "./tokens.js";

/** Parses a text. Throws a `Problem`, which is `unfinished` when more text could complete it. */
export function parse(text: string): Statement[] {
  const call = parseCall(text);
  return call ? [call] : tokenize(text).map((tokens) => parseWhole(tokens));
}

/** Parses one statement that a shell has cut into words. `options` are those of the shell command around it. */
export function parseWords(words: readonly string[], options: readonly string[] = []): Statement {
  const tokens = tokensOf(words);
  if (!takesOperations(words[0] ?? "")) return parseWhole(tokens, options);
  const first = words[0] === "tx" ? 1 : BEHIND_START;
  return parseWhole([...tokens.slice(0, first), ...shellList(tokens.slice(first))], options);
}

/** Parses a whole statement, and reports a missing separator as such. Only a shell passes `shellOptions`. */
function parseWhole(tokens: readonly Token[], shellOptions?: readonly string[]): Statement {
  try {
    return parseTokens(tokens, shellOptions);
  } catch (error) {
    if (!(error instanceof Problem)) throw error;
    const inShell = shellOptions !== undefined;
    const words = inShell ? tokens.flatMap(splitComma) : tokens;
    throw missingSeparator(COPIED.test(words[0]?.text ?? "") ? words.slice(1) : words, isValid, inShell) ?? error;
  }
}

function isValid(tokens: readonly Token[]): boolean {
  try {
    parseTokens(tokens);
    return true;
  } catch (error) {
    if (error instanceof Problem) return false;
    throw error;
  }
}

/** Behind the id and the protocol. */
const BEHIND_START = 3;

/** Cuts the words of a `tx`: a shell may pass one operation, or all of them, as one word. */
function shellList(words: readonly Token[]): Token[] {
  const tokens: Token[] = [];
  let begins = true;
  for (const token of words.flatMap(splitComma)) {
    const before = tokens.at(-1);
    const isOption = token.text.startsWith("--") || (before?.text.startsWith("--") && !before.text.includes("="));
    if (begins && /\s/.test(token.text) && !isOption) tokens.push(...tokenize(`tx ${token.text}`).flat().slice(1));
    else tokens.push(token);
    begins = token.kind === "comma" || (begins && isOption === true);
  }
  return tokens;
}

/** Cuts off the comma that a shell leaves at the end of a word. */
function splitComma(token: Token): Token[] {
  if (token.text === ",") return [{ ...token, kind: "comma" }];
  if (!token.text.endsWith(",")) return [token];
  return [
    { ...token, text: token.text.slice(0, -1) },
    { ...token, kind: "comma", text: "," },
  ];
}

const LANGUAGE: Language = {
  statement: (tokens) => parseTokens(tokens),
  step: parseStep,
  isStep: ({ text }) => STEP_NAMES.some((name) => name === commandNamed(text)),
  command: (token) => {
    const name = commandNamed(token.text);
    if (name === undefined) throw unknownCommand(token);
    return name;
  },
};

const SEPARATE_STATEMENTS = "Separate statements with semicolons, and quote text that contains spaces";
const SEPARATE_OPERATIONS = "Separate operations with commas, and quote text that contains spaces";

/** The name of the shell command, or the prompt itself, before a statement that was copied with it. */
const COPIED = /^ayes>?$/;

function parseTokens(tokens: readonly Token[], around: readonly string[] = []): Statement {
  const [first, ...rest] = tokens;
  if (first && rest[0] && COPIED.test(first.text)) {
    if (commandNamed(rest[0].text) !== undefined) return parseTokens(rest, around);
    throw new Problem(`${quote(rest[0].text)} is not a statement of this prompt. Try it in a shell`, rest[0].start);
  }
  const name = first?.kind === "word" ? commandNamed(first.text) : undefined;
  if (!first || name === undefined) throw unknownCommand(first);
  const command = describe(name);
  const [second] = rest;
  if (
    second?.bare &&
    second.text.startsWith("(") &&
    !takesOperations(name) &&
    rest.some(({ kind }) => kind === "comma")
  ) {
    throw new Problem(`remove the space before the parenthesis: ${name}(...)`, second.start);
  }
  const options = command.readsOptions ? undefined : (command.options ?? {});
  const within = takesOperations(name) ? STEP_OPTIONS : [];
  const input = new Arguments(first, rest, command.usage, options, { around, within });
  const statement: Statement = command.parse
    ? command.parse(input, LANGUAGE)
    : { kind: "step", step: command.step(input) };
  input.end((token) => (commandNamed(token.text) && token.end > token.start ? SEPARATE_STATEMENTS : undefined));
  return statement;
}

function unknownCommand(command: Token | undefined): Problem {
  const text = command?.text ?? "";
  const hint = hintFor(text) || didYouMean(text, COMMAND_WORDS) || ". Type `help` for a list of commands";
  return new Problem(`unknown command ${quote(text)}${hint}`, command?.start);
}

function parseStep([command, ...rest]: readonly Token[], all: Arguments): Step {
  // An empty place between commas is complained about where the line lacks a word.
  const first = command ?? all.take("an operation");
  const name = commandNamed(first.text);
  const { usage = "", options = {}, step } = name ? describe(name) : {};
  if (!step) {
    const hint = didYouMean(first.text, STEP_NAMES);
    const names = STEP_NAMES.join(", ");
    throw new Problem(`an operation must be one of ${names}, not ${quote(first.text)}${hint}`, first.start);
  }
  const input = new Arguments(first, rest, usage, options);
  const parsed = step(input);
  input.end(() => SEPARATE_OPERATIONS);
  return parsed;
}

const CALL = /^(\s*)(write|read|delete)(?:File)?(\s*\()/i;
const USAGE = { write: "write(FILE, TEXT)", read: "read(FILE)", delete: "delete(FILE)" };

/**
 * The statement about a file for such a line; undefined for any other one. Nothing in it is quoted or escaped: the path
 * goes up to the first comma, the text to the last bracket, both without the blanks around them.
 */
export function parseCall(text: string): Statement | undefined {
  const call = CALL.exec(text);
  if (!call) return undefined;
  const [head, , word = ""] = call;
  const name = word.toLowerCase() as keyof typeof USAGE;
  const line = text.trimEnd();
  if (!line.endsWith(")")) throw new Problem(`the line must end with ) (usage: ${USAGE[name]})`, line.length);
  if (line.includes("\n"))
    throw new Problem(`only one request is allowed per line (usage: ${USAGE[name]})`, line.indexOf("\n"));
  const inside = line.slice(head.length, -1);
  const comma = name === "write" ? inside.indexOf(",") : inside.length;
  if (comma < 0) throw new Problem(`the text is missing (usage: ${USAGE[name]})`, line.length - 1);
  const path = inside.slice(0, comma).trim();
  if (path === "") throw new Problem(`the file is missing (usage: ${USAGE[name]})`, head.length);
  if (name === "read") return { kind: "readFile", path, options: {} };
  if (name === "delete") return { kind: "step", step: { kind: "rm", path } };
  return { kind: "step", step: { kind: "write", path, body: { text: inside.slice(comma + 1).trim() } } };
}

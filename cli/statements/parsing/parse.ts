/** Parses text into statements: finds the command of each, whose own parser reads the rest. */

import { didYouMean } from "../../../runtime/encoding/text/nearest.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { Problem } from "../../terminal/problem.js";
import { BY_PREFIX } from "../../terminal/suggestions.js";
import type { Statement, Step } from "../statement.js";
import type { Language } from "../statement-family.js";
import { Arguments, quote } from "./arguments.js";
import { parseCall, quotedCall, splitCalls } from "./file-calls.js";
import {
  COMMAND_WORDS,
  commandNamed,
  describe,
  SHELL_COMMANDS,
  STEP_NAMES,
  STEP_OPTIONS,
  topicNamed,
} from "./grammar.js";
import { habitIn, hintFor, possibleSqlIn, refuseSqlDelete } from "./habits.js";
import {
  ambiguityIn,
  bothReadings,
  markSplitTransactions,
  missingSeparator,
  strayWordIn,
  withLostQuotes,
} from "./separators.js";
import { type Token, takesOperations, tokenize, tokensOf } from "./tokens.js";

/** Parses a text. Throws a `Problem`, which is `unfinished` when more text could complete it. */
export function parse(text: string): Statement[] {
  const { parts, unseparated, comment } = splitCalls(text);
  if (comment !== undefined) return parseCommentedCalls(text, comment);
  const calls = parts.slice(0, -1);
  const several = parts[0] === text ? [] : tryOr([], () => parts.flatMap((part) => parsePart(part, calls)));
  // The text of a single call extends to the last parenthesis of the line.
  if (several.length < (text.trimEnd().endsWith(")") ? 2 : 1)) return parsePart(text);
  if (unseparated === undefined) return several;
  const separated = parts.join("; ");
  const call = tryOr(undefined, () => parseCall(text));
  if (!call)
    throw new Problem(`missing ";" before ${quote(unseparated)}. Separate statements with semicolons:\n  ${separated}`);
  return [{ ...call, ambiguity: bothReadings(unseparated, separated, quotedCall(text)) }];
}

/** A last parenthesis that the comment has not opened may close the call, as in `write(note, Thanks :) -- Ann)`. */
function parseCommentedCalls(text: string, comment: string): Statement[] {
  const call = comment.split(")").length > comment.split("(").length && tryOr(undefined, () => parseCall(text));
  if (!call) return parse(text.slice(0, -comment.length));
  const ambiguity = `${quote(comment)} may be a comment. Remove the comment, or use quotes:\n  ${quotedCall(text)}`;
  return [{ ...call, ambiguity }];
}

/** `calls` precede the text on its line. */
function parsePart(text: string, calls: readonly string[] = []): Statement[] {
  const call = parseCall(text);
  if (call) return [call];
  const parsed = tokenize(text, isStatement, allowsComment).map((tokens) => ({
    tokens: [...withoutPrompt(tokens)],
    statement: parseWhole(tokens),
  }));
  markSplitTransactions(parsed, text, calls);
  return parsed.map(({ statement }) => statement);
}

function isStatement(line: string): boolean {
  return tryOr([], () => parse(line)).length > 0;
}

const MARK: Token = { kind: "word", text: "#", bare: true, start: 0, end: 0 };

/** A comment can follow a complete statement or a comma of a `tx`, unless its mark could be the first argument. */
function allowsComment(typed: readonly Token[]): boolean {
  const tokens = withoutPrompt(typed);
  if (tokens.at(-1)?.kind === "comma") return takesOperations(typed[0]?.text ?? "");
  if (!isValid(tokens)) return false;
  if (!isValid([...tokens, MARK])) return true;
  // `put sign = #` takes one more word and no second one, unlike a list of keys that ends with "=".
  if (tokens.at(-1)?.text === "=" && !isValid([...tokens, MARK, MARK])) return false;
  const isRepeated = parseTokens(tokens).kind === "watch";
  const [command = MARK, ...rest] = tokens.slice(isRepeated ? 2 : 0);
  const { options = {}, names } = describe(commandNamed(command.text) ?? "help");
  // A mark is never the name of a node. An option that `Arguments` does not know belongs to an argument, such as a constraint.
  return names === "node" || tryOr(true, () => new Arguments(command, rest, "", options).hasMore);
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
  const inShell = shellOptions !== undefined;
  const typed = withoutPrompt(tokens);
  refuseSqlDelete(typed);
  try {
    const statement = parseTokens(tokens, shellOptions);
    const ambiguity = possibleSqlIn(typed) ?? ambiguityIn(typed, isValid, inShell) ?? lostBackslashesIn(tokens);
    if (ambiguity !== undefined) return { ...statement, ambiguity };
    return { ...statement, ...withLostQuotes(strayWordIn(statement, typed, inShell), typed) };
  } catch (error) {
    if (!(error instanceof Problem)) throw error;
    const words = inShell ? tokens.flatMap(splitComma) : tokens;
    throw habitIn(typed) ?? missingSeparator(withoutPrompt(words), isValid, inShell) ?? error;
  }
}

/** A shell drops these backslashes too, so the statement is valid. But a letter needs no escape, so a path was probably meant. */
function lostBackslashesIn(tokens: readonly Token[]): string | undefined {
  const token = tokens.find(({ backslashed }) => backslashed !== undefined);
  if (!token) return undefined;
  const ofFile = token.backslashed?.startsWith("@") ? " To read a file, write its path with forward slashes." : "";
  return `${token.backslashed} means ${quote(token.text)}.${ofFile} To keep its backslashes, put the word in single quotes`;
}

function withoutPrompt(tokens: readonly Token[]): readonly Token[] {
  return COPIED.test(tokens[0]?.text ?? "") ? tokens.slice(1) : tokens;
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
    if (begins && /\s/.test(token.text) && !isOption)
      tokens.push(...tokenize(`tx ${token.text}`, isStatement).flat().slice(1));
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
  subject: (tokens) => {
    const words = tokens.map(({ text }) => text).join(" ");
    const subject = words === "all" ? words : (commandNamed(words) ?? topicNamed(words));
    if (subject !== undefined) return subject;
    const [first, second] = tokens;
    // `help node remove` asks about `node`.
    const name = second && commandNamed(first?.text ?? "");
    if (name) return name;
    throw unknownCommand(first);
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
  if (first?.call) return wholeCall(first.call, rest, SEPARATE_STATEMENTS);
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
  refuseForeignOptions(name, rest);
  const options = command.readsOptions ? undefined : (command.options ?? {});
  const within = takesOperations(name) ? STEP_OPTIONS : [];
  const input = new Arguments(first, rest, command.usage, options, { around, within });
  const statement: Statement = command.parse
    ? command.parse(input, LANGUAGE)
    : { kind: "step", step: command.step(input) };
  input.end((token) => (commandNamed(token.text) && token.end > token.start ? SEPARATE_STATEMENTS : undefined));
  return statement;
}

/** Says where an option belongs that people carry over from a transaction, or from `etcdctl`. */
function refuseForeignOptions(name: (typeof STEP_NAMES)[number], tokens: readonly Token[]): void {
  for (const { text, start } of tokens.filter(({ bare, behindOptions }) => bare && !behindOptions)) {
    const [option] = (describe(name).step && /^--(protocol|id|deadline)(?==|$)/.exec(text)) || [];
    const forms = `\`tx ${option} VALUE ${name} ...\`, or \`start ID 2pc|3pc ${name} ...\``;
    if (option) throw new Problem(`unknown option ${option}. It belongs to a transaction: ${forms}`, start);
    if (text === "--prefix" && /^(get|keys|scan)$/.test(name))
      throw new Problem(`unknown option ${text}. ${BY_PREFIX}`, start);
  }
}

function wholeCall<T>(call: T, [more]: readonly Token[], advice: string): T {
  if (more) throw new Problem(`unexpected ${quote(more.text)} after the parenthesis. ${advice}`, more.start);
  return call;
}

function unknownCommand(command: Token | undefined): Problem {
  const text = command?.text ?? "";
  if (SHELL_COMMANDS.includes(text) && !hintFor(text)) {
    return new Problem(
      `${quote(text)} is not a statement of this prompt. Run \`npx ayes ${text}\` in a shell`,
      command?.start,
    );
  }
  // Any word of one or two letters is one edit away from `mv`, `tx` or `ls`.
  const candidates = COMMAND_WORDS.filter((word) => text.length > 2 || word.length > 2);
  const hint = hintFor(text) || didYouMean(text, candidates) || ". Type `help` for a list of commands";
  return new Problem(`unknown command ${quote(text)}${hint}`, command?.start);
}

function parseStep([command, ...rest]: readonly Token[], all: Arguments): Step {
  // An empty place between commas is complained about where the line lacks a word.
  const first = command ?? all.take("an operation");
  if (first.call?.kind === "step") return wholeCall(first.call.step, rest, SEPARATE_OPERATIONS);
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

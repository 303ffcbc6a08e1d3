/** Completion of the prompt: commands, options, choices, and names that the cluster knows. */

import { VALUE_TYPES } from "../../actors/data/value-rules.js";
import { POINTS } from "../../runtime/api/cluster/crash-points.js";
import type { Key } from "../../runtime/api/operations.js";
import { tryOr } from "../../runtime/support/thrown-values.js";
import { CONSTRAINT_ACTIONS, KIND_WORDS } from "./families/constraint.js";
import { type CommandName, commandNamed, describe, STEP_NAMES, STEP_OPTIONS, TYPED_WORDS } from "./parsing/grammar.js";
import { takesOperations } from "./parsing/tokens.js";

/** Sources of names. Each may ask the cluster; none may take long. */
export type Names = {
  nodes(): Promise<readonly string[]>;
  keys(prefix: Key): Promise<readonly Key[]>;
  files(prefix: string): Promise<readonly string[]>;
  txns(): readonly string[];
};

/** Choices behind these words, in all commands. */
const AFTER: Readonly<Record<string, readonly string[]>> = {
  "--read": ["committed", "linearizable"],
  "--protocol": ["2pc"],
  "--since": ["begin"],
  at: Object.keys(POINTS),
};

/** Returns the words that may end the line, and the part of the line that they replace. */
export async function complete(line: string, names: Names): Promise<[string[], string]> {
  const statement = line.slice(line.lastIndexOf(";") + 1).trimStart();
  const list = statement.search(/\[[^\]]*$/);
  const words = statement.slice(0, list < 0 ? undefined : list).split(/\s+/);
  const partial = words.pop() ?? "";
  const typed = list < 0 ? partial.slice(partial.lastIndexOf(",") + 1) : statement.slice(list);
  const candidates = await candidatesFor(words, typed, names);
  return [candidates.filter((candidate) => candidate.startsWith(typed)).map(spaced), typed];
}

function spaced(word: string): string {
  return `${word} `;
}

async function candidatesFor(words: readonly string[], typed: string, names: Names): Promise<readonly string[]> {
  const [first, second] = words;
  if (first === undefined) return TYPED_WORDS;
  const command = commandNamed(first);
  if (command === undefined) return [];
  if (command === "help") return words.length === 1 ? TYPED_WORDS : [];
  if (command === "watch" && second && !Number.isNaN(Number(second)))
    return candidatesFor(words.slice(2), typed, names);
  if (typed.startsWith("-")) return [...new Set([...Object.keys(describe(command).options ?? {}), ...within(command)])];
  return (await afterWord(command, words, typed, names)) ?? argumentsOf(command, words, typed, names);
}

function within(command: CommandName): readonly string[] {
  return takesOperations(command) ? STEP_OPTIONS : [];
}

/** Candidates that follow from the word before, wherever it stands. */
async function afterWord(command: CommandName, words: readonly string[], typed: string, names: Names) {
  const before = words.at(-1)?.toLowerCase() ?? "";
  if (before === "--start" || before === "--end") return keys(names, typed);
  if (before === "--replica" || (command === "crash" && before === "targets")) return names.nodes();
  if (command === "crash" && before === "txn") return names.txns();
  const isOption = before.startsWith("--") || command === "crash";
  return isOption && Object.hasOwn(AFTER, before) ? AFTER[before] : undefined;
}

async function argumentsOf(command: CommandName, words: readonly string[], typed: string, names: Names) {
  if (command === "constraint") return constraintWords(words, typed, names);
  if (command === "start" && words.length < 3) return words.length === 2 ? ["2pc", "3pc"] : [];
  if (takesOperations(command)) return stepWords(words.at(-1) ?? "", typed, names);
  const { choices = [], namesSeveral } = describe(command);
  if (command === "node" && words.length > 1 && words[1] !== "add") return names.nodes();
  return (words.length === 1 || namesSeveral ? named(command, typed, names) : undefined) ?? choices;
}

/** Names in the cluster that may follow this command. */
function named(command: CommandName, typed: string, names: Names) {
  switch (describe(command).names) {
    case "key":
      return keys(names, typed);
    case "file":
      return files(names, typed);
    case "node":
      return names.nodes();
    case "transaction":
      return names.txns();
    default:
      return undefined;
  }
}

/** An operation of a `tx`, or the key or file behind one. */
function stepWords(before: string, typed: string, names: Names) {
  const step = STEP_NAMES.find((name) => name === before);
  return (step && named(step, typed, names)) ?? STEP_NAMES;
}

/** Files whose names need no quotes. */
async function files(names: Names, typed: string): Promise<string[]> {
  return (await names.files(typed)).filter((path) => UNQUOTED.test(path));
}

function constraintWords(words: readonly string[], typed: string, names: Names) {
  const [, action, prefix] = words;
  if (action === undefined) return CONSTRAINT_ACTIONS;
  if (action === "list") return [];
  if (prefix === undefined) return keys(names, typed);
  return words.at(-1) === "type" && action === "add" ? VALUE_TYPES : KIND_WORDS;
}

/** Composite keys, and texts that need no quotes: others cannot be completed as they are typed. */
async function keys(names: Names, typed: string): Promise<string[]> {
  const found = await names.keys(typed.startsWith("[") ? wholeParts(typed) : typed);
  const texts = found.map((key) => (typeof key === "string" ? key : JSON.stringify(key)));
  return texts.filter((text, index) => typeof found[index] !== "string" || UNQUOTED.test(text));
}

const UNQUOTED = /^[^\s'"\\;,@#{[-][^\s'"\\;,]*$/;

/** The parts of a composite key before the last comma, or the prefix of all keys. */
function wholeParts(typed: string): Key {
  const comma = typed.lastIndexOf(",");
  if (comma < 0) return "";
  return tryOr("", () => JSON.parse(`${typed.slice(0, comma)}]`) as Key);
}

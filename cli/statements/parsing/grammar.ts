/** Looks up commands by their words, and makes the text of `help`. */

import { COMMANDS } from "../statement.js";
import type { Command } from "../statement-family.js";

export type CommandName = keyof typeof COMMANDS;

export const COMMAND_NAMES = Object.keys(COMMANDS) as CommandName[];

export function describe(name: CommandName): Command {
  return COMMANDS[name];
}

/** Operations that may stand in a `tx`. */
export const STEP_NAMES: readonly CommandName[] = COMMAND_NAMES.filter((name) => describe(name).step);

/** Options of the operations of a `tx`. */
export const STEP_OPTIONS: readonly string[] = STEP_NAMES.flatMap((name) => Object.keys(describe(name).options ?? {}));

const WORDS = COMMAND_NAMES.flatMap((name) =>
  [name, ...(describe(name).aliases ?? [])].map((word) => [word, name] as const),
);
const NAMED = new Map(WORDS.map(([word, name]) => [word.toLowerCase(), name]));

/** Words that a mistyped command may be meant to be. */
export const COMMAND_WORDS: readonly string[] = WORDS.map(([word]) => word).filter((word) => /[a-z]/.test(word));

/** The names and aliases that `help` lists and Tab completes. */
export const TYPED_WORDS: readonly string[] = COMMAND_WORDS.filter((word) => /^[a-z]+$/i.test(word));

/** Hints for commands that other programs and textbooks have. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  participant: "`ayes up` starts the participants and their coordinator",
  coordinator: "`ayes up` starts the participants and their coordinator",
  prepare: "`tx` runs both phases, and `ayes lab` shows them step by step",
  kill: "`crash NODE` kills a node. To kill its process from a shell, find the pid with `status`",
  dashboard:
    "the dashboard is at the address of the server. At the prompt that `ayes` opens, `status` shows the address, which you open in a browser",
  cat: "`read` shows a file",
  select: "`scan` and `get` read keys",
  insert: "`put` sets a key",
  update: "`put` sets a key",
  exists: "`check KEY exists` tests a key",
  clear: "in a terminal, Ctrl-L clears the screen. `del PREFIX --prefix` deletes a range of keys",
  flushall: '`del "" --prefix` deletes all keys',
};

/** The commands of `ayes` that are not statements. A test compares this list with the program. */
export const SHELL_COMMANDS: readonly string[] = [
  "up repl exec run config folder jobs top record replay debug doctor migrate token cert verify compact",
  "backup restore export import lab tour demo room grade compat simulate explore torture compare-protocols bench completion",
].flatMap((names) => names.split(" "));

/** Finds the command of a word, in upper or lower case. */
export function commandNamed(word: string): CommandName | undefined {
  return NAMED.get(word.toLowerCase());
}

/** Aliases that a shell can take as a word. */
export function aliasesOf(name: CommandName): string[] {
  return (describe(name).aliases ?? []).filter((word) => /^[a-z]+$/i.test(word));
}

/** The hint for a word that is no command here; empty without one. */
export function hintFor(word: string): string {
  const lower = word.toLowerCase();
  return Object.hasOwn(ELSEWHERE, lower) ? `: ${ELSEWHERE[lower]}` : "";
}

/** `help` names the commands in these groups. */
const GROUPS: Readonly<Record<string, readonly CommandName[]>> = {
  Keys: ["put", "get", "scan", "keys", "del", "add", "check", "constraint", "watch"],
  Files: ["write", "read", "ls", "stat", "mv", "rm", "cp"],
  Transactions: ["tx", "start", "begin", "commit", "rollback", "race", "outcome"],
  Inspection: ["status", "trace", "locks", "log"],
  "Manual voting": ["validator", "ballots", "vote"],
  Recovery: ["doubt", "repair", "node"],
  "With --chaos": ["crash", "restart", "pause", "resume", "cut", "mend", "delay", "step"],
  "This prompt": ["help", "timing", "quit"],
};

/** The text of `help`: the names of all commands, what each of them does, or one in full. */
export function helpText(name?: CommandName | "all"): string {
  if (name === undefined) return overview();
  if (name === "all") return rowsText(COMMAND_NAMES.map((one) => [one, describe(one).says]));
  const { usage, says, details = [], examples } = describe(name);
  const more = details.length > 0 ? ["", ...details.map((line) => line && `  ${line}`)] : [];
  return [usageText(name, usage), `  ${says}`, ...more, "", "Examples", ...examples.map((line) => `  ${line}`)].join(
    "\n",
  );
}

/** One form of the command per line. A form that is wider than 80 columns is broken before an option. */
function usageText(name: CommandName, usage: string): string {
  return usage.replaceAll(` | ${name} `, `\n${name} `).replace(/^(?=.{81})(.{1,80}) (?=\[--)/gm, "$1\n    ");
}

/** It fits a small screen. */
function overview(): string {
  return [
    "Try this:  put tea 5",
    "           get tea",
    "           status",
    "",
    rowsText([
      ...Object.entries(GROUPS).map(([group, names]) => [group, names.join(" ")] as const),
      ["Other names", COMMAND_NAMES.flatMap(aliasesOf).join(" ")],
    ]),
    "",
    rowsText([
      ["help put", "explain one command, with examples"],
      ["help all", "describe every command in one line"],
    ]),
    "",
    "Separate statements on one line with semicolons.",
    "A statement continues on the next line while a quote or bracket is open.",
  ].join("\n");
}

/** Names in one column, and what each means in a second column. */
export function rowsText(rows: readonly (readonly [string, string])[], indent = "  "): string {
  const width = Math.max(...rows.map(([name]) => name.length));
  return rows.map(([name, says]) => `${indent}${name.padEnd(width)}  ${says}`).join("\n");
}

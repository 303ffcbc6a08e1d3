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

/** `help` names the commands in these groups. */
const GROUPS: Readonly<Record<string, readonly CommandName[]>> = {
  Keys: ["put", "get", "scan", "keys", "del", "add", "check", "constraint", "watch"],
  Files: ["write", "read", "ls", "stat", "mv", "rm", "cp"],
  Transactions: ["tx", "start", "begin", "commit", "rollback", "race", "outcome"],
  Inspection: ["status", "trace", "locks", "log"],
  "Manual voting": ["validator", "ballots", "vote"],
  Recovery: ["doubt", "restart", "repair", "node"],
  Chaos: ["crash", "pause", "resume", "cut", "mend", "delay", "step"],
  "This prompt": ["help", "timing", "quit"],
};

/** What `help` says about each of its headings, and about the protocols. */
const TOPICS: Readonly<Record<string, string>> = {
  Keys: "A key holds a JSON value or bytes. Every replica stores every key.",
  Files: "Files have paths, and commit in the same transactions as keys.",
  Transactions:
    "Each write is its own transaction. `tx` and `begin` combine several writes, which commit together or not at all. See also `help 2pc` and `help 3pc`.",
  Inspection: "These commands show the nodes, their locks and their logs, and the messages of a transaction.",
  "Manual voting": "A rule or a person can decide how a replica votes.",
  Recovery: "These commands resolve in-doubt transactions, and restart, repair or replace nodes.",
  Chaos:
    "These commands inject faults. They work at the prompt that has started the cluster. Any other client needs a cluster that was started with --chaos.",
  "This prompt": "These commands control the prompt, and do not reach the cluster.",
  "Other names": "Each of these names means the same as the command next to it.",
  "2pc":
    "In two-phase commit, the coordinator asks every replica to prepare, and commits only if all vote yes. If the coordinator crashes, a prepared replica keeps its locks until it learns the decision. Try `tx --protocol 2pc put a 1`, then `trace ID`.",
  "3pc":
    "Three-phase commit adds a pre-commit round, so that the replicas can finish without a crashed coordinator. It is safe only if no running node is mistaken for a crashed one. Try `tx --protocol 3pc put a 1`, then `trace ID`.",
};

/** Finds a topic by its heading, or by the last word of the heading. */
export function topicNamed(words: string): string | undefined {
  const typed = words.toLowerCase().replaceAll("--", "");
  return Object.keys(TOPICS).find((topic) => ` ${topic.toLowerCase()}`.endsWith(` ${typed}`));
}

function topicText(topic: string): string {
  const aliases = COMMAND_NAMES.flatMap((name) => aliasesOf(name).map((alias) => [alias, name] as const));
  const rows = topic === "Other names" ? aliases : GROUPS[topic]?.map((name) => [name, describe(name).says] as const);
  return `${topic}\n  ${TOPICS[topic]}${rows ? `\n\n${rowsText(rows)}` : ""}`;
}

/** The text of `help`: the names of all commands, what each of them does, one command in full, or a topic. */
export function helpText(subject?: string): string {
  if (subject === undefined) return overview();
  if (subject === "all") return rowsText(COMMAND_NAMES.map((one) => [one, describe(one).says]));
  // `keys` is both a command and a heading.
  const [name, topic] = [commandNamed(subject), topicNamed(subject)];
  return [name && commandText(name), topic && topicText(topic)].filter(Boolean).join("\n\n");
}

function commandText(name: CommandName): string {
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
      ["help put", "explain one command with examples, or one of the headings above"],
      ["help all", "describe every command in one line"],
    ]),
    "",
    "Separate statements with semicolons, and the operations of a tx with commas.",
    "A statement continues on the next line while a quote or bracket is open.",
  ].join("\n");
}

/** Names in one column, and what each means in a second column. */
export function rowsText(rows: readonly (readonly [string, string])[], indent = "  "): string {
  const width = Math.max(...rows.map(([name]) => name.length));
  return rows.map(([name, says]) => `${indent}${name.padEnd(width)}  ${says}`).join("\n");
}

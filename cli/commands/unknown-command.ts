/** The error for a first word that is no command of `ayes`: a statement of the prompt, a habit from elsewhere, or a typo. */

import { COMMAND_WORDS, type CommandName, commandNamed, describe } from "../statements/parsing/grammar.js";
import { hintFor } from "../statements/parsing/habits.js";
import type { Command } from "../terminal/command.js";
import { EXIT } from "../terminal/exit.js";
import { flagsOf, optionHint, typoHint, typosOf } from "../terminal/suggestions.js";

const STOP = "To stop a running cluster, press Ctrl-C in its terminal (Ctrl-D at its prompt), or send it SIGTERM";
const IN_A_SHELL =
  "In a shell, use `ayes tx put a 1, put b 2` for one transaction, or `ayes exec 'begin; get a; put b 2; commit'`";

/** What to do in a shell instead of a statement that works only at the prompt. */
const INSTEAD: Partial<Record<CommandName, string>> = {
  begin: IN_A_SHELL,
  commit: IN_A_SHELL,
  rollback: IN_A_SHELL,
  timing: "In a shell, use `ayes exec 'timing on; put a 1'`",
  quit: STOP,
};

const START = "To start a cluster, run `ayes up`";
const CONNECT = "For a prompt on a running cluster, use `ayes repl URL`";
const VERSION = "To see the version, run `ayes --version`";

/** Commands that other servers have. */
const HABITS: ReadonlyMap<string, string> = new Map([
  ...["init", "serve", "server"].map((word) => [word, START] as const),
  ...["stop", "down", "shutdown"].map((word) => [word, STOP] as const),
  ...["connect", "cli", "shell"].map((word) => [word, CONNECT] as const),
  ["version", VERSION],
]);

/** Prints the error for `words[0]` and ends the command with exit code 2. */
export function refuseUnknown(program: Command, words: readonly string[]): never {
  const [word = ""] = words;
  const message = word.startsWith("-") ? unknownOption(program, words) : unknownCommand(program, word);
  return program.error(`error: ${message}`, { code: "ayes.unknown", exitCode: EXIT.usage });
}

function unknownOption(program: Command, words: readonly string[]): string {
  const flag = (words[0] ?? "").replace(/=.*/s, "");
  const unknown = `unknown option ${JSON.stringify(flag)}`;
  const command = program.commands.find((one) => words.includes(one.name()));
  const isItsOwn = command && (flagsOf(command).includes(flag) || command.options.some(({ short }) => short === flag));
  if (isItsOwn) return `${unknown}. Put it after the name of the command: \`ayes ${command.name()} ${flag} ...\``;
  if (command) return `${unknown}${optionHint(command, flag, words)}`;
  if (flag === "--url" || flag === "-u") return `${unknown}. ${CONNECT}`;
  if (flag === "-v") return `${unknown}. ${VERSION}`;
  return `${unknown}${optionHint(program, flag, words)}`;
}

function unknownCommand(program: Command, word: string): string {
  const unknown = `unknown command ${JSON.stringify(word)}`;
  const kept = keptByNpm(program, word);
  if (kept !== "") return `${unknown}. With npm, options follow two dashes:\n  npm start -- ${kept}`;
  const statement = promptStatement(program, word);
  if (statement) return promptOnlyText(statement);
  const habit = HABITS.get(word.toLowerCase());
  if (habit) return `${unknown}. ${habit}`;
  const names = program.commands.flatMap((command) => [command.name(), ...command.aliases()]);
  const hint = hintFor(word) || typoHint(word, names);
  if (hint) return `${unknown}${hint}`;
  const meant = promptStatement(program, typosOf(word, COMMAND_WORDS)[0] ?? "");
  return meant ? `${unknown}. ${promptOnlyText(meant)}` : unknown;
}

/** In `npm start --hosts processes`, npm turns the option into a variable, and passes on only its value. */
function keptByNpm({ options }: Command, value: string): string {
  const { env } = process;
  const kept = options.filter((option) => env[`npm_config_${option.name().replaceAll("-", "_")}`] === "true");
  const valued = kept.filter(({ required }) => required);
  if (env.npm_lifecycle_event !== "start" || valued.length === 0) return "";
  return kept
    .map(({ long, required }) => (required ? `${long} ${valued.length > 1 ? "VALUE" : value}` : long))
    .join(" ");
}

/** The statement that a word names, if it works only at the prompt. */
export function promptStatement(program: Command, word: string): CommandName | undefined {
  const name = commandNamed(word);
  const isCommand = program.commands.some((command) => command.name() === name);
  return name !== undefined && describe(name).promptOnly && !isCommand ? name : undefined;
}

/** Says where a statement works, and what to use in a shell. */
export function promptOnlyText(name: CommandName): string {
  const instead = INSTEAD[name] ?? `In a shell, use \`ayes exec '${name} ...'\``;
  return `\`${name}\` works only at the prompt (\`ayes\` or \`ayes repl\`). ${instead}`;
}

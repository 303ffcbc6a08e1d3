/** The statements of the prompt as commands: `ayes put a 1`. */

import { aliasesOf, COMMAND_NAMES, type CommandName, describe } from "../statements/parsing/grammar.js";
import type { Command } from "../terminal/command.js";
import { type RemoteFlags, remote } from "../terminal/options.js";
import { Problem } from "../terminal/problem.js";

const NO_TRANSACTION = "to start a cluster, run `ayes up`. `ayes start ID 2pc|3pc OPERATION` runs a transaction";

/** Adds a command for each statement that can stand alone. */
export function addStatements(program: Command): void {
  for (const name of COMMAND_NAMES) if (!describe(name).promptOnly) addStatement(program, name);
}

/** Adds one statement. The parser of the prompt reads its words and knows its options. */
function addStatement(program: Command, name: CommandName): void {
  const { usage, says, details = [], examples: lines } = describe(name);
  const words = usage.slice(name.length + 1);
  const command: Command = remote(keepingDashes(program.command(name)))
    .aliases(aliasesOf(name))
    .summary(says)
    .description(details.join("\n"))
    .usage(`${words} [--url URL] [--json] [--quiet]`)
    .argument("[words...]")
    .allowUnknownOption()
    .examples(...lines.map((line) => `ayes ${shellForm(line)}`))
    .runs(async (given: string[], flags: RemoteFlags) => {
      const { runWords } = await import("./run-statement.js");
      const short = name === "read" ? given.findIndex((word) => word === "-o" || word === "--") : -1;
      if (name === "start" && given.length === 0) throw new Problem(NO_TRANSACTION);
      // Only the alias `delete` can begin a line of SQL.
      const typed = program.args[0] === "delete" ? "delete" : name;
      return runWords([typed, ...(given[short] === "-o" ? given.with(short, "--output") : given)], flags, command);
    });
}

/** Commander drops the `--` that ends the options; the language needs it to know which words behind it are no options. */
export function keepingDashes(command: Command): Command {
  const parse = command.parseOptions.bind(command);
  command.parseOptions = (words) => {
    const end = words.indexOf("--");
    if (end < 0) return parse([...words]);
    const { operands, unknown } = parse(words.slice(0, end));
    if (unknown.some((word) => word === "--help" || word === "-h")) return { operands, unknown };
    return { operands: [...operands, ...unknown, ...words.slice(end)], unknown: [] };
  };
  return command;
}

/** Quotes for a shell what it would change: JSON, stars, and quotes themselves. */
function shellForm(line: string): string {
  return line.replace(/(\{.*\}|\[[^\]]*\]|\S*\*\S*|(?<=^write \S+ )".*")/g, "'$1'");
}

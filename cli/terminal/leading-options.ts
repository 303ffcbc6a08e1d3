/** Checks the options that stand before the name of a command, as in `ayes --port 7500 del a`. */

import type { Command } from "./command.js";
import { Problem } from "./problem.js";
import { flagsOf, misplacedOption, pathOf } from "./suggestions.js";

/** These options only shape the output, including errors, so every command accepts them. */
const OUTPUT_OPTIONS: readonly string[] = ["--json", "--quiet", "--log-level", "--log-format"];

/** The options that a command obeys before its name, although it does not declare them. */
const INHERITED: Readonly<Record<string, readonly string[]>> = {
  "ayes repl": ["--execute", "--file", "--continue"],
  "ayes coordinator": ["--must-exist", "--hosts", "--replicas", "--coordinators", "--membership"],
};

/** Throws if `command` would ignore one of the options, because it could then change the wrong cluster. */
export function refuseIgnoredOptions(program: Command, command: Command): void {
  const path = pathOf(command);
  const obeyed = [...command.options.map(({ long }) => long), ...OUTPUT_OPTIONS, ...(INHERITED[path] ?? [])];
  for (const option of program.options) {
    const [flag = "", name] = [option.long, option.attributeName()];
    if (program.getOptionValueSource(name) !== "cli" || obeyed.includes(flag)) continue;
    const advice = adviceFor(command, flag, String(program.getOptionValue(name)));
    throw new Problem(`${flag} before the command does not apply to \`${path}\`, so nothing was run. ${advice}`);
  }
}

function adviceFor(command: Command, flag: string, value: string): string {
  if (flagsOf(command).includes(flag)) return `Put it after the command: \`${pathOf(command)} ${flag} ${value} ...\``;
  return misplacedOption(command, flag, [flag, value]) ?? "Leave it out";
}

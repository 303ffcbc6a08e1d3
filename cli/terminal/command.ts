/** A command of `ayes`: that of commander, with examples below its help, and with the exit code of what it has done. */

import {
  type AddHelpTextContext,
  type AddHelpTextPosition,
  type ErrorOptions,
  type Help,
  Option,
  Command as PlainCommand,
} from "commander";
import { expandHome } from "./home-path.js";
import { optionHint } from "./suggestions.js";
import { wrapped } from "./width.js";

/** Gets the exit code of the command that ran. */
export type Finish = (code: number) => void;

const USAGE_INDENT = " ".repeat("Usage: ".length);

export class Command extends PlainCommand {
  declare readonly commands: readonly Command[];
  readonly #finish: Finish;
  #exitCodes = "";

  constructor(name: string | undefined, finish: Finish) {
    super(name);
    this.#finish = finish;
  }

  override createCommand(name?: string): Command {
    return new Command(name, this.#finish);
  }

  override addOption(option: Option): this {
    const isPath = !option.parseArg && /<(file|folder)>/.test(option.flags);
    return super.addOption(isPath ? option.argParser(expandHome) : option);
  }

  /** Help opens with the summary, and keeps the columns of a list when it wraps a line. */
  override createHelp(): Help {
    const help = super.createHelp();
    help.boxWrap = wrapped;
    help.helpWidth = helpColumns();
    help.commandDescription = (command) => {
      const summary = command.summary().replace(/^(.)(.*?)\.?$/s, (_, first, rest) => `${first.toUpperCase()}${rest}.`);
      return [summary, command.description()].filter(Boolean).join("\n\n");
    };
    help.styleUsage = (usage) => wrapped(`${USAGE_INDENT}${usage}`, helpColumns()).trimStart();
    return help;
  }

  /** Wraps added text like the rest of the help. */
  override addHelpText(position: AddHelpTextPosition, text: string | ((context: AddHelpTextContext) => string)): this {
    return super.addHelpText(position, typeof text === "string" ? () => wrapped(text, helpColumns()) : text);
  }

  /** Replaces commander's suggestion for an unknown option, which offers --cert for --port. */
  override error(message: string, options?: ErrorOptions): never {
    const [, flag] = /^error: unknown option '(--[^=']+)/.exec(message) ?? [];
    if (flag === undefined) return super.error(message, options);
    return super.error(`error: unknown option '${flag}'${optionHint(this, flag, this.args)}`, options);
  }

  /** Adds an option with one of these values. */
  choice(flags: string, says: string, choices: readonly string[], usual?: string): this {
    return this.addOption(new Option(flags, says).choices(choices).default(usual));
  }

  examples(...lines: readonly string[]): this {
    return this.addHelpText("after", () => examplesText(lines) + this.#exitCodes);
  }

  /** Says below the examples what its exit codes mean. Three spaces separate the codes. */
  exitCodes(says: string): this {
    const lines = says.split("   ").map((line) => `  ${line.replace(" ", "  ")}`);
    this.#exitCodes = `\nExit codes\n${wrapped(lines.join("\n"), helpColumns())}\n`;
    return this;
  }

  /** Calls `run` with the words of the command, then all its flags and those of the program. */
  runs(run: (...given: never[]) => number | Promise<number>): this {
    return this.action(async (...given) => {
      const words = given.slice(0, -2);
      this.#finish(await run(...([...words, this.optsWithGlobals()] as never[])));
    });
  }
}

/** The width of help texts: that of the terminal, or 80 in a pipe and on a terminal that reports no size. */
export function helpColumns(): number {
  return (process.stdout.isTTY && process.stdout.columns) || 80;
}

/** Continues a long command on the next line, before an option or a further operation, in a way that a shell accepts. */
function continued(line: string): string {
  const most = helpColumns();
  if (line.length <= most) return line;
  const isOutsideQuotes = (at: number) => !/['"]/.test(line.slice(0, at).replace(/'[^']*'|"[^"]*"/g, ""));
  const cuts = [...line.matchAll(/(?<=\S) (?=--)|(?<=,) /g)].map(({ index }) => index);
  const at = cuts.findLast((index) => index <= most - 2 && isOutsideQuotes(index));
  return at === undefined ? line : `${line.slice(0, at)} \\\n${continued(`     ${line.slice(at)}`)}`;
}

/** The end of a help text. */
export function examplesText(lines: readonly string[]): string {
  return `\nExamples\n${lines.map((line) => `${continued(`  $ ${line}`)}\n`).join("")}`;
}

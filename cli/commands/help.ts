/** `ayes help` and `ayes --help`: an overview on one screen, the full list with `--all`, or the help of one command. */

import { Help, type Option } from "commander";
import { helpText, rowsText, topicNamed } from "../statements/parsing/grammar.js";
import { type Command, helpColumns } from "../terminal/command.js";
import { EXIT } from "../terminal/exit.js";
import { wrapped } from "../terminal/width.js";
import { promptOnlyText, promptStatement, refuseUnknown } from "./unknown-command.js";

/** The commands that a new user needs first. With the options, they fit a terminal of 80 by 24. */
const COMMON: readonly string[] = "up repl status backup put get scan tx cp jobs tour crash".split(" ");
/** These options say how the cluster runs, so they come first. */
const FIRST_OPTIONS: readonly string[] = ["--hosts", "--replicas", "--data"];

const ALONE = "Without a command, `ayes` opens a cluster with a prompt and the dashboard:";
const MORE = "See `ayes help --all` for all commands and options, or `ayes help COMMAND`.";

const WITHOUT_COMMAND =
  "Without a command, `ayes` opens the cluster in ./ayes-data, or creates it, and starts a prompt and the dashboard. " +
  "It runs piped input as statements instead: echo 'put a 1; get a' | ayes";

/** Comes last: the other commands must not inherit the layout of the overview. */
export function addHelp(program: Command): void {
  program
    .command("help")
    .summary("show the help of a command, or of all commands")
    .argument("[command...]", "the command to explain")
    .option("-a, --all", "list every command with its summary, and the options of plain `ayes`")
    .examples("ayes help put", "ayes help token add", "ayes help --all")
    .runs((words: string[], { all }: { all?: boolean }) => {
      if (words.length > 0 && words[0] !== "all") showCommand(program, words);
      else process.stdout.write(all || words.length > 0 ? fullHelp(program) : overview(program));
      return EXIT.done;
    });
  program.configureHelp({ formatHelp: () => (program.args.includes("--all") ? fullHelp(program) : overview(program)) });
}

function showCommand(program: Command, words: readonly string[]): void {
  const subject = words.join(" ").toLowerCase();
  const group = groupsOf(program).find(([heading]) => heading.toLowerCase() === `${subject}:`);
  const isCommand = program.commands.some((one) => one.name() === subject);
  if (group && !isCommand) return void process.stdout.write(page([groupText(...group)]));
  let command = program;
  for (const word of words) {
    const found = command.commands.find((one) => one.name() === word || one.aliases().includes(word));
    if (!found) break;
    command = found;
  }
  if (command !== program) return command.outputHelp();
  if (topicNamed(subject)) return void process.stdout.write(page([helpText(subject)]));
  const statement = promptStatement(program, words[0] ?? "") ?? refuseUnknown(program, words);
  process.stdout.write(page([helpText(statement), `${promptOnlyText(statement)}.`]));
}

function overview(program: Command): string {
  const options = optionsOf(program);
  const first = rowsText(options.splice(0, FIRST_OPTIONS.length).map(({ flags, description }) => [flags, description]));
  const others = `  ${options.map(({ long }) => long).join(" ")}`;
  const commands = COMMON.flatMap((name) => program.commands.filter((one) => one.name() === name));
  return page([[head(program), ALONE, first, others, groupText("Common commands:", commands), MORE].join("\n")]);
}

function optionsOf(program: Command): Option[] {
  const all = new Help().visibleOptions(program);
  const first = FIRST_OPTIONS.flatMap((flag) => all.filter(({ long }) => long === flag));
  return [...first, ...all.filter((option) => !first.includes(option))];
}

function fullHelp(program: Command): string {
  const help = new Help();
  const width = Math.max(...program.commands.map((command) => command.name().length));
  const groups = groupsOf(program).map((group) => groupText(...group, width));
  const options = optionsOf(program).map((one) => [one.flags, help.optionDescription(one)] as const);
  const more = "Run `ayes help COMMAND` for the options and examples of one command.";
  return page([head(program), WITHOUT_COMMAND, `Options of plain \`ayes\`:\n${rowsText(options)}`, ...groups, more]);
}

function groupText(heading: string, commands: readonly Command[], width = 0): string {
  return `${heading}\n${rowsText(commands.map((command) => [command.name().padEnd(width), command.summary()]))}`;
}

function head(program: Command): string {
  return `${program.description()}\nUsage: ayes ${program.usage()}`;
}

function groupsOf({ commands }: Command): [heading: string, commands: Command[]][] {
  const headings = new Set(commands.map((command) => command.helpGroup()));
  return [...headings].map((heading) => [heading, commands.filter((command) => command.helpGroup() === heading)]);
}

function page(paragraphs: readonly string[]): string {
  return `${wrapped(paragraphs.join("\n\n"), helpColumns())}\n`;
}

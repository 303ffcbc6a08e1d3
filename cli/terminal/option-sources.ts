/** Finds the value of each option: in a flag, the environment, a file, or its default, in this order. */

import { type Command, InvalidArgumentError, type Option } from "commander";
import { didYouMean } from "../../runtime/encoding/text/nearest.js";
import type { Command as AyesCommand } from "./command.js";
import { Problem } from "./problem.js";
import { linesFor, readSettings, type Setting, variableFor } from "./settings-file.js";

/** A value, and the flag, the variable or the line of a file that it comes from. */
export type Found = { value: unknown; source: string };

/** Options that `.ayesrc` may set for commands that talk to a running cluster. */
const OF_CLIENTS = ["url", "schema", "token", "ca", "cert"];
const [YES, NO] = [/^(true|yes|on|1)$/i, /^(false|no|off|0)$/i];

/** `ayes up`: variables and files may set its options, for it and for all commands that have them too. */
export function upIn(program: AyesCommand): AyesCommand {
  return program.commands.find((command) => command.name() === "up") ?? program;
}

/** Gives a command all options of `ayes up` that it has not yet. */
export function takeOptions(command: Command, up: Command): void {
  const own = new Set(command.options.map((option) => option.attributeName()));
  for (const option of up.options) if (!own.has(option.attributeName())) command.addOption(option);
}

/** Lets variables and files set those options of a command that `up` has too. */
export function configurable(command: Command, up: Command): void {
  command
    .option(
      "--config <file>",
      "read options from this file, one `name = value` per line (default: ./.ayesrc, then ~/.ayesrc)",
    )
    .hook("preAction", (hooked, acting) => {
      if (hooked !== acting) return;
      for (const [name, { value, source }] of besides(acting, up)) acting.setOptionValueWithSource(name, value, source);
    });
}

/** Finds the options that no flag gives in the environment and in files, by attribute. */
export function besides(command: Command, { options }: Command): Map<string, Found> {
  const found = new Map<string, Found>();
  const has = new Set(command.options.map((option) => option.attributeName()));
  const open = options.filter((option) => has.has(option.attributeName()) && !isFlagged(command, option));
  const take = (find: (option: Option) => Found | undefined) => {
    for (const option of open) {
      const setting = found.has(option.attributeName()) ? undefined : find(option);
      if (setting) found.set(option.attributeName(), setting);
    }
  };
  take(inEnvironment);
  const named = found.get("config")?.value ?? command.optsWithGlobals().config;
  const files = readSettings(named as string | undefined);
  refuseUnknown(files, options);
  take((option) => inFiles(option, files));
  return found;
}

/** Whether the command line gives it. */
export function isFlagged(command: Command, option: Option): boolean {
  return command.getOptionValueSourceWithGlobals(option.attributeName()) === "cli";
}

/** The name of an option in a file; `--no-x` is `x` there. */
export function nameOf(option: Option): string {
  return option.name().replace(/^no-/, "");
}

function inEnvironment(option: Option): Found | undefined {
  const name = nameOf(option);
  const place = variableFor(name);
  const value = process.env[place];
  // Kubernetes sets AYES_PORT=tcp://ADDRESS:PORT in every pod of a namespace that has a service named ayes.
  if (name === "port" && value?.startsWith("tcp://") && process.env.AYES_SERVICE_HOST) return undefined;
  return value ? settled(option, [{ name, value, place }]) : undefined;
}

function inFiles(option: Option, files: readonly Setting[][]): Found | undefined {
  const settings = linesFor(nameOf(option), files);
  return settings.length > 0 ? settled(option, settings) : undefined;
}

/** The last line counts, and of an option that may be repeated all do: its own parser decides. */
function settled(option: Option, settings: readonly Setting[]): Found {
  let found: Found = { value: undefined, source: "" };
  for (const setting of settings) found = { value: parse(option, setting, found.value), source: setting.place };
  return found;
}

function parse(option: Option, { name, value, place }: Setting, earlier: unknown): unknown {
  const refuse = (says: string) => new Problem(`${place}: invalid value ${JSON.stringify(value)} for ${name}. ${says}`);
  if (option.isBoolean() || option.negate) {
    if (YES.test(value) || NO.test(value)) return YES.test(value);
    throw refuse("Expected true or false.");
  }
  try {
    return option.parseArg ? option.parseArg(value, earlier) : value;
  } catch (error) {
    throw error instanceof InvalidArgumentError ? refuse(error.message) : error;
  }
}

function refuseUnknown(files: readonly Setting[][], options: readonly Option[]): void {
  const known = [...options.map(nameOf).filter((name) => name !== "config"), ...OF_CLIENTS];
  const stranger = files.flat().find(({ name }) => !known.includes(name));
  if (!stranger) return;
  const { place, name } = stranger;
  throw new Problem(`${place}: unknown option ${JSON.stringify(name)}${didYouMean(name, known)}`);
}

/** Reads the command line of the test runner, and selects the files to run. README.md describes the options. */

import { existsSync, readdirSync, statSync } from "node:fs";
import { join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { affectedTests } from "./changes.js";
import { COSTS, SHORT_SUITE } from "./costs.js";
import { exampleFiles, isExample } from "./examples.js";
import { shardOf } from "./shard.js";

const COMPILED = fileURLToPath(new URL("..", import.meta.url));
const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const FLAG = { type: "boolean", default: false } as const;
const OPTIONS = {
  long: FLAG,
  examples: FLAG,
  all: FLAG,
  changed: FLAG,
  "every-case": FLAG,
  stalls: FLAG,
  "late-commits": FLAG,
  costs: FLAG,
  serial: FLAG,
  list: FLAG,
  tap: FLAG,
  shard: { type: "string", default: "1/1" },
} as const;

export const USAGE =
  "usage: npm test -- [FILE_OR_FOLDER... | --long | --examples | --all | --changed [REV]] [--shard K/N] [--every-case] [--stalls] [--late-commits] [--costs] [--serial] [--tap] [--list]";

type Chosen = { file: string; reason?: string };
/** `chosen` is in the order in which the files begin. `revision` is that of `--changed`. */
export type Selection = {
  chosen: Chosen[];
  revision: string | undefined;
  /** The files that a plain `npm test` leaves to `npm run test:all`. It is empty for every other selection. */
  leftOut: string[];
  hasStalls: boolean;
  hasLateCommits: boolean;
  showsCosts: boolean;
  takesAll: boolean;
  onlyLists: boolean;
  isSerial: boolean;
  printsTap: boolean;
};

/** Throws if the command line is not valid. */
export function selectionOf(args: string[]): Selection {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  if (values.changed && positionals.length > 1) throw new Error("--changed takes one revision and no files.");
  const revision = values.changed ? (positionals[0] ?? "HEAD") : undefined;
  const named = values.changed ? [] : positionals;
  const unknown = named.filter((file) => !existsSync(file));
  if (unknown.length > 0) throw new Error(`Not a test file or an option: ${unknown.join(", ")}.`);
  const isWanted = (file: string): boolean => {
    if (values.all || (values.changed && !values.long && !values.examples)) return true;
    if (values.examples || isExample(file)) return values.examples && isExample(file);
    const isShort = SHORT_SUITE.has(fromRoot(file));
    // Somebody who names a folder is working on it, and wants more of its files than the short suite has.
    return values.long ? !isShort : isShort || (named.length > 0 && !file.endsWith(".long.test.ts"));
  };
  // No shell of Windows expands `*`, so a folder stands for its test files.
  const filesOf = (path: string): string[] =>
    statSync(path).isDirectory()
      ? allFiles().filter((file) => isWanted(file) && file.startsWith(`${portable(path)}/`))
      : [path.replaceAll(sep, "/")];
  const empty = named.filter((path) => filesOf(path).length === 0);
  if (empty.length > 0) throw new Error(`No test file to run in ${empty.join(", ")}.`);
  const files = (named.length > 0 ? [...new Set(named.flatMap(filesOf))] : allFiles().filter(isWanted)).sort();
  const ordered = revision === undefined ? longestFirst(files) : affectedAmong(files, revision);
  const chosen = shardOf(forCoverage(ordered, values["late-commits"]), values.shard);
  const isPlain = named.length === 0 && !(values.all || values.long || values.examples || values.changed);
  const leftOut = isPlain ? allFiles().filter((file) => !isWanted(file)) : [];
  return {
    chosen,
    revision,
    leftOut,
    hasStalls: values.stalls,
    hasLateCommits: values["late-commits"],
    showsCosts: values.costs,
    takesAll: values["every-case"],
    onlyLists: values.list,
    isSerial: values.serial,
    printsTap: values.tap,
  };
}

/** A run for coverage must not use the bundles, so it leaves out the files that would build them. */
function forCoverage(files: Chosen[], hasLateCommits: boolean): Chosen[] {
  if (!process.env.NODE_V8_COVERAGE) return files;
  if (hasLateCommits) throw new Error("--late-commits needs the bundles, which a run for coverage does not use.");
  return files.filter(({ file }) => !/(^|\/)test\/(package|runner)\//.test(file));
}

/** Returns every test file, as a path from the working folder. */
export function allFiles(): string[] {
  const compiled = readdirSync(COMPILED, { recursive: true, encoding: "utf8" }).filter((name) =>
    name.endsWith(".test.js"),
  );
  // The compiler keeps the output of a source that was deleted.
  const sources = compiled.map((name) => join(ROOT, "test", `${name.slice(0, -3)}.ts`)).filter(existsSync);
  return [...sources, ...exampleFiles()].map(portable);
}

/** A path from the working folder, with slashes on every system. */
function portable(path: string): string {
  return relative("", path).replaceAll(sep, "/");
}

function fromRoot(file: string): string {
  return relative(ROOT, file).replaceAll(sep, "/");
}

/** The longest files begin first, so that no processor is idle at the end. A long file may wait for minutes at little cost. */
function longestFirst(files: readonly string[]): Chosen[] {
  const rankOf = (file: string): number => (COSTS.get(fromRoot(file)) ?? 1000) + (file.includes(".long.") ? 10 : 0);
  return files.map((file) => ({ file })).sort((one, other) => rankOf(other.file) - rankOf(one.file));
}

function affectedAmong(files: readonly string[], revision: string): Chosen[] {
  return affectedTests(ROOT, revision, files.map(fromRoot)).map(({ file, reason }) => ({
    file: portable(join(ROOT, file)),
    reason,
  }));
}

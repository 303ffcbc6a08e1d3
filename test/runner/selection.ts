/** Reads the command line of the test runner, and selects the files to run. README.md describes the options. */

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { exampleFiles, isExample } from "./examples.js";
import { shardOf } from "./shard.js";

const COMPILED = fileURLToPath(new URL("..", import.meta.url));
const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const FLAG = { type: "boolean", default: false } as const;
const OPTIONS = {
  long: FLAG,
  examples: FLAG,
  all: FLAG,
  "every-case": FLAG,
  stalls: FLAG,
  "late-commits": FLAG,
  list: FLAG,
  shard: { type: "string", default: "1/1" },
} as const;

export const USAGE =
  "usage: npm test -- [FILE_OR_FOLDER... | --long | --examples | --all] [--shard K/N] [--every-case] [--stalls] [--late-commits] [--list]";

const SHORT_LIST = readFileSync(join(ROOT, "test/runner/short-suite.txt"), "utf8");
/** The files of `npm test`. */
export const SHORT_SUITE: readonly string[] = SHORT_LIST.match(/^test\S+/gm) ?? [];
/** The files of the short suite that start a cluster. */
export const SHORT_CLUSTER_FILES: readonly string[] = SHORT_LIST.match(/^test\S+(?= cluster$)/gm) ?? [];

/** `files` is in the order in which the files begin. */
export type Selection = {
  files: string[];
  isShortSuite: boolean;
  options: { [Name in keyof typeof OPTIONS]: unknown };
};

/** Throws if the command line is not valid. */
export function selectionOf(args: string[]): Selection {
  const { values, positionals: named } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const unknown = named.filter((file) => !existsSync(file));
  if (unknown.length > 0) throw new Error(`Not a test file or an option: ${unknown.join(", ")}.`);
  const isWanted = (file: string): boolean => {
    if (values.all) return true;
    if (values.examples || isExample(file)) return values.examples && isExample(file);
    const isShort = SHORT_SUITE.includes(portable(file, ROOT));
    // Somebody who names a folder is working on it, and wants more of its files than the short suite has.
    return values.long ? !isShort : isShort || (named.length > 0 && !isLong(file));
  };
  // No shell of Windows expands `*`, so a folder stands for its test files.
  const filesOf = (path: string): string[] =>
    statSync(path).isDirectory()
      ? allFiles().filter((file) => isWanted(file) && file.startsWith(`${portable(path)}/`))
      : [path.replaceAll(sep, "/")];
  const empty = named.filter((path) => filesOf(path).length === 0);
  if (empty.length > 0) throw new Error(`No test file to run in ${empty.join(", ")}.`);
  const files = (named.length > 0 ? [...new Set(named.flatMap(filesOf))] : allFiles().filter(isWanted)).sort();
  // The long files begin first, so that no processor is idle at the end.
  const ordered = [...files.filter(isLong), ...files.filter((file) => !isLong(file))];
  return {
    files: shardOf(forCoverage(ordered, values["late-commits"]), values.shard),
    isShortSuite: named.length === 0 && !(values.all || values.long || values.examples),
    options: values,
  };
}

/** A run for coverage must not use the bundles, so it leaves out the files that would build them. */
function forCoverage(files: string[], hasLateCommits: boolean): string[] {
  if (!process.env.NODE_V8_COVERAGE) return files;
  if (hasLateCommits) throw new Error("--late-commits needs the bundles, which a run for coverage does not use.");
  return files.filter((file) => !/(^|\/)test\/(package|runner)\//.test(file));
}

/** Returns every test file, as a path from the working folder. */
export function allFiles(): string[] {
  const compiled = readdirSync(COMPILED, { recursive: true, encoding: "utf8" }).filter((name) =>
    name.endsWith(".test.js"),
  );
  // The compiler keeps the output of a source that was deleted.
  const sources = compiled.map((name) => join(ROOT, "test", `${name.slice(0, -3)}.ts`)).filter(existsSync);
  return [...sources, ...exampleFiles()].map((path) => portable(path));
}

/** Returns the path from a folder, by default the working folder, with slashes on every system. */
function portable(path: string, from = ""): string {
  return relative(from, path).replaceAll(sep, "/");
}

export function isLong(file: string): boolean {
  return file.endsWith(".long.test.ts");
}

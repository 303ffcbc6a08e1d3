/** Reads the table of requirements in the manual, and finds the test of each row. */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT, textOf } from "../documents/pages.js";

export const PAGE = "docs/start/scenarios.md";

/** `bugs` are keys of `test/mutants/scenarios.ts`. */
export type Row = { words: string; commands: string[]; bugs: string[] };

export const ROWS: readonly Row[] = [...textOf(PAGE).matchAll(/^\|[^|]*\| (.+\.) \| (.+) \| \[.+\) \| (.+) \|$/gm)].map(
  ([, words = "", commands = "", bugs = ""]) => ({
    words,
    commands: [...commands.matchAll(/`(.+?)`/g)].map(([, command = ""]) => command),
    bugs: bugs.split("; "),
  }),
);

/** Returns the files that test the row, as paths from the root of the project. */
export function testsOf({ words }: Row): string[] {
  const files = readdirSync(join(ROOT, "test/scenarios")).map((name) => `test/scenarios/${name}`);
  return files.filter((file) =>
    [...textOf(file).matchAll(/^requirement\(\s*"(.+?)"/gm)].some(([, beginning = ""]) => words.startsWith(beginning)),
  );
}

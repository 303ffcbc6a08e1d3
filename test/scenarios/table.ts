/** Reads the table of requirements in the manual, and runs a row's own commands under the row's own words. */

import { textOf } from "../documents/pages.js";
import { type Test, t } from "../tap.js";

export const PAGE = "docs/start/scenarios.md";

type Row = { words: string; commands: string[]; rules: { rule: string; path: string }[] };

export const ROWS: readonly Row[] = [...textOf(PAGE).matchAll(/^\|[^|]*\| (.+\.) \| (.+) \| (\[.+\)) \|$/gm)].map(
  ([, words = "", commands = "", rules = ""]) => ({
    words,
    commands: [...commands.matchAll(/`(.+?)`/g)].map(([, command = ""]) => command),
    rules: [...rules.matchAll(/\[(.+?)\]\(\.\.\/\.\.\/(.+?)\)/g)].map(([, rule = "", path = ""]) => ({ rule, path })),
  }),
);

/** Tests the row that begins with these words. `next` returns the row's commands in order, and the test must take them all. */
export function requirement(
  beginning: string,
  check: (t: Test, next: () => string) => Promise<void>,
  options: { skip?: string | false } = {},
): void {
  const [row, another] = ROWS.filter(({ words }) => words.startsWith(beginning));
  if (!row || another) throw new Error(`Exactly one row of ${PAGE} must begin with "${beginning}".`);
  t.test(`requirement: ${row.words}`, options, async (t) => {
    const left = [...row.commands];
    await check(t, () => {
      const command = left.shift();
      if (command === undefined) throw new Error("The row has no further command.");
      return command;
    });
    t.same(left, [], "every command of the row has run");
  });
}

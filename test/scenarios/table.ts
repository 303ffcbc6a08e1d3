/** Runs the commands of a row in the table of requirements, under the row's own words. */

import { type Test, t } from "../tap.js";
import { PAGE, ROWS } from "./rows.js";

/**
 * Tests the row that begins with these words. `next` returns the row's commands in order, and the test must take them all. The test
 * must also pass alone, because its mutants run without the other rows.
 */
export function requirement(
  beginning: string,
  check: (t: Test, next: () => string) => Promise<void>,
  options: { skip?: string | false } = {},
): void {
  const [row, another] = ROWS.filter(({ words }) => words.startsWith(beginning));
  if (!row || another) throw new Error(`Exactly one row of ${PAGE} must begin with "${beginning}".`);
  // A filter of tap writes `skip` into the options, which several rows may share.
  t.test(`requirement: ${row.words}`, { ...options }, async (t) => {
    const left = [...row.commands];
    await check(t, () => {
      const command = left.shift();
      if (command === undefined) throw new Error("The row has no further command.");
      return command;
    });
    t.same(left, [], "every command of the row has run");
  });
}

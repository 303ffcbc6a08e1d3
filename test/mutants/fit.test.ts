/** Every planted bug still fits the code, which changes: quick enough to be asked after each change of it. */

import { ROWS } from "../scenarios/rows.js";
import { t } from "../tap.js";
import { ALL } from "./all.js";
import { checkFit } from "./lab.js";
import { BUGS } from "./scenarios.js";

t.test("at least twenty bugs are planted", async (t) => {
  t.ok(ALL.length >= 20, `${ALL.length}`);
  t.equal(new Set(ALL.map(({ name }) => name)).size, ALL.length, "each has a name of its own");
});

t.test("every patch fits the code as it is now", async (t) => {
  for (const mutant of ALL) t.doesNotThrow(() => checkFit(mutant), mutant.name);
});

t.test("the table of requirements names each of its planted bugs once, and no other", async (t) => {
  t.same(ROWS.flatMap(({ bugs }) => bugs).sort(), Object.keys(BUGS).sort());
});

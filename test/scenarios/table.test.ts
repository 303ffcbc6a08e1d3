/** Each row of the table of requirements has a test in the short suite. */

import { textOf } from "../documents/pages.js";
import { t } from "../tap.js";
import { PAGE, ROWS, testsOf } from "./rows.js";

t.test("the short suite tests every row", async (t) => {
  t.equal(ROWS.length, textOf(PAGE).split("\n|").length - 3, "every line of the table is understood");
  t.equal(ROWS.length, 23);
  const listed = textOf("test/runner/short-suite.txt");
  for (const row of ROWS) t.equal(testsOf(row).filter((file) => listed.includes(file)).length, 1, row.words);
});

t.test("the exercises come before the table", async (t) => {
  const page = textOf(PAGE);
  t.ok(page.lastIndexOf("```console") < page.indexOf("\n|"));
});

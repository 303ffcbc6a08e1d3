/** Each row of the table of requirements has a test, and links to a comment that names its rule. */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT, textOf } from "../documents/pages.js";
import { t } from "../tap.js";
import { PAGE, ROWS } from "./table.js";

function commentsOf(path: string): string {
  const comments = textOf(path).match(/\/\*\*.*?\*\/|\/\/[^\n]*/gs) ?? [];
  return comments
    .join(" ")
    .replaceAll(/\s*\n\s*\*\s*/g, " ")
    .toLowerCase();
}

t.test("the short suite tests every row", async (t) => {
  t.equal(ROWS.length, textOf(PAGE).split("\n|").length - 3, "every line of the table is understood");
  const files = readdirSync(join(ROOT, "test/scenarios")).map((name) => `test/scenarios/${name}`);
  const sources = files.filter((file) => textOf("test/runner/short-suite.txt").includes(file)).map(textOf);
  const tested = [...sources.join("").matchAll(/^requirement\("(.+?)"/gm)].map(([, beginning = ""]) => beginning);
  t.same(
    ROWS.filter(({ words }) => !tested.some((beginning) => words.startsWith(beginning))),
    [],
  );
  t.equal(tested.length, 23);
});

t.test("each link leads to a comment that names the rule", async (t) => {
  for (const { words, rules } of ROWS) {
    t.ok(rules.length > 0, words);
    for (const { rule, path } of rules) t.ok(commentsOf(path).includes(rule.toLowerCase()), `${path}: ${rule}`);
  }
});

/** The manual agrees with `package.json` about the version and the scripts. */

import { VERSION } from "../../runtime/support/version.js";
import { allPages, textOf } from "../documents/pages.js";
import { t } from "../tap.js";

function mentions(pattern: RegExp): string[] {
  return [...new Set(allPages().flatMap((page) => textOf(page).match(pattern) ?? []))];
}

t.test("the changelog and the instructions name this version", async (t) => {
  t.equal(/^## (\d\S+)/m.exec(textOf("CHANGELOG.md"))?.[1], VERSION);
  t.same(mentions(/ayes-[\d.]+\.tgz/g), [`ayes-${VERSION}.tgz`]);
});

t.test("every script that a page names exists", async (t) => {
  const { scripts } = JSON.parse(textOf("package.json")) as { scripts: object };
  const named = mentions(/(?<=npm run )\w[\w:-]*/g);
  t.ok(named.includes("check"));
  t.same(
    named.filter((name) => !(name in scripts)),
    [],
  );
});

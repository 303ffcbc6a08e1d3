/** The built dashboard: the notices of the packages in it, and styles that the browsers it is built for know. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../documents/pages.js";
import { t } from "../tap.js";

const SOURCE = join(ROOT, "cli", "dashboard");
const BUILT = join(ROOT, "dist", "cli", "dashboard-page");

function filesIn(folder: string, end: RegExp): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => end.test(name));
  return names.map((name) => readFileSync(join(folder, name), "utf8"));
}

/** Packages whose code is in the page, with those that they need. */
function packages(): Set<string> {
  const imported = filesIn(SOURCE, /\.tsx?$/).flatMap((text) => [
    ...text.matchAll(/(?:from |import\()"((?:@[^"/]+\/)?[^."/][^"/]*)/g),
  ]);
  const found = new Set(imported.flatMap(([, name]) => name ?? []));
  for (const name of found) {
    const { dependencies = {} } = JSON.parse(readFileSync(join(ROOT, "node_modules", name, "package.json"), "utf8"));
    for (const needed of Object.keys(dependencies)) found.add(needed);
  }
  return found;
}

t.test("the licence of each package comes with the page", async (t) => {
  const notices = readFileSync(join(BUILT, "licenses.txt"), "utf8");
  t.ok(packages().has("@preact/signals-core"));
  for (const name of packages()) {
    const file = join(ROOT, "node_modules", name, "LICENSE");
    t.ok(existsSync(file) && notices.includes(readFileSync(file, "utf8").trim()), name);
  }
});

t.test("no style needs a newer Firefox than the build aims at", async (t) => {
  t.equal(filesIn(BUILT, /\.css$/).filter((text) => text.includes(":has(")).length, 0, ":has needs Firefox 121");
});

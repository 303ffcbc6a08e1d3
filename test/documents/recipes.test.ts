/** The recipes in the manual are files that `npm run examples` compiles and runs. */

import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { t } from "../tap.js";
import { linksIn, ROOT, textOf } from "./pages.js";

const PROJECTS = "test/examples/projects";
const INTEGRATIONS = readdirSync(join(ROOT, "docs/integrations")).map((name) => `docs/integrations/${name}`);
const PAGES = [
  ...INTEGRATIONS,
  "docs/guides/brokers.md",
  "docs/guides/keys.md",
  "docs/guides/uploads.md",
  "docs/operations/dashboard.md",
];
/** Tests, and the files that only tests use. */
const TEST_CODE =
  /\.test\.ts$|\bserver\.ts$|\/(?:harness|libraries|login|mails)\.ts$|\/(?:runtimes|dashboard)\/check\.ts$|\/going-on\//;

const recipes = filesIn(PROJECTS).filter((path) => path.endsWith(".ts") && !TEST_CODE.test(path));

for (const page of PAGES) {
  t.test(`each recipe in ${page} is a file, word for word`, async (t) => {
    const texts = recipes.map(textOf);
    const withoutFile = recipesIn(page).filter((code) => !texts.includes(code));
    t.same(withoutFile, []);
  });
}

t.test("the manual shows each recipe or links to it", async (t) => {
  const shown = PAGES.flatMap(recipesIn);
  const linked = PAGES.flatMap((page) => linksIn(page).map((target) => join(dirname(page), target)));
  const missing = recipes.filter((path) => !shown.includes(textOf(path)) && !linked.includes(path));
  t.ok(shown.length > 0);
  t.same(missing, []);
});

function recipesIn(page: string): string[] {
  return [...textOf(page).matchAll(/^```typescript\n(.*?)^```/gms)].map(([, code = ""]) => code);
}

/** Leaves out the installed packages and the folders of running tests. */
function filesIn(folder: string): string[] {
  return readdirSync(join(ROOT, folder), { withFileTypes: true })
    .filter(({ name }) => !/^(node_modules$|scratch-)/.test(name))
    .flatMap((entry) => (entry.isDirectory() ? filesIn(join(folder, entry.name)) : [join(folder, entry.name)]));
}

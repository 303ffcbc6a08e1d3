/** Links and pictures of all pages lead somewhere: to a file that exists, and to a heading that it has. */

import { existsSync, readdirSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { t } from "../tap.js";
import { filesBelow } from "../tree.js";
import { allPages, linksIn, ROOT, textOf, withoutBlocks } from "./pages.js";

/** What a heading is called in a link, as the places that show Markdown do it. */
function anchorsOf(page: string): Set<string> {
  const seen = new Map<string, number>();
  const anchors = withoutBlocks(textOf(page)).matchAll(/^#{1,6} (.+)$/gm);
  return new Set(
    [...anchors].map(([, heading = ""]) => {
      const text = heading.replace(/\[([^\]]*)\]\([^)]*\)/g, "$1").toLowerCase();
      const name = text
        .replace(/[^\p{L}\p{N}\s_-]/gu, "")
        .trim()
        .replaceAll(" ", "-");
      const times = seen.get(name) ?? 0;
      seen.set(name, times + 1);
      return times === 0 ? name : `${name}-${times}`;
    }),
  );
}

/** What is wrong with a link of a page; nothing if it leads somewhere. */
function flawOf(page: string, target: string): string | undefined {
  const [path = "", anchor] = target.split("#");
  const file = path === "" ? page : normalize(join(dirname(page), path));
  if (!existsSync(join(ROOT, file))) return `${page} links to ${target}, which does not exist`;
  if (anchor === undefined || anchorsOf(file).has(anchor)) return undefined;
  return `${page} links to ${target}: no such heading`;
}

t.test("every relative link", async (t) => {
  const relative = allPages().flatMap((page) => linksIn(page).map((target) => ({ page, target })));
  t.ok(relative.length > 50, `${relative.length} links`);
  t.same(
    relative.flatMap(({ page, target }) => flawOf(page, target) ?? []),
    [],
  );
});

t.test("the manual's index lists every page, and docs/ holds only pages and their pictures", async (t) => {
  const files = filesBelow(join(ROOT, "docs"));
  const pages = files.filter((name) => name.endsWith(".md") && name !== "README.md");
  t.same(linksIn("docs/README.md").sort(), pages.sort());
  const linked = new Set(allPages().flatMap((page) => linksIn(page).map((target) => join(dirname(page), target))));
  t.same(
    files.filter((name) => !name.endsWith(".md") && !(name.endsWith(".png") && linked.has(join("docs", name)))),
    [],
  );
});

t.test("pages of the manual that the source names exist", async (t) => {
  const sources = ["actors", "storage", "runtime", "cli", ".grafana"].flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })
      .filter((name) => /\.(tsx?|yml)$/.test(name))
      .map((name) => textOf(join(folder, name))),
  );
  const named = sources.flatMap((text) => text.match(/[\w./-]+\/[\w-]+\.md\b(#[\w-]+)?/g) ?? []);
  t.ok(named.length > 0);
  t.same(
    named.flatMap((target) => flawOf("README.md", target) ?? []),
    [],
  );
});

t.test("source files that the pages for contributors name exist", async (t) => {
  const sources = ["actors", "storage", "runtime", "cli", "test"].flatMap((folder) =>
    filesBelow(join(ROOT, folder)).map((name) => `/${folder}/${name}`),
  );
  const pages = allPages().filter((page) => /^docs\/architecture|^(actors|storage|runtime|cli|test)\//.test(page));
  const named = pages.flatMap((page) =>
    [...textOf(page).matchAll(/`([\w/.-]+\.ts)`/g)].map(([, file]) => ({ page, file })),
  );
  t.ok(named.length > 100, `${named.length} files`);
  t.same(
    named.filter(({ file }) => !sources.some((source) => source.endsWith(`/${file}`))),
    [],
  );
});

/** The pages that people read, and where they are. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { filesBelow } from "../tree.js";

export const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const OURS = /^(README\.md|CHANGELOG\.md|\.github|\.docker|docs|actors|storage|runtime|cli|test)$/;

/** Every Markdown file, by its path. */
export function allPages(): string[] {
  const tops = readdirSync(ROOT, { withFileTypes: true }).filter(({ name }) => OURS.test(name));
  return tops.flatMap((top) => {
    if (top.isFile()) return [top.name];
    return filesBelow(join(ROOT, top.name))
      .filter((name) => name.endsWith(".md"))
      .map((name) => `${top.name}/${name}`);
  });
}

export function textOf(page: string): string {
  return readFileSync(join(ROOT, page), "utf8");
}

/** Its links and pictures that lead to files beside it, or to headings. */
export function linksIn(page: string): string[] {
  const text = withoutBlocks(textOf(page)).replaceAll(/`[^`\n]*`/g, "");
  const links = [...text.matchAll(/!?\[[^\]]*\]\(([^)\s]+)\)/g)].map(([, target = ""]) => target);
  return links.filter((target) => !/^[a-z]+:/.test(target));
}

export function withoutBlocks(text: string): string {
  return text.replaceAll(/^```.*?^```/gms, "");
}

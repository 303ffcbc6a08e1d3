/** Turns the `ts` blocks of a page into programs. CONTRIBUTING.md describes the conventions. */

import { textOf } from "./pages.js";

/** A service keeps running until it is stopped, after it has printed. A program that prints nothing must end by itself. */
export type Program = { name: string; code: string; prints: string; isService: boolean };

export function programsIn(page: string): Program[] {
  const programs: string[] = [];
  for (const [, block = ""] of textOf(page).matchAll(/^```ts\n(.*?)^```/gms)) {
    programs.push(block.startsWith("import ") ? block : withFragment(programs.pop() ?? "", block));
  }
  return programs.map((code, index) => ({
    name: `${page.replaceAll(/\W/g, "-")}-${index + 1}`,
    code,
    prints: [...code.matchAll(/\/\/ => (.*)$/gm)].map(([, line]) => `${line}\n`).join(""),
    isService: code.includes("// => ") && (code.includes("SIGTERM") || !/\.close\(\)|await using/.test(code)),
  }));
}

/** Each fragment has its own scope, so two fragments can use the same names. */
function withFragment(program: string, fragment: string): string {
  const closesAt = program.search(/^await app\.close\(\);$/m);
  if (closesAt < 0) throw new Error(`this example needs a program above it that calls app.close():\n${fragment}`);
  return `${program.slice(0, closesAt)}{\n${fragment}}\n${program.slice(closesAt)}`;
}

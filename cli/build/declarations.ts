/** Keeps the declarations of internal modules out of the package. */

import { readFileSync, writeFileSync } from "node:fs";
import { posix } from "node:path";

const RELATIVE_IMPORT = /\b(?:from |import[ (])"(\.[^"]*)\.js"/g;

/** Writes an `.npmignore` that lets through only the declaration for `require`, and those that the entry imports, directly or not. */
export function selectDeclarations(compiled: URL, entry: string): void {
  const needed = new Set([entry.replace(/\.js$/, ".d.ts")]);
  for (const file of needed) {
    for (const [, target] of readFileSync(new URL(file, compiled), "utf8").matchAll(RELATIVE_IMPORT)) {
      needed.add(posix.join(posix.dirname(file), `${target}.d.ts`));
    }
  }
  needed.add("bundled/require/index.d.ts");
  writeFileSync(new URL(".npmignore", compiled), `*.d.ts\n${[...needed].map((file) => `!/${file}\n`).join("")}`);
}

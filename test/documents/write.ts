/** `npm run docs`: writes the tables of commands and error codes anew. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT, textOf } from "./pages.js";
import { codeTable, commandTable, withTable } from "./reference.js";

function writeTable(page: string, name: string, table: string): void {
  writeFileSync(join(ROOT, page), withTable(textOf(page), name, table));
}

writeTable("docs/reference/cli.md", "commands", commandTable());
writeTable("docs/reference/errors.md", "codes", codeTable());

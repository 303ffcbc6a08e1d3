/** Saves transactions as a page that plays them without a server: `--html FILE` of several commands. */

import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type Saved, savedPage } from "../diagram/saved.js";
import { orProblem } from "../terminal/problem.js";

/** The page without data, as the build leaves it beside the compiled commands. */
const PAGE = fileURLToPath(new URL("../dashboard-page/assets/saved.html", import.meta.url));

export function savePage(file: string, saved: Saved): void {
  const page = savedPage(readFileSync(PAGE, "utf8"), saved);
  orProblem(`cannot write ${file}`, () => writeFileSync(file, page));
  if (process.stderr.isTTY) process.stderr.write(`saved ${file}. Open it in a browser\n`);
}

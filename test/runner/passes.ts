/**
 * Prints the passes of `.ci/run`, one on each line: the PostgreSQL, and the arguments of the test runner.
 * The last line begins with `#`, and counts the files that do not run.
 */

import { passesOf, unaffectedFiles } from "./gate.js";
import { allFiles } from "./selection.js";

const runsAll = process.argv.includes("--all");
const leftOut = runsAll ? [] : unaffectedFiles(".");
const chosen = allFiles().filter((file) => !leftOut.includes(file));
for (const { postgres, options, files } of passesOf(chosen, runsAll)) console.log(postgres, ...options, ...files);
console.log(`# ${leftOut.length} expensive files wait for --all, because their subjects have not changed`);

/** Prints the passes of `.ci/run`, one on each line: the PostgreSQL, and the arguments of the test runner. README.md states the rules. */

import { sample } from "../sample.js";
import { allFiles, isLong, SHORT_CLUSTER_FILES, SHORT_SUITE } from "./selection.js";

/** Without `--all`, the newest PostgreSQL runs one of this many files of the short suite. */
const NEWEST_STRIDE = 6;
/** These files depend most on the version of PostgreSQL, so `--all` also runs them on the newest. */
const VERSIONED =
  /^test\/(contract\/|package\/|workload\/two-databases\.|runtime\/addons\/jobs\/tables\/tenant-sends\.)/;
/** With `--every-case`, these files give the model checker its larger bounds. */
const EXPLORER = /^test\/cli\/prove\/exploration\//;
/** The gate runs every long file of these folders, and a third of the other long files. */
const CORE =
  /^test\/(actors|storage|crash|contract|formats|releases|package|cli\/prove|runtime\/(cluster|nodes|engines|participants|transactions|server\/access))\//;

const files = allFiles().sort();
const isAll = process.argv.includes("--all");
const optional = files.filter((file) => isLong(file) && !CORE.test(file));
const taken = isAll ? optional : sample(optional, { stride: 3 });
console.log("debian", ...files.filter((file) => !optional.includes(file)), ...taken);
console.log("debian --late-commits", ...SHORT_CLUSTER_FILES);
if (isAll) {
  console.log("newest", ...files.filter((file) => SHORT_SUITE.includes(file) || VERSIONED.test(file)));
  console.log("debian --every-case", ...files.filter((file) => EXPLORER.test(file)));
} else console.log("newest", ...sample(SHORT_SUITE, { stride: NEWEST_STRIDE }));

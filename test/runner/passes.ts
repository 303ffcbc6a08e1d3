/** Prints the passes of `.ci/run`, one on each line: the PostgreSQL, and the arguments of the test runner. README.md states the rules. */

import { sample } from "../sample.js";
import { allFiles, SHORT_CLUSTER_FILES, SHORT_SUITE } from "./selection.js";

/** Without `--all`, the newest PostgreSQL runs one of this many files of the short suite. */
const NEWEST_STRIDE = 6;
/** These files depend most on the version of PostgreSQL, so `--all` also runs them on the newest. */
const VERSIONED =
  /^test\/(contract\/|package\/|workload\/two-databases\.|runtime\/addons\/jobs\/tables\/tenant-sends\.)/;
/** With `--every-case`, these files give the model checker its larger bounds. */
const EXPLORER = /^test\/cli\/prove\/exploration\//;

const files = allFiles();
console.log("debian", ...files);
console.log("debian --late-commits", ...SHORT_CLUSTER_FILES);
if (process.argv.includes("--all")) {
  console.log("newest", ...files.filter((file) => SHORT_SUITE.includes(file) || VERSIONED.test(file)));
  console.log("debian --every-case", ...files.filter((file) => EXPLORER.test(file)));
} else console.log("newest", ...sample(SHORT_SUITE, { stride: NEWEST_STRIDE }));

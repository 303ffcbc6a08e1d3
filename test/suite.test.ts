/** The time limit for long files: it skips only those, names them, and hides no failure. */

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import t from "tap";

const SUITE = fileURLToPath(new URL("./suite.js", import.meta.url));
const PASSES = 'console.log("# { total: 1, pass: 1 }");';
const FAILS = 'console.log("# { total: 1, fail: 1 }");';

const cwd = t.testdir({ "a.long.test.js": FAILS, "b.test.js": PASSES, "c.test.js": FAILS });
const run = (...words: string[]) => spawnSync(process.execPath, [SUITE, ...words], { cwd, encoding: "utf8" });

const late = run("--long-until=0", "a.long.test.js", "b.test.js");
t.equal(late.status, 0);
t.match(late.stdout, /^ok \d - a\.long\.test\.js # SKIP not begun within 0 s$/m);
t.match(late.stdout, "# { total: 2, pass: 1, skip: 1 }");
t.equal(run("--long-until=0", "c.test.js").status, 1, "a short file runs after the limit");
t.equal(run("--long-until=600", "a.long.test.js").status, 1, "a long file runs within the limit");

/** What the runner of the tests lets pass: nothing that Node complains of. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { t } from "../tap.js";
import { runFile } from "./test-file.js";

const HOLDS = 'import { test } from "node:test"; test("holds", () => {});';

t.test("a file whose statements hold fails all the same by what nobody handles or reads", async (t) => {
  const folder = t.testdir();
  const run = (name: string, more: string) => {
    const file = join(folder, `${name}.mjs`);
    writeFileSync(file, `${HOLDS} ${more}`);
    return runFile(file);
  };
  const [good, warned, rejected] = await Promise.all([
    run("good", ""),
    run("warned", "process.emitWarning('too many listeners');"),
    run("rejected", "setTimeout(() => Promise.reject(new Error('nobody listens')), 10);"),
  ]);
  t.match(good, { passed: true, totals: { pass: 1, fail: 0 } });
  t.match(warned, {
    passed: false,
    totals: { fail: 1 },
    output: /ended with code 0 and a warning: .*too many listeners/,
  });
  t.match(rejected, { passed: false, totals: { fail: 1 }, output: /nobody listens/ });
});

t.test("the warning of an experimental feature fails a file", async (t) => {
  const file = join(t.testdir(), "experimental.mjs");
  writeFileSync(file, `${HOLDS} process.emitWarning("WASI is an experimental feature", "ExperimentalWarning");`);
  t.match(await runFile(file), { passed: false });
});

/** Run or imported, puts the library of the tests into one file, where they find it first: each of them loads it. */

import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const PLACE = fileURLToPath(new URL("../node_modules/tap", import.meta.url));
const INSTALLED = dirname(createRequire(new URL("../../../package.json", import.meta.url)).resolve("tap/package.json"));

/**
 * To know the test whose error it is, the library has hooks on all promises, which slow down what is tested. Tests of a file
 * run one after the other, so it is the last that has begun.
 */
const WITHOUT_HOOKS = [
  ["createHook(hookMethods)", "{ enable() {}, disable() {} }"],
  [
    "const currentDomain = () => domains.get(executionAsyncId())",
    "const currentDomain = () => [...domains.values()].at(-1)",
  ],
] as const;

const { version } = JSON.parse(readFileSync(join(INSTALLED, "package.json"), "utf8")) as { version: string };
const described = JSON.stringify({ name: "tap", version, type: "module", exports: "./index.js", WITHOUT_HOOKS });
if (!isCurrent()) await gather();

function isCurrent(): boolean {
  const file = join(PLACE, "package.json");
  return existsSync(file) && readFileSync(file, "utf8") === described;
}

async function gather(): Promise<void> {
  const { rolldown } = await import("rolldown");
  const made = `${PLACE}-${process.pid}`;
  const plugins = [{ name: "without-hooks", transform: withoutHooks }];
  const build = await rolldown({ cwd: INSTALLED, input: "dist/esm/index.js", platform: "node", plugins });
  await build.write({ dir: made, format: "esm" });
  await build.close();
  writeFileSync(join(made, "package.json"), described);
  mkdirSync(dirname(PLACE), { recursive: true });
  rmSync(PLACE, { recursive: true, force: true });
  renameSync(made, PLACE);
}

function withoutHooks(code: string, id: string): string {
  if (!/async-hook-domain.dist.mjs.index\.js$/.test(id)) return code;
  return WITHOUT_HOOKS.reduce((text, [find, put]) => {
    if (!text.includes(find)) throw new Error(`${id} has no ${find}`);
    return text.replace(find, put);
  }, code);
}

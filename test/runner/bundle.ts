/**
 * Copies the compiled tests to `dist/suite`, next to one bundle of the product that they all share. README.md says what that saves.
 * Each module still exists once in a process.
 */

import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve, sep } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { digestOf, MADE_OF } from "../../runtime/support/entry-files.js";
import { replaceFile } from "../../storage/system.js";

const COMPILED = new URL("../../", import.meta.url);
const DIST = fileURLToPath(COMPILED);
const BUNDLED = join(DIST, "suite");
/** These files test the runner, the build or the compiled modules themselves, so they run where the compiler has put them. */
const UNBUNDLED = /^test\/([^/]+\.test\.js$|runner\/|package\/.*\.test\.js$|mutants\/)/;
/** Each of these modules forms a chunk with what it imports, unless an earlier chunk has that already. */
const CHUNKS = [
  "runtime/client.js",
  // Many tests import one of these three, and would otherwise load a large chunk for it.
  "cli/terminal/polling.js",
  "runtime/support/entry-files.js",
  "runtime/network/etcd/client.js",
  "runtime/open-embedded.js",
  "runtime/server/http/server.js",
  "cli/statements/session.js",
  "cli/program.js",
];
const IMPORT = /(?:from |import ?\(?)"(\.[^"]+\.js)"/g;
/** A test finds files from its original place. Only it and the programs next to it start from the copy, where they start faster. */
const PLACE = /(?<!URL\("(?:\.\/)?[\w-]+\.js", |URL\(|fileURLToPath\()import\.meta\.url/g;

/** Returns the file to start for a compiled test. `bundleTests` must have run. */
export function bundledTest(compiled: string): string {
  const copy = join(BUNDLED, relative(DIST, compiled));
  return existsSync(copy) ? copy : compiled;
}

/** Does nothing if the bundle matches the compiled code. */
export async function bundleTests(): Promise<void> {
  const notes = readFileSync(join(DIST, ".build", "test.tsbuildinfo"));
  const digest = createHash("sha256").update(DIST).update(digestOf(COMPILED)).update(notes).digest("hex");
  if (existsSync(join(BUNDLED, MADE_OF)) && readFileSync(join(BUNDLED, MADE_OF), "utf8") === digest) return;
  const made = `${BUNDLED}-${process.pid}`;
  await bundleProduct(copyTests(made), made);
  writeFileSync(join(made, MADE_OF), digest);
  // Another run may be loading modules, so the folder is missing only between two renames.
  if (existsSync(BUNDLED)) replaceFile(BUNDLED, `${made}-old`);
  replaceFile(made, BUNDLED);
  rmSync(`${made}-old`, { recursive: true, force: true });
}

/** Returns the modules of the product that the tests import. */
function copyTests(target: string): string[] {
  const imported = new Set<string>();
  for (const name of readdirSync(join(DIST, "test"), { recursive: true, encoding: "utf8" })) {
    const file = join(DIST, "test", name);
    const module = moduleOf(file);
    // The compiler keeps the output of a source that was deleted.
    const hasSource = existsSync(join(DIST, "..", module.replace(/\.js$/, ".ts")));
    const isLibrary = module.startsWith("test/node_modules/tap/") && /\.js(on)?$/.test(module);
    if (!isLibrary && (!module.endsWith(".js") || !hasSource || UNBUNDLED.test(module))) continue;
    const code = readFileSync(file, "utf8");
    for (const [, path = ""] of code.matchAll(IMPORT)) imported.add(moduleOf(resolve(dirname(file), path)));
    mkdirSync(dirname(join(target, module)), { recursive: true });
    writeFileSync(join(target, module), isLibrary ? code : code.replaceAll(PLACE, () => urlOf(file)));
  }
  return [...imported].filter((module) => /^(actors|storage|runtime|cli)\//.test(module) && existsSync(DIST + module));
}

/** Each of `modules` becomes a small file at its usual path, which exports its part of a chunk. */
async function bundleProduct(modules: readonly string[], dir: string): Promise<void> {
  const { rolldown } = await import("rolldown");
  const build = await rolldown({
    input: Object.fromEntries(modules.map((module) => [module.replace(/\.js$/, ""), join(DIST, module)])),
    platform: "node",
    external: /^(?![A-Z]:\\)[\w@#]/,
    treeshake: false,
    // The product finds its programs and pages from the place of each module.
    plugins: [{ name: "places", transform: (code, id) => code.replaceAll("import.meta.url", () => urlOf(id)) }],
  });
  const groups = CHUNKS.map((module, place) => ({
    name: `chunk${place}`,
    test: (id: string) => moduleOf(id) === module,
    priority: CHUNKS.length - place,
  }));
  await build.write({ dir, codeSplitting: { groups }, minifyInternalExports: false, comments: false });
  await build.close();
}

function moduleOf(file: string): string {
  return relative(DIST, file).replaceAll(sep, "/");
}

function urlOf(file: string): string {
  return JSON.stringify(pathToFileURL(file).href);
}

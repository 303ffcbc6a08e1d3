/** Run or imported, puts all programs that we ship into few files, unless they are made of what is here. */

import { chmodSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { isAbsolute, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import type { OutputOptions, Plugin } from "rolldown";
import { bundleName, bundlesOf, digestOf, isCurrent, MADE_OF } from "../../runtime/support/entry-files.js";
import { VERSION } from "../../runtime/support/version.js";
import { removePath, replaceFile } from "../../storage/system.js";
import { selectDeclarations } from "./declarations.js";
import { includedLicences, isIncluded } from "./included-packages.js";
import { chunksLoadedOnce, honoForSandboxes, requiredOnDemand, writeCommonjsEntry } from "./require-entry.js";
import { traceableLmdb } from "./traceable-lmdb.js";

const COMPILED = new URL("../../", import.meta.url);
const FOLDER = fileURLToPath(COMPILED);
const CLIENT = "runtime/client.js";
const SHELL = "cli/main.js";
/** Comes before all that the shell loads. */
const VERSIONS = "runtime/support/node-version.js";
/** What runs together shares its modules. */
const PROGRAMS = [
  [
    "runtime/nodes/hosts/thread-entry.js",
    "runtime/nodes/hosts/process-entry.js",
    "runtime/cluster/examiner/examiner-entry.js",
    "runtime/cluster/data-folder/open-nodes-entry.js",
  ],
  // Jest gets this form of the library. A bundle of its own would add 2 MB to the package.
  [SHELL, CLIENT, "cli/prove/bench/worker.js", "cli/prove/simulation/many-worker.js"],
  [VERSIONS],
];

/** A user of the shell wants the reason, and not where it was thrown. */
const GREETING = `try {
	require("./${bundleName(VERSIONS)}");
} catch ({ message }) {
	console.error("error: " + message);
	process.exit(2);
}`;

/**
 * Lets Node keep what it has compiled beside the bundles, if it may write there: that saves a third of the time
 * to load them. It takes nothing that was made of other code or by another Node. Deno lacks the function.
 */
const KEPT = "compiled";
const KEEPING = `require("node:module").enableCompileCache?.(require("node:path").join(__dirname, "..", "${KEPT}"));`;

/** How modules are put together, and how they then find the files that lay beside them. */
type Form = { output: OutputOptions; placeOf(module: string): string };

/** They load faster when they are required, as do packages. */
const PROGRAM: Form = {
  output: { format: "cjs", entryFileNames: "[name].cjs", chunkFileNames: "[name]-[hash].cjs" },
  placeOf: (module) => `new URL("../${module}", import.meta.url).href`,
};

/**
 * Users put it into bundles of their own, which take ES modules only without \`require\`. There no file is beside it, and
 * other bundlers must not look for one: so its place is told by a function that they do not know.
 */
const LIBRARY: Form = {
  output: {
    format: "es",
    entryFileNames: "[name].js",
    chunkFileNames: "[name]-[hash].js",
    // Names that no module has.
    intro: 'const $here = import.meta.url;\nconst $placeOf = (module) => $here && new URL("../" + module, $here).href;',
  },
  placeOf: (module) => `$$placeOf("${module}")`,
};

const REAL_TIMERS = fileURLToPath(new URL("../../runtime/async/real-timers.js", import.meta.url));
const TIMER_NAMES = ["Timeout", "Interval", "Immediate"].flatMap((kind) => [`set${kind}`, `clear${kind}`]);
/** The globals that fake timers replace, and the exports that the library uses in their place. */
const REAL_GLOBALS: Record<string, [string, string]> = {
  ...Object.fromEntries([...TIMER_NAMES, "queueMicrotask"].map((name) => [name, [REAL_TIMERS, name]])),
  "performance.now": [REAL_TIMERS, "now"],
};
const TIMER_PROMISES = "node:timers/promises";
const REAL_PROMISES = "\0real-timer-promises";

/** The bundles contain the code of some packages, so they are also outdated when the lock file differs from this copy. */
const BUNDLED_LOCK = join(FOLDER, ".build", "bundled-lock");
const lock = readFileSync(new URL("../package-lock.json", COMPILED), "utf8");

if (!isCurrent(COMPILED) || !existsSync(BUNDLED_LOCK) || readFileSync(BUNDLED_LOCK, "utf8") !== lock) {
  await bundleAll();
  writeFileSync(BUNDLED_LOCK, lock);
}

async function bundleAll(): Promise<void> {
  const [made, place] = [`${FOLDER}bundled-${process.pid}`, fileURLToPath(bundlesOf(COMPILED))];
  const digest = digestOf(COMPILED);
  // One after the other, the bundles take two thirds of the memory.
  for (const entries of PROGRAMS) await bundle(entries, made, PROGRAM);
  await bundle([CLIENT], made, LIBRARY);
  writeCommonjsEntry(made);
  // In a checkout, npx makes the command executable only on its first use, and each build replaces the file.
  chmodSync(join(made, bundleName(SHELL)), 0o755);
  writeFileSync(join(made, "licenses.txt"), includedLicences());
  selectDeclarations(COMPILED, CLIENT);
  writeFileSync(join(made, MADE_OF), digest);
  rmSync(join(FOLDER, KEPT), { recursive: true, force: true, maxRetries: 3 });
  // Whoever begins a node meanwhile finds the bundles whole.
  removePath(place);
  replaceFile(made, place);
}

async function bundle(entries: readonly string[], dir: string, { output, placeOf }: Form): Promise<void> {
  // Otherwise the bundler's allocator keeps 50 MB that it has freed.
  process.env.MIMALLOC_PURGE_DELAY = "0";
  const { rolldown } = await import("rolldown");
  // Only the library runs in the application's thread, where a test can install fake timers.
  const hasRealTimers = entries.includes(CLIENT);
  const input = Object.fromEntries(entries.map((entry) => [nameOf(entry), entry]));
  const build = await rolldown({
    cwd: FOLDER,
    input,
    platform: "node",
    // A comment with the path of each module would add 100 kB to the package.
    experimental: { attachDebugInfo: "none" },
    plugins: [
      ...(hasRealTimers ? [realTimerPromises()] : []),
      dependencies(output),
      constantVersion(),
      ...(output.format === "cjs" ? [traceableLmdb(), requiredOnDemand(join(FOLDER, "runtime"))] : []),
      ...(entries.includes(SHELL) ? [chunksLoadedOnce(nameOf(CLIENT)), honoForSandboxes()] : []),
      places(placeOf),
      ...(output.format === "cjs" ? [compactPackages()] : []),
    ],
    ...(hasRealTimers && { transform: { inject: REAL_GLOBALS } }),
  });
  const banner = ({ name, isEntry }: { name: string; isEntry: boolean }) => {
    if (!isEntry || name === nameOf(CLIENT) || name === nameOf(VERSIONS)) return "";
    return name === nameOf(SHELL) ? `${GREETING}\n${KEEPING}` : KEEPING;
  };
  await build.write({ dir, ...output, banner, comments: { jsdoc: false } });
  await build.close();
}

/** The chunks of three large packages lose their whitespace, which would add 150 kB to the package. All names stay. */
function compactPackages(): Plugin {
  return {
    name: "compact-packages",
    async generateBundle(_, files) {
      const { minifySync } = await import("rolldown/utils");
      for (const file of Object.values(files)) {
        if (
          file.type === "chunk" &&
          file.moduleIds.some((id) => /node_modules.(node-forge|pino|prom-client)\b/.test(id))
        )
          file.code = minifySync(file.fileName, file.code, { compress: false, mangle: false }).code;
      }
    },
  };
}

function nameOf(module: string): string {
  return bundleName(module).replace(/\.cjs$/, "");
}

/** Keeps Node's modules and the dependencies outside. An ES module has no `require`, so there it becomes an import. */
function dependencies({ format }: OutputOptions): Plugin {
  const required = "\0required:";
  return {
    name: "dependencies",
    resolveId: (id, importer, { kind }) => {
      if (importer === undefined || /^[.\0]/.test(id) || isAbsolute(id) || isIncluded(id)) return undefined;
      return format === "es" && kind === "require-call" ? required + id : { id, external: true };
    },
    load: (id) => {
      if (!id.startsWith(required)) return undefined;
      const name = id.slice(required.length);
      // An import of `process` reads all its properties, and so opens the application's standard input.
      return name === "process" ? "module.exports = process;" : `import * as all from "${name}"; module.exports = all;`;
    },
  };
}

function constantVersion(): Plugin {
  const module = fileURLToPath(new URL("../../runtime/support/version.js", import.meta.url));
  return { name: "version", load: (id) => (id === module ? `export const VERSION = "${VERSION}";` : undefined) };
}

/** Modules find files by where they stand themselves, not by where the bundle stands. */
function places(placeOf: Form["placeOf"]): Plugin {
  const transform = (code: string, id: string) => {
    // The bundler has one of its own.
    if (!id.startsWith(FOLDER)) return code;
    const module = relative(FOLDER, id).split(sep).join("/");
    return code.replaceAll("import.meta.url", placeOf(module));
  };
  return { name: "places", transform };
}

/** Redirects the library's imports of `node:timers/promises` to the functions that `real-timers.ts` has saved. */
function realTimerPromises(): Plugin {
  const exports = "promisedTimeout as setTimeout, promisedImmediate as setImmediate";
  return {
    name: "real-timer-promises",
    resolveId: (id, importer) => {
      if (id !== TIMER_PROMISES) return undefined;
      return importer === REAL_TIMERS ? { id, external: true } : REAL_PROMISES;
    },
    load: (id) => (id === REAL_PROMISES ? `export { ${exports} } from ${JSON.stringify(REAL_TIMERS)};` : undefined),
  };
}

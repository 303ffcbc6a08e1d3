/** Writes what `require("ayes")` finds in a loader that does not know the export condition `module-sync`. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Plugin } from "rolldown";

/**
 * Only a sandbox such as Jest's, whose loader belongs to another realm, gets the CommonJS bundle. Anywhere else, a second copy of the
 * library would break `instanceof` and the registries of the process.
 * Bundlers and file tracers do not follow the computed name, so they too see only the ES module.
 */
const ENTRY = `const isSandbox = (from) => typeof from.require === "function" && !(from.require instanceof Function);
const load = (from, name) => from.require(name);
module.exports = isSandbox(module) ? load(module, "./runtime-client.cjs") : require("./runtime-client.js");
`;

export function writeCommonjsEntry(folder: string): void {
  writeFileSync(join(folder, "require.cjs"), ENTRY);
  // TypeScript reads a declaration as CommonJS if its package has no type. Turbopack would refuse this syntax in a `.d.cts` file.
  const types = join(folder, "require");
  mkdirSync(types);
  writeFileSync(join(types, "package.json"), "{}\n");
  writeFileSync(join(types, "index.d.ts"), 'export * from "../../runtime/client.js";\n');
}

/** These packages load Hono, which is only an ES module. */
const HONO = ["hono", "hono/streaming", "@hono/node-server", "@hono/node-server/utils/response"];
const HONO_COPY = "hono-for-jest.cjs";

/** Jest cannot require an ES module without an option. So a sandbox gets a copy of Hono, and every real server gets the installed package. */
export function honoForSandboxes(): Plugin {
  const ofPackage = /\brequire\("([^"]+)"\)/g;
  const choice = (call: string, name: string): string =>
    HONO.includes(name) ? `(module.require instanceof Function ? ${call} : require("./${HONO_COPY}"))` : call;
  return {
    name: "hono-for-sandboxes",
    renderChunk: (code) => code.replaceAll(ofPackage, choice),
    async writeBundle({ dir = "" }) {
      const { build } = await import("rolldown");
      const source = HONO.map((name) => `export * from "${name}";`).join("\n");
      const entry: Plugin = {
        name: "entry",
        resolveId: (id) => (id === "entry" ? id : undefined),
        load: (id) => (id === "entry" ? source : undefined),
      };
      const output = {
        file: join(dir, HONO_COPY),
        format: "cjs",
        codeSplitting: false,
        minify: true,
        comments: false,
      } as const;
      await build({
        input: "entry",
        platform: "node",
        plugins: [entry],
        experimental: { attachDebugInfo: "none" },
        output,
      });
    },
  };
}

/** Jest cannot run `import()` without an option, so the library requires the packages that it loads on demand. */
export function requiredOnDemand(library: string): Plugin {
  const ofPackage = /\bimport\((name|"[^."][^"]*")\)/g;
  return {
    name: "required-on-demand",
    transform: (code, id) =>
      id.startsWith(library) ? code.replaceAll(ofPackage, "(async () => require($1))()") : code,
  };
}

/**
 * After `jest.resetModules()`, a chunk that loads on demand would get a second copy of all others, and so another `AyesError`.
 * The chunks therefore find each other in a global table, which Jest discards with the test file.
 */
export function chunksLoadedOnce(library: string): Plugin {
  const table = "const $chunks = (globalThis[Symbol.for(__dirname)] ??= {});\n";
  const ofChunk = /\brequire\(("\.\/[^"]+\.cjs")\)/g;
  return {
    name: "chunks-loaded-once",
    renderChunk: (code, { name, isEntry }) =>
      isEntry && name !== library ? undefined : table + code.replaceAll(ofChunk, "($$chunks[$1] ??= $&)"),
  };
}

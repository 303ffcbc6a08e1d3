/** Makes lmdb and its binary visible to deployment tools that ship only what is required by name, such as the tracer of Next.js. */

import { readFileSync } from "node:fs";
import type { Plugin } from "rolldown";

const HIDDEN = 'createRequire(import.meta.url)("lmdb")';
/** The builds for Node-API, which work with every version of Node. */
const BINARIES = ["node.napi.node", "node.napi.glibc.node", "node.napi.musl.node"];

export function traceableLmdb(): Plugin {
  return {
    name: "traceable-lmdb",
    transform: (code) => code.replaceAll(HIDDEN, 'require("lmdb")'),
    renderChunk: (code) => (code.includes('require("lmdb")') ? `${code}\n${binaryHints()}` : undefined),
  };
}

/** lmdb computes the name of its binary. This function names each candidate, and the native package for ACLs. It is never called. */
function binaryHints(): string {
  const manifest = readFileSync(new URL("../../../node_modules/lmdb/package.json", import.meta.url), "utf8");
  const packages = Object.keys(JSON.parse(manifest).optionalDependencies);
  const files = packages.flatMap((name) => [name, ...BINARIES.map((binary) => `${name}/${binary}`)]);
  const lines = [...files, "@napi-rs/xattr"].map((file) => `\ttry { require(${JSON.stringify(file)}); } catch {}\n`);
  return `exports.$lmdbBinaries = () => {\n${lines.join("")}};\n`;
}

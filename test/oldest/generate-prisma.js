/** Generates a Prisma client that runs on Prisma's WebAssembly engine. The native engines are not in the npm registry. */

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";

const CLIENT = "node_modules/.prisma/client";
// Prisma downloads no engine whose variable names an existing file, and `generate` works without these engines.
const engines = { PRISMA_QUERY_ENGINE_LIBRARY: "schema.prisma", PRISMA_SCHEMA_ENGINE_BINARY: "schema.prisma" };
const env = { ...process.env, ...engines, CHECKPOINT_DISABLE: "1" };
execFileSync(process.execPath, ["node_modules/prisma/build/index.js", "generate"], { env, stdio: "inherit" });

// Prisma's own loaders import the engine in a way that only edge runtimes support.
const loader = 'module.exports = new WebAssembly.Module(require("fs").readFileSync(__dirname + "/query_engine_bg.wasm"));';
writeFileSync(`${CLIENT}/node-loader.cjs`, loader);
const manifest = JSON.parse(readFileSync(`${CLIENT}/package.json`, "utf8"));
manifest.imports["#wasm-engine-loader"] = "./node-loader.cjs";
writeFileSync(`${CLIENT}/package.json`, JSON.stringify(manifest));

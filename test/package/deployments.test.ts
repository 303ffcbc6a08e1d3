/** A deployment that finds its packages in an unusual way works, and one that lacks a package names it. */

import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { ROOT } from "../documents/pages.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

const APPLICATION = `
  import { open } from "ayes";
  for (const hosts of ["threads", "processes"]) {
    try {
      await use(await open({ data: hosts, hosts, replicas: 1, aborts: "throw" }));
    } catch ({ code, message }) {
      console.log(code + ": " + message);
    }
  }
  async function use(app) {
    await app.put("a", 1);
    for await (const _ of app.backup());
    await app.close();
    console.log("committed");
  }`;

/** Like Yarn's hook, this one is the only way to find lmdb, and it resolves "pnpapi" to itself. */
const HOOK = `
  const Module = require("node:module");
  const resolve = Module._resolveFilename;
  const special = { pnpapi: __filename, lmdb: require.resolve(${JSON.stringify(join(ROOT, "node_modules/lmdb/dist/index.cjs"))}) };
  Module._resolveFilename = (request, ...rest) => special[request] ?? resolve.call(Module, request, ...rest);
  process.versions.pnp = "3";`;

/** Returns a folder with the package, and with all that `open` needs except lmdb. */
function deployWithoutLmdb(t: Test): string {
  const folder = temporaryFolder(t);
  for (const path of ["package.json", "dist/bundled"])
    cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  mkdirSync(join(folder, "node_modules"));
  for (const name of ["@opentelemetry", "ajv", "ajv-formats", "comlink", "croner", "msgpackr", "ulid"])
    symlinkSync(join(ROOT, "node_modules", name), join(folder, "node_modules", name), "junction");
  writeFileSync(join(folder, "app.mjs"), APPLICATION);
  return folder;
}

async function linesOf(cwd: string, flags: string[] = []): Promise<string[]> {
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, "app.mjs"], { cwd });
  return stdout.trim().split("\n");
}

t.test("a missing lmdb is named at the first attempt to start a node", async (t) => {
  const named =
    /^invalid: Ayes cannot load the package "lmdb" \(Cannot find module 'lmdb'\).*outputFileTracingIncludes/;
  t.match(await linesOf(deployWithoutLmdb(t)), [named, named]);
});

t.test("a missing module of a node is named at the first attempt to start it", async (t) => {
  const folder = deployWithoutLmdb(t);
  const bundles = join(folder, "dist/bundled");
  for (const name of readdirSync(bundles)) if (name.startsWith("start-and-replay-")) rmSync(join(bundles, name));
  const named = /^invalid: Ayes cannot load its own modules \(Cannot find module '\.\/start-and-replay-/;
  t.match(await linesOf(folder), [named, named]);
});

t.test("under Yarn Plug'n'Play, the nodes and the backup load the hook too", async (t) => {
  const folder = deployWithoutLmdb(t);
  writeFileSync(join(folder, ".pnp.cjs"), HOOK);
  t.same(await linesOf(folder, ["--require", "./.pnp.cjs"]), ["committed", "committed"]);
});

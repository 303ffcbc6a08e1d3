/** `join`, `connect` and `open` from CommonJS, on Bun and Deno, and in a bundle. */

import { copyFileSync, existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { describe, expect, test } from "vitest";
import { sample } from "../../../sample.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { ORDERS, run, startCluster, TIMEOUT_MS, temporaryFolder, usePostgres } from "../harness.js";

const CHECK = "runtimes/check.ts";
const WORKS = { status: 0, output: expect.stringMatching(/^tea paid$/m) };

/** Without install scripts, the executable stays in the package for this platform. */
function executable(scope: string, path: string): string {
  const candidates = readdirSync(`node_modules/${scope}`).map((name) => join("node_modules", scope, name, path));
  return candidates.find(existsSync) ?? path;
}

describe.skipIf(NO_POSTGRES)("runtimes", { timeout: TIMEOUT_MS }, () => {
  const createDatabase = usePostgres();

  async function runEach(command: string[], moreEnv = {}) {
    const env = { ...(await createDatabase(ORDERS)).env, AYES_URL: await startCluster(), ...moreEnv };
    const runWith = (ENTRY: string) => run(command, { ...env, ENTRY });
    return { join: await runWith("join"), connect: await runWith("connect"), open: await runWith("open") };
  }

  test("CommonJS, compiled by TypeScript", async () => {
    const folder = temporaryFolder("scratch-");
    copyFileSync(CHECK, join(folder, "check.cts"));
    const options = ["--ignoreConfig", "--module", "nodenext", "--types", "node", join(folder, "check.cts")];
    expect(await run(["../../../node_modules/.bin/tsc", ...options])).toEqual({ status: 0, output: "" });
    const results = await runEach([process.execPath, join(folder, "check.cjs")]);
    expect(results).toEqual({ join: WORKS, connect: WORKS, open: WORKS });
  });

  test("Bun", async () => {
    const bun = executable("@oven", "bin/bun");
    const results = await runEach([bun, "--no-install", CHECK], { BUN_RUNTIME_TRANSPILER_CACHE_PATH: "0" });
    expect(results).toEqual({ join: WORKS, connect: WORKS, open: WORKS });
  });

  test("Deno", async () => {
    const command = [executable("@deno", "deno"), "run", "--allow-all", "--no-lock", "--cached-only", CHECK];
    const results = await runEach(command, { DENO_DIR: temporaryFolder() });
    expect(results).toEqual({ join: WORKS, connect: WORKS, open: WORKS });
  });

  test.for(sample(["cjs", "esm"] as const))("esbuild, format %s", async (format) => {
    const bundle = (folder: string, external: string[]) => {
      const outfile = join(folder, format === "cjs" ? "bundle.cjs" : "bundle.mjs");
      buildSync({ entryPoints: [CHECK], bundle: true, platform: "node", format, outfile, external, logLevel: "error" });
      return [process.execPath, outfile];
    };
    // `pg` calls `require`, which an ES module lacks. The CommonJS bundle runs where no package is installed.
    const whole = format === "cjs" ? bundle(temporaryFolder(), []) : bundle(temporaryFolder("scratch-"), ["pg"]);
    const refused = { status: 1, output: expect.stringMatching(/^failed with invalid/m) };
    expect(await runEach(whole)).toEqual({ join: WORKS, connect: WORKS, open: refused });
    const external = bundle(temporaryFolder("scratch-"), ["ayes", "pg"]);
    expect(await runEach(external)).toEqual({ join: WORKS, connect: WORKS, open: WORKS });
  });
});

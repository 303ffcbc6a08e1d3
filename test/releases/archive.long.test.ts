/** An upgrade from 0.6.0, a rollback from an archive that is unpacked over the same folder, and a second upgrade. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { MAIN } from "../cli/ayes.js";
import { NO_HISTORY, releasedPackage } from "../runtime/released.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

const run = promisify(execFile);

for (const membership of ["all", "up-set"]) {
  t.test(`each step keeps its data with the membership ${membership}`, { skip: NO_HISTORY }, async (t) => {
    const old = join(await releasedPackage("0.6.0"), "dist/bundled/cli-main.cjs");
    const cwd = temporaryFolder(t);
    const names = ["archived", "upgraded", "restored", "rolled-back", "again"];
    /** Writes a key, and resolves with the names that exist. The large values make the storage grow. */
    const write = async (main: string, name: string) => {
      const large = name === "upgraded" ? Array(24).fill(`put filler ${"x".repeat(100_000)}`) : [];
      const statements = [...large, `put ${name} 1`].map((statement) => `tx --deadline 60000 ${statement}`);
      const words = [main, "--data", "data", "--port", "0", "--replicas", "2", "--membership", membership];
      const running = run(process.execPath, words, { cwd, env: {} });
      running.child.stdin?.end([...statements, "keys", ""].join("\n"));
      const lines = (await running).stdout.split("\n");
      return names.filter((known) => lines.some((line) => line.replaceAll('"', "") === known));
    };
    const unpack = () => run("tar", ["-xf", "archive.tar"], { cwd });

    await write(old, "archived");
    await run("tar", ["-cf", "archive.tar", "data"], { cwd });
    t.same(await write(MAIN, "upgraded"), ["archived", "upgraded"]);
    await unpack();
    t.same(await write(MAIN, "restored"), ["archived", "restored"], "this version opens the archive");
    await unpack();
    t.same(await write(old, "rolled-back"), ["archived", "rolled-back"], "0.6.0 opens the archive");
    for (const _ of ["the second upgrade", "its next start"])
      t.same(await write(MAIN, "again"), ["archived", "rolled-back", "again"]);
  });
}

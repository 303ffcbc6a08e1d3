/** Our types for payloads depend on how the compiler treats type parameters, so an old compiler checks the same programs as the build. */

import { spawnSync } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { ROOT } from "../documents/pages.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { NO_LIBRARIES, PACKAGE } from "./libraries.js";

const COMPILER = fileURLToPath(new URL("node_modules/typescript/bin/tsc", PACKAGE));
const PROGRAMS = ["generic.ts", "payloads.ts"];

t.test("TypeScript 5.2 compiles the programs against our declarations", { skip: NO_LIBRARIES }, async (t) => {
  const folder = temporaryFolder(t);
  // Only in an installed package does the compiler refuse to emit the name of a type that is not exported.
  const installed = join(folder, "node_modules", "ayes");
  for (const path of ["package.json", "dist/actors", "dist/storage", "dist/runtime"])
    cpSync(join(ROOT, path), join(installed, path), { recursive: true });
  writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module" }));
  for (const name of PROGRAMS) {
    const text = readFileSync(join(ROOT, "test", "package", "types", name), "utf8");
    writeFileSync(join(folder, name), text.replace("../../../runtime/client.js", "ayes"));
  }
  const command = [COMPILER, "--declaration", "--strict", "--target", "esnext", "--module", "nodenext", ...PROGRAMS];
  const { status, stdout, stderr } = spawnSync(process.execPath, command, { cwd: folder, encoding: "utf8" });
  t.same({ status, stdout, stderr }, { status: 0, stdout: "", stderr: "" });
});

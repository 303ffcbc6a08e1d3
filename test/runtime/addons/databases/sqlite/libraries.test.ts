/** `sqlite(path)` uses the library that the application has loaded, and does not guess between two. */

import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { NO_SQLITE } from "../../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { type Test, t } from "../../../../tap.js";

const LIBSQL = dirname(createRequire(import.meta.url).resolve("libsql"));
const MODULES = dirname(LIBSQL);
const CLIENT = import.meta.resolve("../../../../../runtime/client.js");

/** Runs an application that has loaded two installed copies of libsql. They are one library if they share their native code. */
async function runWithCopy(t: Test, native: "shared" | "copied", argument: string) {
  const folder = temporaryFolder(t);
  mkdirSync(`${folder}/node_modules`);
  cpSync(LIBSQL, `${folder}/node_modules/libsql`, { recursive: true, dereference: true });
  for (const name of ["@neon-rs", "detect-libc"]) symlinkSync(`${MODULES}/${name}`, `${folder}/node_modules/${name}`);
  if (native === "shared") symlinkSync(`${MODULES}/@libsql`, `${folder}/node_modules/@libsql`);
  else cpSync(`${MODULES}/@libsql`, `${folder}/node_modules/@libsql`, { recursive: true, dereference: true });
  const program = `import "${LIBSQL}/index.js"; import Database from "libsql"; import { join, sqlite } from "${CLIENT}";
    try {
      const app = await join({ db: sqlite(${argument}) });
      await app.put("a", 1);
      await app.close();
      console.log("written");
    } catch ({ code, message }) {
      console.log(code, message);
    }`;
  writeFileSync(`${folder}/app.mjs`, program);
  const { stdout } = await promisify(execFile)(process.execPath, ["app.mjs"], { cwd: folder });
  return { stdout, hasFile: existsSync(`${folder}/shop.db`) };
}

const skip = NO_SQLITE;
const WRITTEN = { stdout: "written\n", hasFile: true };

t.test("a path is refused while two libraries are loaded, and a function is not", { skip }, async (t) => {
  const stdout = /^invalid .*shop\.db.*libsql.* and .*libsql.*Nothing was written.*sqlite\(\(\) => new Database/;
  t.match(await runWithCopy(t, "copied", '"shop.db"'), { stdout, hasFile: false });
  t.same(await runWithCopy(t, "copied", '() => new Database("shop.db")'), WRITTEN);
});

t.test("two packages with the same native code are one library", { skip }, async (t) => {
  t.same(await runWithCopy(t, "shared", '"shop.db"'), WRITTEN);
});

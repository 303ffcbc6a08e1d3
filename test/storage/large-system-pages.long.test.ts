/** The tests of the storage also pass where LMDB takes the system for one with pages of 16 KiB, such as Apple Silicon. */

import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { skipWithout } from "../requirements.js";
import { gateSample } from "../sample.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

/** Node itself needs the true size, so only callers in LMDB's addon get the false one. */
const SOURCE = `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>
#include <unistd.h>

extern long __sysconf(int);

static int is_in_lmdb(void *address) {
  Dl_info found;
  return dladdr(address, &found) != 0 && strstr(found.dli_fname, "/@lmdb/") != NULL;
}

long sysconf(int setting) {
  return setting == _SC_PAGESIZE && is_in_lmdb(__builtin_return_address(0)) ? 16384 : __sysconf(setting);
}
`;

const folder = temporaryFolder(t);
const [source, library] = [join(folder, "pages.c"), join(folder, "pages.so")];
writeFileSync(source, SOURCE);
const isCompiled =
  process.platform === "linux" && spawnSync("cc", ["-shared", "-fPIC", "-o", library, source, "-ldl"]).status === 0;
const options = { skip: skipWithout("A C compiler for Linux", isCompiled) };

function run(words: string[]) {
  return spawnSync(process.execPath, words, {
    cwd: ROOT,
    env: { ...process.env, LD_PRELOAD: library },
    encoding: "utf8",
  });
}

t.test("LMDB's default is the simulated size", options, async (t) => {
  run(["--eval", 'require("lmdb").open({ path: process.argv[1] })', join(folder, "default")]);
  t.equal(readFileSync(join(folder, "default", "data.mdb")).readUInt32LE(48), 16_384);
});

t.test("the short tests of the storage pass", options, async (t) => {
  const names = readdirSync(join(ROOT, "test", "storage")).filter((name) => /(?<!\.long)\.test\.ts$/.test(name));
  t.ok(names.length > 20);
  for (const name of [...gateSample(names, { stride: 4 }), "../contract/storage.test.ts"]) {
    const { status, stdout, stderr } = run([join(ROOT, "dist", "test", "storage", name.replace(/ts$/, "js"))]);
    t.equal(status, 0, name, { failures: stdout.match(/^\s*not ok.*/gm), stderr });
  }
});

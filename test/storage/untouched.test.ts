/** A store whose file nobody else has written is opened without a look at its rows. Any other is looked at first. */

import fs, { readFileSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { fileOf } from "../../storage/lmdb/environment.js";
import { openLmdb } from "../../storage/lmdb/lmdb.js";
import { isUntouched, requestCheck } from "../../storage/lmdb/untouched.js";
import type { Storage } from "../../storage/storage.js";
import { put } from "../contract/records.js";
import { type Test, t } from "../tap.js";
import { temporaryFolder } from "./folder.js";
import { harm } from "./harm.js";

const KEYS = 200;

function opened(folder: string, scrubbed = false): Storage {
  const storage = openLmdb({ folder, identity: { cluster: "abc", node: "n1" }, create: true, scrubbed });
  Array.from(storage.replay());
  return storage;
}

function filled(t: Test): { folder: string; storage: Storage } {
  const folder = join(temporaryFolder(t), "n1");
  const storage = opened(folder);
  for (let key = 0; key < KEYS; key += 1) storage.commit({ records: [], writes: [put(`key-${key}`, `"${key}"`)] });
  storage.settle();
  return { folder, storage };
}

t.test("it stays untouched over commits, a close, and a start that changes nothing", (t) => {
  const { folder, storage } = filled(t);
  t.ok(isUntouched(folder), "as a kill would leave it");
  storage.close();
  for (let start = 0; start < 3; start += 1) {
    t.ok(isUntouched(folder), `start ${start}`);
    opened(folder, start === 1).close();
  }
  t.end();
});

t.test("a write right after the last commit is noticed, also if it leaves the time as it was", (t) => {
  for (const hides of [false, true]) {
    const { folder, storage } = filled(t);
    storage.close();
    const { atimeMs, mtimeMs } = statSync(fileOf(folder));
    harm(folder);
    if (hides) utimesSync(fileOf(folder), atimeMs / 1000, mtimeMs / 1000);
    t.throws(() => opened(folder), { code: "corrupt-data" }, `hides: ${hides}`);
    t.throws(() => opened(folder), { code: "corrupt-data" }, "and again");
  }
  t.end();
});

t.test("a write beside the running node is noticed at the next start, whatever the node has written since", (t) => {
  const { folder, storage: first } = filled(t);
  first.close();
  const storage = opened(folder);
  harm(folder);
  for (const value of ["1", "2"]) {
    storage.commit({ records: [], writes: [put("other", value)] });
    storage.settle();
  }
  storage.close();
  // Its own restart trusts it, and does not vouch for it.
  opened(folder, true).close();
  t.throws(() => opened(folder), { code: "corrupt-data" });
  t.end();
});

t.test("a file that is put in its place is looked at, and once that was right it is untouched", (t) => {
  const { folder, storage } = filled(t);
  storage.close();
  writeFileSync(fileOf(folder), readFileSync(fileOf(folder)));
  t.notOk(isUntouched(folder));
  opened(folder).close();
  t.ok(isUntouched(folder));
  t.end();
});

t.test("a sector that cannot be read is damage", (t) => {
  const { folder, storage } = filled(t);
  storage.close();
  requestCheck(folder);
  const { readSync } = fs;
  fs.readSync = (...words: unknown[]) => {
    if (!(Number(words[4]) >= 2 * 4096)) return Reflect.apply(readSync, fs, words);
    throw Object.assign(new Error("EIO: i/o error, read"), { code: "EIO" });
  };
  syncBuiltinESMExports();
  t.throws(() => opened(folder), { code: "damaged-store", message: /EIO/ });
  fs.readSync = readSync;
  syncBuiltinESMExports();
  t.end();
});

/** A store whose file nobody else has written is opened without a look at its rows. Any other is looked at first. */

import fs, { readFileSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { fileOf } from "../../storage/lmdb/environment.js";
import { isUntouched, requestCheck, type StartEntry } from "../../storage/lmdb/untouched.js";
import { openLmdb } from "../../storage/open-lmdb.js";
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
  harm(folder, "key-77".length + 8);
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

t.test("a start that checks all rows reports why, and how much", (t) => {
  const { folder, storage } = filled(t);
  storage.close();
  const start = (run: number) => {
    const entries: StartEntry[] = [];
    const identity = { cluster: "abc", node: "n1" };
    const storage = openLmdb({ folder, identity, create: false, run, report: (entry) => entries.push(entry) });
    Array.from(storage.replay());
    return { storage, entries };
  };
  const checks = (run: number, says: RegExp) => {
    const bytes = statSync(fileOf(folder)).size;
    const { storage, entries } = start(run);
    t.match(entries, [{ level: "info", event: "storage-check", says, bytes }]);
    storage.close();
  };
  const first = start(1);
  t.same(first.entries, [], "after a clean close");
  const restarted = start(1);
  t.same(restarted.entries, [], "after a kill of only the node");
  checks(2, /^checks all 1 MiB .* because the last process ended without closing it$/);
  for (const { storage } of [first, restarted]) storage.close();
  requestCheck(folder);
  checks(3, /crashed with a signal/);
  writeFileSync(fileOf(folder), readFileSync(fileOf(folder)));
  checks(4, /copied or changed/);
  t.end();
});

t.test("LMDB_RESTORE leaves no trace in a new file, and a file with its flag opens", (t) => {
  const FLAGS_AT = 52;
  process.env.LMDB_RESTORE = "safe";
  const { folder, storage } = filled(t);
  delete process.env.LMDB_RESTORE;
  storage.close();
  const bytes = readFileSync(fileOf(folder));
  for (const at of [FLAGS_AT, 4096 + FLAGS_AT]) {
    t.equal(bytes.readUInt16LE(at), 8);
    bytes.writeUInt16LE(0x808, at);
  }
  writeFileSync(fileOf(folder), bytes);
  const again = opened(folder);
  t.equal(again.get("key-77")?.value, '"77"');
  again.close();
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

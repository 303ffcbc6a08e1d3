/** A start converts a data file with pages larger than 4 KiB, and loses nothing, wherever it is killed. */

import { spawnSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileOf } from "../../storage/lmdb/environment.js";
import { usedBytes } from "../../storage/lmdb/free-pages.js";
import type { StartEntry } from "../../storage/lmdb/untouched.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import type { Storage } from "../../storage/storage.js";
import { prepared, put } from "../contract/records.js";
import { skipOnWindows } from "../requirements.js";
import { fillUp, leaveFree, MIB, noDisk, smallDisk } from "../small-disk.js";
import { type Test, t } from "../tap.js";
import { temporaryFolder } from "./folder.js";
import { inverted } from "./snapshot.js";

const identity = { cluster: "abc", node: "n1" };
const posix = { skip: skipOnWindows("replacement of open files") };

function opened(folder: string, entries: StartEntry[] = []): Storage {
  const storage = openLmdb({ folder, identity, create: true, report: (entry) => entries.push(entry) });
  Array.from(storage.replay());
  return storage;
}

const pageSizeOf = (folder: string) => readFileSync(fileOf(folder)).readUInt32LE(48);
const contentsOf = (storage: Storage) => ({
  rows: storage.scan({}, 10_000),
  log: [...storage.replay()],
  reach: storage.reach,
});

/** The first start takes over an empty file of LMDB, so it writes large pages, as an earlier release did. */
function createdWith(folder: string, pageSize: number): Storage {
  const lmdb = createRequire(import.meta.url)("lmdb");
  void lmdb.open({ path: join(folder, "lmdb"), pageSize, overlappingSync: false }).close();
  return opened(folder);
}

/** Leaves rows in each table, and a commit that only the journal has. */
function filled(folder: string): Storage {
  const storage = createdWith(folder, 16_384);
  const writes = Array.from({ length: 200 }, (_, index) => put(`key-${index}`, "v".repeat(index % 10 ? 40 : 2100)));
  storage.commit({ records: [], writes });
  // With this many commits, the earlier writes move into the table of data.
  for (let count = 0; count < 2100; count += 1) storage.take({ records: [], writes: [put("count", String(count))] });
  for (let round = 0; round < 2; round += 1) {
    storage.commit({ records: [prepared("a")], writes: [put("key-0", undefined)] });
    storage.settle();
  }
  storage.commit({ records: [prepared("b")], writes: [put("late", "1")], reach: { clock: 9, begin: 0 } });
  return storage;
}

/** A copy of a store whose node was killed. */
function killed(t: Test) {
  const [live, folder] = [temporaryFolder(t), join(temporaryFolder(t), "n1")];
  const storage = filled(live);
  const contents = contentsOf(storage);
  cpSync(live, folder, { recursive: true });
  storage.close();
  return { folder, contents };
}

t.test("the converted store has the same contents, and the next start converts nothing", async (t) => {
  const { folder, contents } = killed(t);
  t.equal(pageSizeOf(folder), 16_384);
  for (const expected of [["storage-conversion", "storage-check"], []]) {
    const entries: StartEntry[] = [];
    const storage = opened(folder, entries);
    t.same(contentsOf(storage), contents);
    storage.close();
    t.same(
      entries.map(({ event }) => event),
      expected,
    );
    t.equal(pageSizeOf(folder), 4096);
  }
  t.notOk(existsSync(join(folder, "converting")));
});

t.test("a store that could not split a large page takes writes again", async (t) => {
  const [live, folder] = [temporaryFolder(t), join(temporaryFolder(t), "n1")];
  const stopped = createdWith(live, 65_536);
  const model = new Map<string, unknown>();
  const write = (storage: Storage, round: number) => {
    const writes = Array.from({ length: 2000 }, (_, index) => {
      const number = (round * 7919 + index * 104_729) % 50_000;
      return put(`${number % 40}/${number}`, "v".repeat(number % 2 ? 1 : 3000 + (number % 900)));
    });
    for (const { key, value } of writes) model.set(key, value);
    storage.commit({ records: [], writes });
  };
  t.throws(
    () => {
      for (let round = 0; round < 40; round += 1) write(stopped, round);
    },
    // The library prints `MDB_PAGE_FULL`, and the next call finds the transaction failed.
    { message: /MDB_(PAGE_FULL|BAD_TXN)/ },
  );
  cpSync(live, folder, { recursive: true });
  stopped.close();
  const storage = opened(folder);
  for (let round = 0; round < 12; round += 1) write(storage, round);
  storage.close();
  const again = opened(folder);
  t.same(
    [...model].filter(([key, value]) => again.get(key)?.value !== value).map(([key]) => key),
    [],
  );
  again.close();
});

const KILLED_START = `
  import fs from "node:fs";
  import { syncBuiltinESMExports } from "node:module";
  const [module, folder, step] = process.argv.slice(1);
  let left = Number(step);
  for (const name of ["renameSync", "fsyncSync", "utimesSync"]) {
    const call = fs[name];
    fs[name] = (...words) => (left-- === 0 ? process.kill(process.pid, "SIGKILL") : call(...words));
  }
  syncBuiltinESMExports();
  (await import(module)).openLmdb({ folder, identity: ${JSON.stringify(identity)}, create: false });
`;

t.test("a kill before any flush or rename loses nothing", posix, async (t) => {
  const { folder: original, contents } = killed(t);
  const module = new URL("../../storage/open-lmdb.js", import.meta.url).href;
  const sizes = new Set<number>();
  for (let step = 0, isKilled = true; isKilled && step < 100; step += 1) {
    const folder = join(temporaryFolder(t), "n1");
    cpSync(original, folder, { recursive: true });
    const words = ["--input-type=module", "-e", KILLED_START, module, folder, String(step)];
    const { signal, status } = spawnSync(process.execPath, words, { stdio: "inherit" });
    isKilled = signal === "SIGKILL";
    if (isKilled) sizes.add(pageSizeOf(folder));
    else t.equal(status, 0);
    const storage = opened(folder);
    t.same(contentsOf(storage), contents, `step ${step}`);
    storage.close();
    t.equal(pageSizeOf(folder), 4096);
  }
  t.same([...sizes], [16_384, 4096], "the kills came before and after the exchange");
});

t.test("an earlier instance that still runs commits nothing after the conversion", posix, async (t) => {
  const folder = temporaryFolder(t);
  const earlier = filled(folder);
  const contents = contentsOf(earlier);
  const storage = opened(folder);
  t.throws(() => earlier.commit({ records: [], writes: [put("lost", "1")] }), { code: "fenced" });
  t.same(contentsOf(storage), contents);
  for (const instance of [earlier, storage]) instance.close();
});

t.test("a damaged store is refused, and keeps its file", async (t) => {
  const { folder } = killed(t);
  const before = readFileSync(fileOf(folder));
  t.ok(inverted(before, "key-77") > 0);
  writeFileSync(fileOf(folder), before);
  t.throws(() => opened(folder), { code: "corrupt-data" });
  t.ok(readFileSync(fileOf(folder)).equals(before));
});

const disk = smallDisk(t, 128);
t.test(
  "without room for the copy the store serves as it is, and a later start converts it",
  { skip: noDisk(disk) },
  async (t) => {
    const { folder: original, contents } = killed(t);
    const folder = join(disk ?? "", "n1");
    cpSync(original, folder, { recursive: true });
    const free = fillUp(disk ?? "");
    const entries: StartEntry[] = [];
    const storage = opened(folder, entries);
    t.same(contentsOf(storage), contents);
    storage.close();
    t.match(entries[0], { level: "warn", event: "storage-not-converted", says: /Free \d+ MiB more on the disk of/ });
    t.equal(pageSizeOf(folder), 16_384);
    free();
    const { held } = usedBytes(fileOf(folder));
    leaveFree(disk ?? "", 2 * held + 2 * MIB);
    // Nodes without large pages need no room.
    const others = Array.from({ length: 9 }, (_, n) => join(disk ?? "", `other-${n}`));
    const converted = openLmdb({ folder, identity, create: false, others });
    t.same(contentsOf(converted), contents);
    converted.close();
    t.equal(pageSizeOf(folder), 4096);
  },
);

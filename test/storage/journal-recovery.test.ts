/** A store whose node was killed has all that was committed: what the environment lacks is in the journal. */

import fs, { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import type { Forgotten } from "../../actors/record.js";
import type { Key } from "../../actors/transaction.js";
import { randomFrom } from "../../cli/prove/simulation/random.js";
import { Snapshot } from "../../storage/maintenance/snapshot.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import type { Storage } from "../../storage/storage.js";
import { Lives } from "../contract/lives.js";
import { concluded, living, prepared, put } from "../contract/records.js";
import { type Test, t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const IDENTITY = { cluster: "abc", node: "n1" };
const KEYS = Array.from({ length: 9 }, (_, index) => `k${index}`);

function opened(folder: string): Storage {
  const storage = openLmdb({ folder, identity: IDENTITY, create: true });
  Array.from(storage.replay());
  return storage;
}

/** The files as a kill leaves them. */
function killed(t: Test, folder: string): string {
  const copy = join(temporaryFolder(t), "n1");
  cpSync(folder, copy, { recursive: true });
  rmSync(join(copy, "lmdb", "lock.mdb"), { force: true });
  return copy;
}

function contentsOf(storage: Storage) {
  const changes = storage.changes({ since: 0, upTo: 10_000, limit: 10_000, bytes: 1e9 });
  const values = KEYS.map((key: Key) => storage.get(key));
  return { values, keys: storage.keys("", 100), changes, log: living(storage.replay()), reach: storage.reach };
}

/** Everything is where it belongs, and no more has changed than how far the store has come. */
function expectSettled(t: Test, storage: Storage): void {
  const before = contentsOf(storage);
  storage.settle();
  t.same({ ...contentsOf(storage), reach: undefined }, { ...before, reach: undefined });
}

/** What a killed copy has, after it was read from outside and opened. */
function expectKilled(t: Test, folder: string, durable: unknown, what: string): void {
  const copy = killed(t, folder);
  const snapshot = new Snapshot({ folder: copy, identity: IDENTITY, sinceEpoch: 0 });
  const fail = ({ message }: { message: string }) => t.fail(message);
  const records = [...snapshot.log(fail)].flatMap((row) => row.records);
  const keys = [...snapshot.data(fail)].map(({ key }) => key.toString());
  snapshot.close();
  const again = opened(copy);
  t.same(contentsOf(again), durable, what);
  t.same([living(records), keys.sort()], [living(again.replay()), again.keys("", 100)], "read from outside, too");
  again.close();
}

for (const seed of [1, 2, 3]) {
  t.test(`whatever was committed, taken and settled before, a kill loses nothing: ${seed}`, async (t) => {
    const folder = join(temporaryFolder(t), "n1");
    const random = randomFrom(seed);
    const lives = new Lives(random, `${seed}-`);
    let storage = opened(folder);
    let durable = contentsOf(storage);
    for (let step = 1; step <= 120; step += 1) {
      const value = step % 5 === 0 ? undefined : `${step}`.repeat(1 + Math.floor(random() * random() * 20_000));
      const writes = [{ ...put(KEYS[step % KEYS.length] ?? "", value, `t${step}`), position: step }];
      const batch = { records: lives.commit(), writes };
      if (random() < 0.4) storage.take(batch);
      else storage.commit({ ...batch, reach: { clock: step, begin: 0 } });
      if (random() < 0.05) expectSettled(t, storage);
      if (!storage.owes) durable = contentsOf(storage);
      if (random() < 0.15) expectKilled(t, folder, durable, `killed after ${step} batches`);
      if (random() > 0.05) continue;
      storage.close();
      storage = opened(folder);
      durable = contentsOf(storage);
    }
    storage.close();
    t.same(
      readdirSync(folder).filter((name) => name.startsWith("journal-")),
      [],
      "the journal is over",
    );
  });
}

t.test("killed again while it takes over, and again after that", async (t) => {
  const folder = join(temporaryFolder(t), "n1");
  const storage = opened(folder);
  for (const key of KEYS) storage.commit({ records: [prepared(key)], writes: [put(key, "1")] });
  let copy = killed(t, folder);
  for (let life = 0; life < 3; life += 1) {
    const again = opened(copy);
    t.same(
      KEYS.filter((key) => again.get(key) === undefined),
      [],
      `life ${life}`,
    );
    t.equal([...again.replay()].length, KEYS.length);
    copy = killed(t, copy);
    again.close();
  }
  storage.close();
});

function replaceWrite(by: (...values: never[]) => number): void {
  Object.assign(fs, { writeSync: by });
  syncBuiltinESMExports();
}

t.test("an incarnation that is overtaken while it writes tells nobody of it", async (t) => {
  const folder = join(temporaryFolder(t), "n1");
  const older = opened(folder);
  older.commit({ records: [], writes: [put("a", "1")] });
  let newer: Storage | undefined;
  // The older one has come to the moment right before its frame is written.
  const { writeSync } = fs;
  const restore = () => replaceWrite(writeSync);
  replaceWrite((...values: unknown[]) => {
    restore();
    newer = opened(folder);
    return Reflect.apply(writeSync, fs, values);
  });
  t.teardown(restore);
  t.throws(() => older.commit({ records: [prepared("t2")], writes: [put("a", "2")] }), { code: "fenced" });
  t.equal(newer?.get("a")?.value, "1");
  t.same([...(newer?.replay() ?? [])], []);
  newer?.commit({ records: [], writes: [put("b", "1")] });
  const again = opened(killed(t, folder));
  t.same([again.get("a")?.value, again.get("b")?.value, [...again.replay()]], ["1", "1", []], "nor is it found later");
  again.close();
  newer?.close();
  older.close();
});

t.test("a start gives up if the earlier process makes a checkpoint during it, and loses nothing", async (t) => {
  const folder = join(temporaryFolder(t), "n1");
  const older = opened(folder);
  older.commit({ records: [], writes: [put("a", "1")] });
  const { openSync } = fs;
  const replaceOpen = (by: unknown) => {
    Object.assign(fs, { openSync: by });
    syncBuiltinESMExports();
  };
  t.teardown(() => replaceOpen(openSync));
  // The new process has read its progress from LMDB when it opens the old journal. This value is too large for the journal.
  const large = "2".repeat(1_100_000);
  replaceOpen((...values: unknown[]) => {
    if (/journal-\d+$/.test(String(values[0]))) {
      replaceOpen(openSync);
      older.commit({ records: [], writes: [put("a", large)] });
    }
    return Reflect.apply(openSync, fs, values);
  });
  t.throws(() => opened(folder), { code: "fenced" });
  const again = opened(killed(t, folder));
  t.equal(again.get("a")?.value.length, large.length);
  again.close();
  older.close();
});

t.test("an incarnation that was overtaken before its first commit leaves the later journal alone", async (t) => {
  const folder = join(temporaryFolder(t), "n1");
  const older = opened(folder);
  const newer = opened(folder);
  newer.commit({ records: [], writes: [put("a", "1")] });
  t.throws(() => older.commit({ records: [], writes: [put("a", "2")] }), { code: "fenced" });
  const again = opened(killed(t, folder));
  t.equal(again.get("a")?.value, "1");
  for (const storage of [again, newer, older]) storage.close();
});

t.test("a promise does not come back when its outcome is forgotten after a kill", async (t) => {
  const folder = join(temporaryFolder(t), "n1");
  const forgotten = (txns: string[]): Forgotten => {
    return { kind: "forgotten", role: "participant", txns, horizon: { ordered: "t", other: false } };
  };
  const first = opened(folder);
  first.commit({ records: [prepared("t1"), prepared("t2")], writes: [] });
  first.settle();
  first.commit({ records: [concluded("t1"), concluded("t3")], writes: [] });
  first.commit({ records: [forgotten(["t1"])], writes: [] });
  const copy = killed(t, folder);
  const second = opened(copy);
  second.commit({ records: [forgotten(["t3"])], writes: [] });
  second.close();
  const third = opened(copy);
  t.notOk([...third.replay()].some((record) => record.kind === "prepared" && record.txn === "t1"));
  for (const storage of [third, first]) storage.close();
});

t.test("a journal that is missing, older or damaged is refused", async (t) => {
  const folder = join(temporaryFolder(t), "n1");
  const storage = opened(folder);
  for (let commit = 0; commit < 3; commit += 1) storage.commit({ records: [], writes: [put("a", `${commit}`)] });
  const older = killed(t, folder);
  for (let commit = 3; commit < 9; commit += 1) storage.commit({ records: [], writes: [put("a", `${commit}`)] });
  const path = (root: string) => join(root, "journal-1");
  const missing = killed(t, folder);
  rmSync(path(missing));
  t.throws(() => opened(missing), { code: "damaged-store", message: /ends at frame 0 of 9/ });
  const outdated = killed(t, folder);
  cpSync(path(older), path(outdated));
  t.throws(() => opened(outdated), { code: "damaged-store", message: /ends at frame 3 of 9/ });
  const damaged = killed(t, folder);
  const bytes = readFileSync(path(damaged));
  bytes.writeUInt8(255 - bytes.readUInt8(3 * 4096 + 40), 3 * 4096 + 40);
  writeFileSync(path(damaged), bytes);
  t.throws(() => opened(damaged), { code: "damaged-store", message: /journal is damaged at byte 12288/ });
  storage.close();
});

/** Lets the owner write in the middle of the next read of a file with this size, as ext4 allows. */
function tearNextRead(t: Test, size: number, at: number, write: () => void): void {
  const { readFileSync: read } = fs;
  const restore = () => {
    fs.readFileSync = read;
    syncBuiltinESMExports();
  };
  t.teardown(restore);
  fs.readFileSync = ((file: string | number, encoding?: "utf8") => {
    if ((typeof file === "number" ? fs.fstatSync(file) : fs.statSync(file)).size !== size)
      return read(file, { encoding: encoding as "utf8" });
    restore();
    const bytesNow = () => {
      if (typeof file === "string") return read(file);
      const bytes = Buffer.alloc(size);
      fs.readSync(file, bytes, 0, size, 0);
      return bytes;
    };
    const before = bytesNow();
    write();
    const torn = Buffer.concat([before.subarray(0, at), bytesNow().subarray(at)]);
    return encoding ? torn.toString() : torn;
  }) as typeof read;
  syncBuiltinESMExports();
}

const TEARS = {
  "frames follow": [2 ** 20, 5 * 4096, false],
  "the journal begins anew": [2 ** 20, 2 * 4096, true],
  "the mark is rewritten": [266, 100, false],
} as const;
for (const [name, [size, at, settles]] of Object.entries(TEARS)) {
  t.test(`a snapshot of a healthy store succeeds if ${name} during its read`, async (t) => {
    const folder = join(temporaryFolder(t), "n1");
    const storage = opened(folder);
    const write = (key: Key) => storage.commit({ records: [], writes: [put(key, "1")] });
    for (const key of KEYS.slice(0, 2)) write(key);
    tearNextRead(t, size, at, () => {
      if (settles) storage.settle();
      for (const key of KEYS.slice(2)) write(key);
    });
    const snapshot = new Snapshot({ folder, identity: IDENTITY, sinceEpoch: 0 });
    const keys = [...snapshot.data(({ message }) => t.fail(message))].map(({ key }) => key.toString());
    t.same(keys.sort(), KEYS);
    snapshot.close();
    storage.close();
  });
}

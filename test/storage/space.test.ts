/** What a store can still write is known before it is written, and what others leave behind or take does not stop it. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { costAtMost } from "../../actors/disk-space.js";
import type { LogRecord, Prepared } from "../../actors/record.js";
import type { Write } from "../../actors/transaction.js";
import { randomFrom } from "../../cli/prove/simulation/random.js";
import { until } from "../../cli/terminal/polling.js";
import { fileOf, lastCommitOf, oldestReaderOf, openEnvironment } from "../../storage/lmdb/environment.js";
import { freePages } from "../../storage/lmdb/free-pages.js";
import { leftOf, longestIn } from "../../storage/lmdb/space.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import type { Storage } from "../../storage/storage.js";
import { fillUp, MIB, noDisk, smallDisk } from "../small-disk.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const IDENTITY = { cluster: "abc", node: "n1" };

function opened(folder: string): Storage {
  const storage = openLmdb({ folder, identity: IDENTITY, create: true, retainedChanges: 10 });
  Array.from(storage.replay());
  return storage;
}

t.test("free pages side by side are those that the library finds", async (t) => {
  const folder = temporaryFolder(t);
  opened(folder).close();
  const environment = openEnvironment(folder, "write");
  const { data, root } = environment;
  const file = openSync(fileOf(folder), "r");
  const random = randomFrom(11);
  const change = (key: number, bytes?: number) =>
    root.transactionSync(() => {
      if (bytes === undefined) data.removeSync(Buffer.from(`k${key}`));
      else data.putSync(Buffer.from(`k${key}`), Buffer.alloc(bytes));
    });
  for (let key = 0; key < 200; key += 1) change(key, Math.floor(random() * 60_000));
  for (let key = 0; key < 200; key += 1) if (random() < 0.5) change(key);
  let written = 0;
  for (let key = 200; ; key += 1) {
    const { pages, pageSize } = lastCommitOf(environment);
    const longest = Math.max(...freePages(file, oldestReaderOf(environment)).runs);
    if (longest < 5) break;
    change(key, longest * pageSize - 24);
    written += 1;
    if (lastCommitOf(environment).pages !== pages) t.fail(`${longest} pages were not found`);
  }
  t.ok(written > 10, `${written} values have filled the gaps`);
  closeSync(file);
  await root.close();
});

t.test("what commits that failed have left behind the end is given back", async (t) => {
  const folder = temporaryFolder(t);
  opened(folder).close();
  const { size } = statSync(fileOf(folder));
  truncateSync(fileOf(folder), size + 8 * MIB);
  opened(folder).close();
  t.ok(statSync(fileOf(folder)).size <= size);
  opened(folder).close();
});

t.test("a reader that was killed holds no pages for long", async (t) => {
  const folder = temporaryFolder(t);
  const storage = opened(folder);
  t.teardown(() => storage.close());
  const environment = new URL("../../storage/lmdb/environment.js", import.meta.url).href;
  const program = `import(${JSON.stringify(environment)}).then(({ pin }) => {
    globalThis.release = pin(${JSON.stringify(folder)}, "read");
    console.log("reads");
    setInterval(() => undefined, 1000);
  });`;
  const reader = spawn(process.execPath, ["--eval", program], { stdio: ["ignore", "pipe", "inherit"] });
  await once(reader.stdout, "data");
  // Opening a store clears killed readers too.
  const looking = openEnvironment(folder, "write");
  t.teardown(() => looking.root.close());
  reader.kill("SIGKILL");
  await once(reader, "exit");
  t.match(looking.root.readerList(), new RegExp(`\\b${reader.pid}\\b`));
  let commits = 0;
  await until("its place among the readers is free", () => {
    commits += 1;
    storage.commit({ records: [], writes: [{ key: "a", value: String(commits), version: `t${commits}` }] });
    return !new RegExp(`\\b${reader.pid}\\b`).test(looking.root.readerList());
  });
});

t.test("single pages are taken from gaps, and leave the end of the file to values", async (t) => {
  const gaps = [9, 6, ...new Array<number>(10).fill(1)];
  t.equal(longestIn(leftOf(gaps, 33, 0), 3), 11, "a value is written to three places");
  t.equal(longestIn(leftOf(gaps, 33, 3), 3), 10, "earlier promises have their room");
  t.equal(longestIn(leftOf([9], 33, 0), 3), 6, "what the gaps lack comes from the end");
  t.equal(longestIn(leftOf([9], 3, 0), 3), 0);
});

const full = smallDisk(t, 4);

t.test("on a full disk many deletes can be promised in each turn", { skip: noDisk(full) }, async (t) => {
  const storage = opened(join(full ?? "", "n1"));
  let position = 0;
  /** Promises all transactions in one turn, and commits them in the next. */
  const change = (transactions: Omit<Write, "version">[][]) => {
    const promises = transactions.map((writes): Prepared => {
      position += 1;
      const txn = `transaction-${position}`;
      const promise = { coordinator: "c1", attempt: 1, participants: ["n1"], reads: [], position, at: 1 };
      return { kind: "prepared", txn, writes: writes.map((write) => ({ ...write, version: txn })), ...promise };
    });
    storage.commit({ records: promises, writes: [] });
    storage.commit({
      records: promises.map(({ txn, position }) => ({
        kind: "concluded",
        txn,
        attempt: 1,
        outcome: "committed",
        position,
      })),
      writes: promises.flatMap(({ writes, position }) => writes.map((write) => ({ ...write, position }))),
    });
  };
  const keys: string[] = [];
  for (;;) {
    const names = Array.from({ length: 200 }, (_, index) => `k/${keys.length + index}`);
    const writes = names.map((key) => ({ key, value: "v".repeat(60), version: "" }));
    if (costAtMost(writes) > storage.room()) break;
    change([writes]);
    keys.push(...names);
  }
  fillUp(full ?? "");
  const random = randomFrom(1);
  for (let turn = 0; turn < 8; turn += 1) {
    const some = Array.from({ length: 160 }, () => keys.splice(Math.floor(random() * keys.length), 1));
    const deletes = some.map(([key = ""]) => [{ key, value: undefined, version: "" }]);
    storage.room();
    const needed = deletes.reduce((sum, writes) => sum + costAtMost(writes), 0);
    t.ok(storage.spare() >= needed, `turn ${turn}: ${storage.spare()} bytes for ${needed}`);
    change(deletes);
  }
  storage.close();
});

const disk = smallDisk(t, 12);

t.test("others fill the disk while much waits for its place", { skip: noDisk(disk) }, async (t) => {
  const folder = join(disk ?? "", "n1");
  let storage = opened(folder);
  let position = 0;
  const change = (writes: Omit<Write, "version">[]) => {
    position += 1;
    const txn = `t${position}`;
    const all = writes.map((write) => ({ ...write, version: txn }));
    const promise = { coordinator: "c1", attempt: 1, participants: ["n1"], reads: [], position, at: 1 };
    const records: LogRecord[] = [{ kind: "prepared", txn, writes: all, ...promise }];
    storage.commit({ records, writes: [] });
    const end: LogRecord = { kind: "concluded", txn, attempt: 1, outcome: "committed", position };
    storage.commit({ records: [end], writes: all.map((write) => ({ ...write, position })) });
  };
  for (let key = 0; key < 20; key += 1) change([{ key: `k${key}`, value: "x".repeat(100_000) }]);
  const giveBack = fillUp(disk ?? "");
  storage = opened(folder); // As after a crash, without closing it.
  t.ok(storage.spare() > 1000, "deletes can be promised");
  for (let key = 0; key < 18; key += 1) {
    storage.room();
    change([{ key: `k${key}`, value: undefined }]);
  }
  t.ok(storage.room() > 400_000, "and make room");
  change([{ key: "new", value: "y".repeat(100_000) }]);
  storage.close();
  storage = opened(folder);
  t.same(
    storage.keys("", 10).map((key) => [key, String(storage.get(key)?.value).length]),
    [
      ["k18", 100_000],
      ["k19", 100_000],
      ["new", 100_000],
    ],
  );
  storage.close();
  giveBack();
});

const roomy = smallDisk(t, 32);

t.test("a write is prepared only if its commit has room, also after a restart", { skip: noDisk(roomy) }, async (t) => {
  const folder = join(roomy ?? "", "n1");
  const prepared = (txn: string, position: number): Prepared => {
    const writes = [{ key: txn, value: "x".repeat(900_000), version: txn }];
    return {
      kind: "prepared",
      txn,
      writes,
      coordinator: "c1",
      attempt: 1,
      participants: ["n1"],
      reads: [],
      position,
      at: 1,
    };
  };
  const first = prepared("first", 1);
  let storage = opened(folder);
  storage.commit({ records: [first], writes: [] });
  fillUp(roomy ?? "");
  t.throws(() => storage.commit({ records: [prepared("second", 2)], writes: [] }), { code: "disk-full" });
  storage.close();
  storage = opened(folder);
  fillUp(roomy ?? "");
  t.match([...storage.replay()], [{ txn: "first" }]);
  const end: LogRecord = { kind: "concluded", txn: "first", attempt: 1, outcome: "committed", position: 1 };
  storage.commit({ records: [end], writes: first.writes.map((write) => ({ ...write, position: 1 })) });
  storage.room();
  t.ok(storage.spare() > 1000, "deletions still have their reserve");
  storage.close();
});

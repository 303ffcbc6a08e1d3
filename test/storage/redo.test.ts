/** Data that waits in redo rows reads as if it were in its place, at every moment and after every opening. */

import type { Write } from "../../actors/transaction.js";
import { randomFrom } from "../../cli/prove/simulation/random.js";
import { openEnvironment } from "../../storage/lmdb/environment.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import type { Storage } from "../../storage/storage.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const KEYS = 60_000;
const COMMITS = 1400;

function opened(folder: string): Storage {
  const storage = openLmdb({ folder, identity: { cluster: "abc", node: "n1" }, create: true });
  Array.from(storage.replay());
  return storage;
}

t.test("puts and deletes over several generations, with openings after a crash in between", async (t) => {
  const folder = temporaryFolder(t);
  const random = randomFrom(7);
  const model = new Map<string, string>();
  let storage = opened(folder);
  let wrongCounts = 0;
  for (let commit = 1; commit <= COMMITS; commit += 1) {
    const writes = batch(random, commit);
    storage.commit({ records: [], writes });
    for (const { key, value } of writes) {
      if (value === undefined) model.delete(key);
      else model.set(key, value as string);
    }
    // Soon after each other in the first half, and with many writes in between in the second.
    const isCounted = commit < 700 ? commit % 9 === 0 : commit % 320 === 0;
    if (isCounted && storage.stats().keys !== model.size) wrongCounts += 1;
    if (commit % 700 === 0) {
      t.equal(storage.stats().keys, model.size, `the count of keys after ${commit} commits`);
      t.equal(difference(storage, model), 0, `every key reads as it should after ${commit} commits`);
      storage = opened(folder); // As after a crash, without closing it.
      t.equal(difference(storage, model), 0, "and after opening it again");
    }
  }
  t.equal(wrongCounts, 0, "the keys are counted rightly at every moment");
  const first = [...model.keys()].filter((key) => key.startsWith("key1")).sort();
  t.same(storage.keys("key1", 50), first.slice(0, 50), "listings see what waits");
  storage.close();
  const last = opened(folder);
  t.equal(difference(last, model), 0, "and after a clean end");
  last.close();
});

t.test("an opening leaves what waits, but no more than two generations of it", async (t) => {
  const folder = temporaryFolder(t);
  const left: number[] = [];
  for (let life = 0; life < 8; life += 1) {
    const storage = opened(folder);
    left.push(waitingIn(folder));
    for (let commit = 0; commit < 19; commit += 1) {
      const writes = Array.from({ length: 1000 }, (_, index) => ({ key: `${life}/${commit}/${index}`, value: "" }));
      storage.commit({ records: [], writes: writes.map((write) => ({ ...write, version: "t" })) });
    }
    // As after a crash, without closing it.
  }
  t.same(left.slice(0, 4), [0, 19, 38, 57], "it waits on");
  t.ok(Math.max(...left) <= 65, `${left} rows of changes waited`);
  t.equal(opened(folder).stats().keys, 8 * 19_000);
});

t.test("the writes of a light load wait for a bounded number of commits", async (t) => {
  const folder = temporaryFolder(t);
  const storage = opened(folder);
  const waiting: number[] = [];
  for (let commit = 1; commit <= 6000; commit += 1) {
    storage.take({ records: [], writes: [{ key: `k${commit}`, value: "1", version: `t${commit}` }] });
    if (commit % 100 > 0) continue;
    storage.commit({ records: [], writes: [] });
    storage.settle();
    waiting.push(waitingIn(folder));
  }
  t.ok(Math.max(...waiting) > 2000 && Math.max(...waiting) < 3300, `up to ${Math.max(...waiting)} commits waited`);
  t.equal(storage.stats().keys, 6000);
  storage.close();
});

/** The rows of changes whose data is not in its place. */
function waitingIn(folder: string): number {
  const { root, changes } = openEnvironment(folder, "write");
  const rows = changes.getKeysCount({ start: (root.get("progress")?.placed ?? 0) + 1 });
  root.close();
  return rows;
}

t.test("large values wait too, within bounds", async (t) => {
  const storage = opened(temporaryFolder(t));
  const value = new Uint8Array(1024 * 1024).fill(7);
  for (let index = 0; index < 40; index += 1) {
    storage.commit({ records: [], writes: [{ key: `k${index % 10}`, value, version: `t${index}` }] });
  }
  t.equal(storage.get("k9")?.version, "t39");
  t.equal(storage.stats().keys, 10);
  storage.close();
});

t.test(
  "data that became durable with later commits goes to its place, so that its changes can be dropped",
  async (t) => {
    const identity = { cluster: "abc", node: "n1" };
    const storage = openLmdb({ folder: temporaryFolder(t), identity, create: true, retainedChanges: 5 });
    Array.from(storage.replay());
    const value = new Uint8Array(1024 * 1024).fill(7);
    for (let position = 1; position <= 60; position += 1) {
      storage.take({ records: [], writes: [{ key: `k${position % 10}`, value, version: `t${position}`, position }] });
      storage.commit({ records: [], writes: [] });
    }
    const found = storage.changes({ since: 1, upTo: 60, limit: 1, bytes: 1 });
    const begin = "begin" in found ? found.begin : 0;
    t.ok(begin > 20, `those up to ${begin} are gone`);
    t.equal(storage.get("k0")?.version, "t60");
    storage.close();
  },
);

function batch(random: () => number, commit: number): Write[] {
  const keys = new Set(
    Array.from({ length: 1 + Math.floor(random() * 120) }, () => `key${Math.floor(random() * KEYS)}`),
  );
  return [...keys].map((key) => {
    return { key, value: random() < 0.1 ? undefined : `"${commit}"`, version: `t${commit}` };
  });
}

function difference(storage: Storage, model: ReadonlyMap<string, string>): number {
  let wrong = 0;
  for (let index = 0; index < KEYS; index += 1) {
    if (storage.get(`key${index}`)?.value !== model.get(`key${index}`)) wrong += 1;
  }
  return wrong;
}

/** A copy follows its source by what has changed since, and says when it cannot. */

import { join } from "node:path";
import { type Copy, copyStore, renewCopy } from "../../storage/maintenance/copy.js";
import { Snapshot } from "../../storage/maintenance/snapshot.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import type { Storage } from "../../storage/storage.js";
import { concluded, prepared, put } from "../contract/records.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const RETAINED = 20;
const EVERYTHING = 1000;

function run<T>(work: Generator<number, T>): T {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}

/** What a store holds, and its log. */
function contentsOf(store: Storage): unknown {
  const records = [...store.replay()].map((record) => JSON.stringify(record)).sort();
  return { records, rows: store.scan({}, EVERYTHING) };
}

t.test("whatever is written, deleted and concluded meanwhile", async (t) => {
  const root = temporaryFolder(t);
  const identity = { cluster: "abc", node: "n1" };
  const folder = join(root, "n1");
  const opened = () => {
    const store = openLmdb({ folder, identity, create: true, retainedChanges: RETAINED });
    Array.from(store.replay());
    return store;
  };
  let source = opened();
  t.teardown(() => source.close());
  let round = 0;
  const write = (commits: number) => {
    for (let commit = 0; commit < commits; commit += 1) {
      round += 1;
      const txn = `t${round}`;
      const gone = { key: `key/${(round * 7) % 40}`, value: undefined, version: txn, position: round };
      const written = { ...put(`key/${round % 40}`, `"${round}"`, txn), position: round };
      source.commit({ records: [prepared(txn)], writes: [] });
      source.commit({ records: [concluded(txn)], writes: [written, gone] });
    }
  };
  const copy: Copy = { folder: join(root, "n2.draft"), identity: { cluster: "abc", node: "n2" }, epoch: 4 };
  const looking = <T>(work: (snapshot: Snapshot) => T): T => {
    const snapshot = new Snapshot({ folder, identity, sinceEpoch: 0 });
    try {
      return work(snapshot);
    } finally {
      snapshot.close();
    }
  };
  write(50);
  looking((snapshot) => run(copyStore(snapshot, copy)));
  for (const commits of [0, 1, 12]) {
    write(commits);
    t.ok(
      looking((snapshot) => run(renewCopy(snapshot, copy))),
      `${commits} more`,
    );
  }
  source.commit({ records: [prepared("open")], writes: [] });
  t.ok(looking((snapshot) => run(renewCopy(snapshot, { ...copy, epoch: 9 }))));
  const made = openLmdb({ folder: copy.folder, identity: copy.identity, create: false });
  t.equal(made.epoch, 10, "above the last life of the store that it replaces");
  t.same(contentsOf(made), contentsOf(source));
  made.close();
  // Rows of changes leave when their data is in its place, which it is after a start.
  for (let restarts = 0; restarts < 2; restarts += 1) {
    write(RETAINED);
    source.close();
    source = opened();
  }
  write(RETAINED);
  source.settle();
  t.equal(
    looking((snapshot) => run(renewCopy(snapshot, copy))),
    undefined,
    "changes have left",
  );
});

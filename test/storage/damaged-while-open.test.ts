/** The disk damages a page after the start has checked it. The next use of that page gives an error, and the next start too. */

import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { fileOf } from "../../storage/lmdb/environment.js";
import { type Cell, cellsOf, childOf } from "../../storage/lmdb/tree.js";
import { Snapshot } from "../../storage/maintenance/snapshot.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import type { Storage } from "../../storage/storage.js";
import { concluded, prepared, put } from "../contract/records.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

function opened(folder: string): Storage {
  const storage = openLmdb({ folder, identity: { cluster: "abc", node: "n1" }, create: true });
  Array.from(storage.replay());
  return storage;
}

/** Gives the last row of each leaf with this text a length far beyond the file, which LMDB would copy. */
function damageLeavesWith(folder: string, text: string): number {
  const [bytes, file] = [readFileSync(fileOf(folder)), openSync(fileOf(folder), "r+")];
  let count = 0;
  for (let at = 2 * 4096; at < bytes.length; at += 4096) {
    if (bytes[at + 18] !== 2 || !bytes.subarray(at, at + 4096).includes(text)) continue;
    count += writeSync(
      file,
      Buffer.of(0x40),
      0,
      1,
      at + 24 + bytes.readUInt16LE(at + 22 + bytes.readUInt16LE(at + 20)) + 3,
    );
  }
  closeSync(file);
  return count;
}

const USES: Record<string, { text: string; use(storage: Storage): unknown }> = {
  "a read of the data": { text: "only-in-data", use: (storage) => storage.get("a") },
  "a write of the data": {
    text: "only-in-data",
    use: (storage) => [storage.commit({ records: [], writes: [put("a", "2")] }), storage.close()],
  },
  "a checkpoint of the log": {
    text: "only-in-log",
    use: (storage) => [storage.commit({ records: [concluded("only-in-log")], writes: [] }), storage.settle()],
  },
  "a checkpoint of the change history": {
    text: "only-in-data",
    use: (storage) => [storage.commit({ records: [], writes: [put("b", "2")] }), storage.settle()],
  },
};

for (const [name, { text, use }] of Object.entries(USES)) {
  t.test(name, async (t) => {
    const folder = temporaryFolder(t);
    const first = opened(folder);
    first.commit({ records: [prepared("only-in-log")], writes: [put("0", "1"), put("a", '"only-in-data"')] });
    first.close();
    const storage = opened(folder);
    t.ok(damageLeavesWith(folder, text) > 0);
    t.throws(() => use(storage), { code: /^(damaged-store|corrupt-)/ });
    t.throws(() => opened(folder), { code: /^(damaged-store|corrupt-)/ });
  });
}

t.test("a snapshot skips a damaged page, and reads the rows behind it", async (t) => {
  const folder = temporaryFolder(t);
  const storage = opened(folder);
  const writes = Array.from({ length: 400 }, (_, n) => put(`key-${1000 + n}`, "1"));
  storage.commit({ records: [], writes });
  storage.close();
  damageLeavesWith(folder, "key-1200");
  const snapshot = new Snapshot({ folder, identity: { cluster: "abc", node: "n1" }, sinceEpoch: 0 });
  const damages: string[] = [];
  const keys = Array.from(
    snapshot.data(({ message }) => damages.push(message)),
    ({ key }) => String(key),
  );
  snapshot.close();
  t.match(damages, [/^the data cannot be read after the value of a key/]);
  t.same([keys[0], keys.includes("key-1200"), keys.at(-1)], ["key-1000", false, "key-1399"]);
});

t.test("a deletion checks the branch page next to its own, which LMDB may merge with it", async (t) => {
  const folder = temporaryFolder(t);
  const keyOf = (n: number) => String(1000 + n).padEnd(300, "k");
  const first = opened(folder);
  first.commit({ records: [], writes: Array.from({ length: 600 }, (_, n) => put(keyOf(n), "1")) });
  first.close();
  const [storage, bytes] = [opened(folder), readFileSync(fileOf(folder))];
  const pageAt = (number: number) => bytes.subarray(number * 4096, (number + 1) * 4096);
  const childrenOf = (number: number) => cellsOf(pageAt(number), false).map(childOf);
  const branches = [...Array(Math.floor(bytes.length / 4096)).keys()].filter(
    (number) => number > 1 && pageAt(number)[18] === 1,
  );
  const root = branches.find((number) => childrenOf(number).every((child) => branches.includes(child)));
  const [left = 0, own = 0] = childrenOf(root ?? 0);
  const { page, key, data } = cellsOf(pageAt(childrenOf(own)[3] ?? 0), true)[0] as Cell;
  const file = openSync(fileOf(folder), "r+");
  writeSync(file, Buffer.of(0x40), 0, 1, left * 4096 + 21);
  closeSync(file);
  storage.commit({ records: [], writes: [put(page.toString("utf8", key, data), undefined)] });
  t.throws(() => storage.close(), { code: "damaged-store" });
});

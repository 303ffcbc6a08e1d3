/** The reader for worker threads finds in the pages of the file what the library finds, and never mixes two commits. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { KeyRange, Write } from "../../actors/transaction.js";
import { randomFrom } from "../../cli/prove/simulation/random.js";
import { MARK_FILE } from "../../storage/guard.js";
import { PageReader, SnapshotOvertaken } from "../../storage/lmdb/page-reader.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import { StoreReader } from "../../storage/reader.js";
import type { Storage } from "../../storage/storage.js";
import { timeLimit } from "../limits.js";
import { seeds } from "../sample.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

function opened(folder: string): Storage {
  const storage = openLmdb({ folder, identity: { cluster: "abc", node: "n1" }, create: true });
  Array.from(storage.replay());
  return storage;
}

/** Closing moves all rows into the data table. */
function writeAndClose(folder: string, writes: Write[]): void {
  const storage = opened(folder);
  storage.commit({ records: [], writes });
  storage.close();
}

const random = randomFrom(seeds(1)[0] ?? 1);
const pick = <T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)] as T;
// Long keys make a deep tree, and long values get pages of their own.
const anyKey = (): string => pick(["a", "é", "\u{1f600}", "\uffff", "k".repeat(300)]) + Math.floor(random() * 700);
const anyValue = (): string | undefined => pick([undefined, "1", "2", `"${"x".repeat(pick([50, 50, 9000]))}"`]);

/** Renews the reader, and returns the random questions that it answers differently from the owner. */
function differences(reader: StoreReader, storage: Storage): unknown[] {
  const inTime = timeLimit("the reader is renewed");
  while (!reader.renew(storage.frame)) inTime();
  const wrong: unknown[] = [];
  for (let question = 0; question < 100; question += 1) {
    const key = anyKey();
    const range: KeyRange = { ...(random() < 0.8 && { start: anyKey() }), ...(random() < 0.8 && { end: anyKey() }) };
    const query = [range, pick([1, 40]), random() < 0.5] as const;
    if (!isDeepStrictEqual(reader.get(key), storage.get(key))) wrong.push(key);
    if (!isDeepStrictEqual(reader.scan(...query), storage.scan(...query))) wrong.push(query);
  }
  return wrong;
}

t.test("keys and ranges are those of the owner, in an empty tree and in a deep one", async (t) => {
  const folder = temporaryFolder(t);
  let storage = opened(folder);
  const reader = new StoreReader(folder, new Set(), new PageReader(folder));
  t.same(differences(reader, storage), [], "before the first commit");
  for (let round = 0; round < 24; round += 1) {
    const keys = [...new Set(Array.from({ length: 300 }, anyKey))];
    storage.commit({ records: [], writes: keys.map((key) => ({ key, value: anyValue(), version: `t${round}` })) });
    if (round % 2 === 1) storage.settle();
    if (round % 5 === 4) {
      storage.close();
      storage = opened(folder);
    }
    t.same(differences(reader, storage), [], `after commit ${round}`);
  }
  t.ok(reader.scan({}, 5000).length > 1000, "the store has many keys");
  reader.close();
  storage.close();
});

t.test("a page that is read after a later commit is refused", async (t) => {
  const folder = temporaryFolder(t);
  const all = (version: string): Write[] =>
    Array.from({ length: 1000 }, (_, key) => ({ key: `k${key}`, value: "1", version }));
  writeAndClose(folder, all("old"));
  const reader = new PageReader(folder);
  reader.renew();
  t.equal(reader.get("k0")?.version, "old");
  writeAndClose(folder, all("new"));
  t.equal(reader.get("k0")?.version, "old", "a page that was read before stays valid");
  t.throws(() => reader.get("k999"), SnapshotOvertaken);
  reader.renew();
  t.same([reader.get("k0")?.version, reader.get("k999")?.version], ["new", "new"]);
  reader.close();
});

t.test("a commit is not read before its owner has marked it as durable", async (t) => {
  const folder = temporaryFolder(t);
  const mark = join(folder, MARK_FILE);
  writeAndClose(folder, [{ key: "a", value: "1", version: "old" }]);
  const earlier = readFileSync(mark);
  writeAndClose(folder, [{ key: "a", value: "2", version: "new" }]);
  const later = readFileSync(mark);
  const reader = new PageReader(folder);
  writeFileSync(mark, earlier);
  t.equal(reader.renew(), undefined);
  writeFileSync(mark, later);
  reader.renew();
  t.equal(reader.get("a")?.version, "new");
  reader.close();
});

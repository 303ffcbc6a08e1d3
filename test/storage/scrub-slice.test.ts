/** The slices of a scrub find damaged rows and pages, and accept a healthy store whatever is written between them. */

import { closeSync, cpSync, openSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { randomFrom } from "../../cli/prove/simulation/random.js";
import { fileOf } from "../../storage/lmdb/environment.js";
import { HEAD_BYTES, type Meta, newestMeta, numberAt } from "../../storage/lmdb/free-pages.js";
import { APART, type Cell, cellsOf, childOf, MAIN_AT, treeAt } from "../../storage/lmdb/tree.js";
import { compactStore } from "../../storage/maintenance/copy.js";
import { type ScrubCursor, scrubSlice } from "../../storage/maintenance/scrub-slice.js";
import { Snapshot } from "../../storage/maintenance/snapshot.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import type { Storage } from "../../storage/storage.js";
import { concluded, put } from "../contract/records.js";
import { type Test, t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const identity = { cluster: "abc", node: "n1" };
const KEYS = 150;
/** Long keys give the tree three levels with few rows. */
const keyOf = (index: number): string => `${String(index).padStart(3, "0")}${"k".repeat(500)}`;

function opened(folder: string): Storage {
  const storage = openLmdb({ folder, identity, create: true, scrubbed: true, retainedChanges: 1 });
  Array.from(storage.replay());
  return storage;
}

const template = join(temporaryFolder(t), "n1");
const first = opened(template);
const writes = Array.from({ length: KEYS }, (_, index) =>
  put(keyOf(index), `"${"v".repeat(index === 70 ? 9000 : 9)}"`),
);
first.commit({ records: [concluded("only-logged")], writes });
first.close();

function copy(t: Test): string {
  const folder = join(temporaryFolder(t), "n1");
  cpSync(template, folder, { recursive: true });
  return folder;
}

/** Runs a pass in slices of one row, and returns their number. */
function pass(folder: string, between: (cursor: ScrubCursor) => void = () => undefined): number {
  let cursor: ScrubCursor | undefined;
  for (let slices = 1; slices < 10 * KEYS; slices += 1) {
    cursor = scrubSlice({ folder, identity, sinceEpoch: 0 }, cursor, 0);
    if (!cursor) return slices;
    between(cursor);
  }
  throw new Error("the pass does not end");
}

type Pages = { root: Cell[]; below(cell: Cell | undefined, isLeaf: boolean): Cell[]; bytes: Buffer; meta: Meta };

function damage(folder: string, change: (pages: Pages) => void): void {
  const bytes = readFileSync(fileOf(folder));
  const file = openSync(fileOf(folder), "r");
  const meta = newestMeta(file) as Meta;
  closeSync(file);
  const cells = (page: number, isLeaf: boolean): Cell[] =>
    cellsOf(bytes.subarray(page * meta.pageSize, (page + 1) * meta.pageSize), isLeaf);
  const tables = cells(treeAt(meta.first, MAIN_AT).root, true);
  const record = tables.find(({ page, key, data }) => page.toString("latin1", key, data) === "data\0") as Cell;
  const root = cells(treeAt(record.page, record.data).root, false);
  change({ root, below: (cell, isLeaf) => cells(childOf(cell as Cell), isLeaf), bytes, meta });
  writeFileSync(fileOf(folder), bytes, { flag: "r+" });
}

function dropLast([{ page }]: [Cell, ...Cell[]]): void {
  page.writeUInt16LE(page.readUInt16LE(20) - 2, 20);
}

function flip(page: Buffer, at: number): void {
  page.writeUInt8(page.readUInt8(at) ^ 1, at);
}

const DAMAGES: Record<string, [RegExp, (pages: Pages) => void]> = {
  "a lost subtree": [/free space of a page/, ({ root, below }) => dropLast(below(root[1], false) as [Cell])],
  "a branch key that is too high": [
    /order of the keys|path to a key/,
    ({ root: [, cell] }) => cell?.page.write("l", cell.data - 1),
  ],
  "a branch key that is too low": [
    /order of the keys|path to a key/,
    ({ root: [, cell] }) =>
      cell?.page.write(keyOf(Number(cell.page.toString("latin1", cell.key, cell.key + 3)) - 1), cell.key),
  ],
  "a reference to another subtree": [
    /order of the keys|path to a key/,
    ({ root: [one, other] }) => other?.page.writeUInt32LE(childOf(one as Cell), other.node),
  ],
  "a page of zeros": [/header of a page/, ({ root, below }) => below(root[1], false)[0]?.page.fill(0)],
  "a flipped bit in a large value": [
    /row of the data table/,
    ({ root, below, bytes, meta }) => {
      const rows = root.flatMap((cell) => below(cell, false)).flatMap((cell) => below(cell, true));
      const { page, data } = rows.find(({ flags }) => flags === APART) as Cell;
      flip(bytes, numberAt(page, data) * meta.pageSize + HEAD_BYTES + 8000);
    },
  ],
  "a flipped bit in the log": [/row of the log table/, ({ bytes }) => flip(bytes, bytes.indexOf("only-logged"))],
};

for (const [name, [message, change]] of Object.entries(DAMAGES)) {
  t.test(`${name} is found, although the rows cannot be counted`, async (t) => {
    const folder = copy(t);
    damage(folder, change);
    // To the next slice, this looks like a commit in between.
    const forget = (cursor: ScrubCursor): void => void Object.assign(cursor, { commit: -1 });
    t.throws(() => pass(folder, forget), { code: "damaged-store", message });
  });
}

t.test("an earlier version of a page is found by the count, if nothing is written", async (t) => {
  const folder = copy(t);
  damage(folder, ({ root, below }) => {
    const leaf = below(below(root[0], false)[0], true) as [Cell];
    const { page, node, data, size } = leaf.at(-1) as Cell;
    dropLast(leaf);
    page.writeUInt16LE(page.readUInt16LE(22) + 2 * Math.ceil((data + size - node) / 2), 22);
  });
  t.throws(() => pass(folder), { code: "damaged-store", message: /with 149 of 150 rows/ });
});

t.test("a pass continues in a compacted file whose commit has the same number", async (t) => {
  const compacted = (folder: string) => {
    const [source, target] = [new Snapshot({ folder, identity, sinceEpoch: 0 }), join(temporaryFolder(t), "n1")];
    Array.from(compactStore(source, target));
    source.close();
    return { folder: target, identity, sinceEpoch: 0 };
  };
  const folder = copy(t);
  const cursor = scrubSlice(compacted(folder), undefined, 0);
  const storage = opened(folder);
  storage.commit({ records: [], writes: [put("0", "1")] });
  storage.close();
  const later = compacted(folder);
  t.equal(scrubSlice(later, undefined, 0)?.commit, cursor?.commit);
  t.equal(scrubSlice(later, cursor, Number.POSITIVE_INFINITY), undefined);
});

t.test("a healthy store passes whatever is written between the slices, and keeps its size", async (t) => {
  const sizeAfter = (run: (folder: string, write: () => void) => void): number => {
    const [folder, random] = [copy(t), randomFrom(1)];
    const draw = (limit: number): number => Math.floor(random() * limit);
    run(folder, () => {
      // Closing the store moves the writes from its journal into its pages.
      const [storage, start, isDelete] = [opened(folder), draw(KEYS), draw(2) === 0];
      const keys = Array.from({ length: draw(30) }, (_, index) => keyOf(start + index));
      const changes = keys.map((key) => ({
        ...put(key, `"${"w".repeat(draw(3000))}"`),
        ...(isDelete && { value: undefined }),
      }));
      storage.commit({ records: [], writes: changes });
      storage.close();
    });
    return statSync(fileOf(folder)).size;
  };
  let commits = 0;
  const scrubbed = sizeAfter((folder, write) => {
    pass(folder, ({ table, rows }) => {
      if (table > 0 || rows % 3 > 0) return;
      write();
      commits += 1;
    });
  });
  t.ok(commits > 10, `${commits} commits came between the slices`);
  t.equal(
    scrubbed,
    sizeAfter((_, write) => Array.from({ length: commits }, write)),
  );
});

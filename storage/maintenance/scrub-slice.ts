/**
 * Checks a part of a store that is in use. Each slice reads the latest commit and continues at a key, so writes between two slices
 * do not matter.
 *
 * Rows cannot be counted across commits. So a slice reads checked pages: a page that has lost a row or a subtree has a gap, and
 * a misleading key of a branch page contradicts the pages below it.
 */

import { isSealed } from "../codec.js";
import { type Meta, newestMeta, numberAt } from "../lmdb/free-pages.js";
import { DataFile, TablePages } from "../lmdb/table-pages.js";
import { asDamage, demand, MAIN_AT, numberOf, TABLES, treeAt } from "../lmdb/tree.js";
import { Snapshot, type Target } from "./snapshot.js";

/**
 * Where a slice begins. `key` is in hex. `rows` come before that key, and count only while the store stays at `commit`. A compaction or
 * a repair numbers the commits anew, so the node's `epoch` must be the same too.
 */
export type ScrubCursor = { table: number; key: string; rows: number; commit: number; epoch?: number };

const START: ScrubCursor = { table: 0, key: "", rows: 0, commit: 0 };

/** Checks rows for about `ms`, and at least one. Returns the next cursor, or undefined at the end. Throws `Broken` for damage. */
export function scrubSlice(target: Target, cursor: ScrubCursor | undefined, ms: number): ScrubCursor | undefined {
  // While a snapshot is open, LMDB reuses no page of its commit or of a later one.
  const snapshot = new Snapshot(target);
  let file: DataFile | undefined;
  try {
    file = new DataFile(target.folder, (page) => demand(numberAt(page, 8) <= meta.commit, "the header of a page"));
    const meta = settledMeta(file.descriptor);
    const { epoch } = snapshot.progress;
    const start = cursor?.epoch === epoch ? cursor : { ...(cursor ?? START), commit: 0 };
    const next = check(file, meta, start, performance.now() + ms);
    return next && { ...next, epoch };
  } catch (error) {
    throw asDamage(target.folder, error);
  } finally {
    file?.close();
    snapshot.close();
  }
}

/** A read can overlap the write of a meta page. A second read that agrees has seen the whole write. */
function settledMeta(file: number): Meta {
  const meta = newestMeta(file);
  if (!meta) throw new RangeError("the meta pages of the data file are damaged");
  return newestMeta(file)?.first.equals(meta.first) ? meta : settledMeta(file);
}

function check(file: DataFile, meta: Meta, cursor: ScrubCursor, endAt: number): ScrubCursor | undefined {
  const name = TABLES[cursor.table];
  if (name === undefined) return undefined;
  const record = new TablePages(file, treeAt(meta.first, MAIN_AT)).find(`${name}\0`);
  if (!record) throw new RangeError(`the ${name} table is damaged`);
  const tree = treeAt(record, 0);
  const commit = cursor.key === "" ? meta.commit : cursor.commit;
  let { rows } = cursor;
  for (const { cell, value } of new TablePages(file, tree).cellsFrom(Buffer.from(cursor.key, "hex"))) {
    const key = cell.page.subarray(cell.key, cell.data);
    if (rows > cursor.rows && performance.now() >= endAt) return { ...cursor, key: key.toString("hex"), rows, commit };
    demand(isSealed(name === "data" ? key : String(numberOf(cell)), value), `a row of the ${name} table`);
    rows += 1;
  }
  demand(commit !== meta.commit || rows === tree.entries, `the ${name} table, with ${rows} of ${tree.entries} rows,`);
  return check(file, meta, { ...START, table: cursor.table + 1 }, endAt);
}

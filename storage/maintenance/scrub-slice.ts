/**
 * Checks a part of a store that is in use. Each slice reads the latest commit and continues at a key, so writes between two slices
 * do not matter.
 *
 * Rows cannot be counted across commits. So a slice reads checked pages: a page that has lost a row or a subtree has a gap, and
 * a misleading key of a branch page contradicts the pages below it.
 */

import { isSealed } from "../codec.js";
import { keyOf, type Tables } from "../lmdb/table-pages.js";
import { asDamage, demand, numberOf, TABLES } from "../lmdb/tree.js";
import { Snapshot, type Target } from "./snapshot.js";

/**
 * Where a slice begins. `key` is in hex. `rows` come before that key, and count only while the store stays at `commit`. A compaction or
 * a repair numbers the commits anew, so the node's `epoch` must be the same too.
 */
export type ScrubCursor = { table: number; key: string; rows: number; commit: number; epoch?: number };

const START: ScrubCursor = { table: 0, key: "", rows: 0, commit: 0 };

/** Checks rows for about `ms`, and at least one. Returns the next cursor, or undefined at the end. Throws `Broken` for damage. */
export function scrubSlice(target: Target, cursor: ScrubCursor | undefined, ms: number): ScrubCursor | undefined {
  const snapshot = new Snapshot(target);
  try {
    const { epoch } = snapshot.progress;
    const start = cursor?.epoch === epoch ? cursor : { ...(cursor ?? START), commit: 0 };
    const next = check(snapshot.tables, start, performance.now() + ms);
    return next && { ...next, epoch };
  } catch (error) {
    throw asDamage(target.folder, error);
  } finally {
    snapshot.close();
  }
}

function check(tables: Tables, cursor: ScrubCursor, endAt: number): ScrubCursor | undefined {
  const name = TABLES[cursor.table];
  if (name === undefined) return undefined;
  const table = tables[name];
  const commit = cursor.key === "" ? tables.commit : cursor.commit;
  let { rows } = cursor;
  for (const { cell, value } of table.cellsFrom(Buffer.from(cursor.key, "hex"))) {
    const key = keyOf(cell);
    if (rows > cursor.rows && performance.now() >= endAt) return { ...cursor, key: key.toString("hex"), rows, commit };
    demand(isSealed(name === "data" ? key : String(numberOf(cell)), value), `a row of the ${name} table`);
    rows += 1;
  }
  demand(commit !== tables.commit || rows === table.size, `the ${name} table, with ${rows} of ${table.size} rows,`);
  return check(tables, { ...START, table: cursor.table + 1 }, endAt);
}

/** Finds the tables of a data file whose meta pages may be damaged. The headers of pages and the checksum of `progress` prove them. */

import { fstatSync } from "node:fs";
import { Broken } from "../../actors/protocol.js";
import { HEAD_BYTES, META_BYTES, type Meta, numberAt } from "../lmdb/free-pages.js";
import { type DataFile, type Tables, tablesAt } from "../lmdb/table-pages.js";
import { isPageDamage, MAIN_AT, PAGE_SIZES } from "../lmdb/tree.js";

type Found = { meta: Meta; tables: Tables };

/** Offsets in a meta page, and in the header of any other page. */
const AT = { depth: MAIN_AT + 6, root: MAIN_AT + 40, commit: 152, written: 8 };

/** Returns the tables of the latest commit that can be found. Throws a `RangeError` if neither meta page leads to any. */
export function readableTables(file: DataFile): Tables {
  const found = PAGE_SIZES.flatMap((size) =>
    [0, 1].flatMap((page) => unlessDamaged(() => foundAt(file, page, size)) ?? []),
  );
  const [latest, other] = found.sort(
    (left, right) => (right.tables.progress?.commits ?? 0) - (left.tables.progress?.commits ?? 0),
  );
  if (!latest) throw new RangeError("neither meta page of the data file leads to its tables");
  return (other ? undefined : tablesAfter(file, latest.meta)) ?? latest.tables;
}

function foundAt(file: DataFile, page: number, pageSize: number): Found {
  // A reader of tables needs neither the number of pages nor the list of free pages.
  const meta: Meta = { pageSize, pages: 0, root: 0n, commit: 0, first: Buffer.alloc(META_BYTES) };
  meta.commit = numberAt(file.read(page, meta, meta.first), AT.commit);
  return { meta, tables: tablesAt(file, meta) };
}

/** The damaged meta page may have been that of the next commit. One of the pages that this commit has written lists its tables. */
function tablesAfter(file: DataFile, before: Meta): Tables | undefined {
  const meta: Meta = { ...before, commit: before.commit + 1, first: Buffer.alloc(META_BYTES) };
  meta.first.writeUInt16LE(1, AT.depth);
  const [head, pages] = [Buffer.alloc(HEAD_BYTES), Math.floor(fstatSync(file.descriptor).size / meta.pageSize)];
  for (let page = 2; page < pages; page += 1) {
    if (unlessDamaged(() => numberAt(file.read(page, meta, head), AT.written)) !== meta.commit) continue;
    meta.first.writeBigUInt64LE(BigInt(page), AT.root);
    const tables = unlessDamaged(() => tablesAt(file, meta));
    if (tables) return tables;
  }
  return undefined;
}

function unlessDamaged<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (isPageDamage(error) || error instanceof SyntaxError || error instanceof Broken) return undefined;
    throw error;
  }
}

/**
 * How a SQL database or etcd stores files. A file has the row that it has in a cluster. The bytes of a large file belong to an upload,
 * which has these keys:
 *
 * - Its chunks, which never change.
 * - A mark for each file that needs the upload (FILE2).
 * - A header while the upload may be unneeded. Its value is the time from which the collector examines the upload. The header is written
 *   before the first chunk, by each commit of the staged content, and by each commit that removes a mark.
 * - A tombstone in place of the header while the collector deletes the chunks.
 *
 * None of these keys appears in the change feed, so the watches of releases without files cannot see them either.
 */

import { type FileRow, pathIn } from "../../../actors/data/file.js";
import { isHiddenKey, isOwnKey, OWN, prefixRange, type RangeQuery } from "../../../actors/data/key-order.js";
import { keyReadBy } from "../../../actors/data/operations.js";
import type { Page } from "../../../actors/message.js";
import type { ClientOperation, Key, KeyRange, Stored } from "../../../actors/transaction.js";
import { UPLOAD_IDLE_MS } from "../../api/limits.js";

export const HEADERS: string = `${OWN}content-header/`;
export const TOMBSTONES: string = `${OWN}content-tombstone/`;

/** How long unneeded chunks stay, for staged content and for readers of a replaced file. The margin allows for clocks that differ. */
export const GRACE_MS: number = UPLOAD_IDLE_MS + 5 * 60_000;

/** A row has `upload` exactly if it has `chunks`. */
export type StoredRow = FileRow & { upload?: string };

/** Reads keys and ranges from one snapshot. */
export type ReadKeys = (
  keys: readonly Key[],
  ranges: readonly RangeQuery[],
) => Promise<{ values: readonly (Stored | undefined)[]; pages: readonly Page[] }>;

/** Whether this is the row of a file or a key of an upload. */
export function belongsToFiles(key: Key): boolean {
  return isOwnKey(key) && !isHiddenKey(key);
}

/** The keys whose values an engine must read for these operations. `FileVote` does the reads for files. */
export function keysToRead(operations: readonly ClientOperation[]): Key[] {
  const keys: Key[] = [];
  for (const operation of operations) {
    const key = keyReadBy(operation);
    if (key !== undefined && pathIn(operation.key) === undefined) keys.push(key);
  }
  return keys;
}

export function chunkKey(upload: string, index: number): Key {
  return `${OWN}chunk/${upload}/${index}`;
}

export function chunksOf(upload: string): KeyRange {
  return prefixRange(`${OWN}chunk/${upload}/`);
}

export function putHeader(upload: string, dueAt: number = Date.now() + GRACE_MS): ClientOperation {
  return { op: "put", key: HEADERS + upload, value: String(dueAt) };
}

/** Asks for the first keys of a range, without their values. */
export function firstKeys(range: KeyRange, limit: number): RangeQuery {
  return { range, limit, reverse: false, bare: true };
}

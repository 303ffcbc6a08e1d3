/**
 * A file commits as a key: it has a row of data under one of the cluster's own keys. A small file is stored in its row. A larger
 * file has a content, which each replica keeps next to its storage and names by its digest.
 *
 * FILE1. A replica promises a row only when it holds the content that the row names, on disk.
 * FILE2. Beside the row a mark says that the file needs the content. Row and mark change in one commit.
 * FILE3. A content is removed only when no mark, and no promise of one, names it.
 * FILE4. No file stands where another one needs a folder, so all files together could stand in a folder of a disk.
 */

import type { Env } from "../protocol.js";
import type { Key, KeyRange, Millis, Operation, TxnId, Value, Write } from "../transaction.js";
import { FILE_ROWS, isOwnKey, OWN, prefixRange } from "./key-order.js";

/** The name of a content: SHA-256 in hexadecimal. */
export type Digest = string;

const MARKS = `${OWN}content/`;
/** The rows of all files. */
export const FILES: KeyRange = prefixRange(FILE_ROWS);
/** All marks. */
export const CONTENTS: KeyRange = prefixRange(MARKS);
const DIGEST_LENGTH = 64;

/** The key of a file's row. */
export function fileKey(path: string): Key {
  return FILE_ROWS + path;
}

/** The path of the file with this key, if it is one. */
export function pathIn(key: Key): string | undefined {
  return isOwnKey(key) && key.startsWith(FILE_ROWS) ? key.slice(FILE_ROWS.length) : undefined;
}

/** The key of the mark that says that a file needs a content. */
export function markKey(digest: Digest, path: string): Key {
  return `${MARKS}${digest}/${path}`;
}

/** The content and the file that a mark names. */
export function markIn(key: Key): { digest: Digest; path: string } | undefined {
  if (!isOwnKey(key) || !key.startsWith(MARKS)) return undefined;
  const end = MARKS.length + DIGEST_LENGTH;
  return { digest: key.slice(MARKS.length, end), path: key.slice(end + 1) };
}

/** All marks of a content. */
export function marksOf(digest: Digest): KeyRange {
  return prefixRange(`${MARKS}${digest}/`);
}

/** The value of a file's row, as JSON. */
export type FileRow = {
  size: number;
  digest: Digest;
  /** When it was written: by the clock of the coordinator, unless the writer says. */
  modified?: Millis;
  /** Its content type. */
  type?: string;
  /** Its permissions, if the writer has named them. */
  mode?: number;
  /** The bytes of a small file in base64. */
  inline?: string;
  /** The digests of the chunks of the content in base64, one after the other. */
  chunks?: string;
};

/** The content that a row names; none for a small file. */
export function contentIn(row: Value | undefined): Digest | undefined {
  if (typeof row !== "string") return undefined;
  const { digest, chunks } = JSON.parse(row) as FileRow;
  return chunks === undefined ? undefined : digest;
}

/** The only kinds that reach the row of a file. Validation keeps all other kinds away from it. */
export type RowOperation = Extract<Operation, { op: "put" | "del" | "copy" }>;
type Put = Extract<Operation, { op: "put" }>;

/** Whether a put writes a file without a time. */
export function isUndated({ key, value }: Put): boolean {
  return pathIn(key) !== undefined && (JSON.parse(String(value)) as FileRow).modified === undefined;
}

/** Adds the time at which the file was written. */
export function dated(put: Put, now: Millis): Put {
  const row = JSON.parse(String(put.value)) as FileRow;
  return { ...put, value: JSON.stringify({ ...row, modified: Math.floor(now) }) };
}

/** FILE1. Whether a write needs a content that is not here. */
export function lacksContent({ key, value }: Write, env: Pick<Env, "holds">): boolean {
  const digest = pathIn(key) === undefined ? undefined : contentIn(value);
  return digest !== undefined && !env.holds(digest);
}

/** FILE2. The marks that change with the row of a file. They need no locks of their own, since the row is locked. */
export function marksFor({ key, value }: Write, version: TxnId, env: Pick<Env, "read">): Write[] {
  const path = pathIn(key);
  if (path === undefined) return [];
  const before = contentIn(env.read(key)?.value);
  const after = contentIn(value);
  if (before === after) return [];
  const marks: Write[] = [];
  if (before !== undefined) marks.push({ key: markKey(before, path), value: undefined, version });
  if (after !== undefined) marks.push({ key: markKey(after, path), value: "null", version });
  return marks;
}

/**
 * FILE4. The keys that the folders of a file would have as files. A writer of the file locks them for reading, so that
 * they stay free.
 */
export function folderKeys(key: Key): Key[] {
  const path = pathIn(key);
  if (path === undefined) return [];
  const keys: Key[] = [];
  for (let end = path.indexOf("/"); end >= 0; end = path.indexOf("/", end + 1)) keys.push(fileKey(path.slice(0, end)));
  return keys;
}

/** FILE4. A file that stands in the way of these writes, once all of them have taken effect. */
export function obstacleTo(writes: readonly Write[], env: Pick<Env, "read" | "scan">): string | undefined {
  const files = new Map(writes.filter(({ key }) => pathIn(key) !== undefined).map(({ key, value }) => [key, value]));
  const exists = (key: Key) => (files.has(key) ? files.get(key) !== undefined : env.read(key) !== undefined);
  for (const [key, value] of files) {
    if (value === undefined) continue;
    const obstacle = folderKeys(key).find(exists) ?? childOf(key, files, env);
    if (obstacle !== undefined) return pathIn(obstacle);
  }
  return undefined;
}

/** A file in the folder that this file would replace. */
function childOf(key: Key, files: ReadonlyMap<Key, unknown>, env: Pick<Env, "scan">): Key | undefined {
  const children = env.scan(prefixRange(`${key}/`), files.size + 1);
  return children.find((child) => !files.has(child.key) || files.get(child.key) !== undefined)?.key;
}

/** Does for a SQL database or etcd what a replica does in its vote on files: FILE1, FILE2 and FILE4, and the resolution of copies. */

import { folderKeys, markKey, obstacleTo, pathIn } from "../../../actors/data/file.js";
import { prefixRange, type RangeQuery } from "../../../actors/data/key-order.js";
import { isDeletion, keyReadBy, writeOf } from "../../../actors/data/operations.js";
import type { ClientOperation, Entry, Key, Stored, Why, Write } from "../../../actors/transaction.js";
import { CHUNK_BYTES } from "../../encoding/file-contents.js";
import { TransactionSize } from "../../validation/transaction-size.js";
import type { CheckedTransaction } from "../../validation/transactions.js";
import { chunksOf, firstKeys, HEADERS, putHeader, type ReadKeys, type StoredRow } from "./layout.js";

/** The most keys, and the most ranges, in one read. SQLite allows 500 parts in a query, and this many rows fit into one answer. */
const BATCH = 128;

/** `isInBranch` says that the chunks are part of the transaction itself, so they have no header and cannot be missing. */
export type StagedUpload = { upload: string; size: number; isInBranch: boolean };

/** `files` is present if the transaction changes files. */
export type FileTransaction = CheckedTransaction & { files?: FileVote | undefined };

export class FileVote {
  /** The keys that the engine must lock before `cast`. The shared locks on a file's folders also protect the range below each file. */
  readonly locks: { written: Key[]; read: Key[] };
  readonly #operations: readonly ClientOperation[];
  readonly #staged: ReadonlyMap<string, StagedUpload>;
  readonly #sources: ReadonlySet<Key>;

  /** `staged` has the uploads by digest. The operations do not name them, so a request with a new upload keeps its fingerprint. */
  constructor(operations: readonly ClientOperation[], staged: ReadonlyMap<string, StagedUpload>) {
    this.#operations = operations.filter(({ key }) => pathIn(key) !== undefined);
    this.#staged = staged;
    this.#sources = new Set(this.#operations.flatMap((operation) => keyReadBy(operation) ?? []));
    const folders = this.#operations.flatMap((operation) => (isDeletion(operation) ? [] : folderKeys(operation.key)));
    this.locks = {
      written: [...this.#operations.map(({ key }) => key), ...this.#earlier.map(({ upload }) => HEADERS + upload)],
      read: [...new Set([...this.#sources, ...folders])],
    };
  }

  /** The uploads whose chunks were written before the transaction. */
  get #earlier(): StagedUpload[] {
    return [...this.#staged.values()].filter(({ isInBranch }) => !isInBranch);
  }

  /**
   * Replaces the file operations in `all` with puts and deletes, or resolves with the reason for an abort. What `read` returns must stay
   * true until the commit. `countsChunks` is for a database whose settings may let it lose its last writes in a crash.
   */
  async cast(all: readonly ClientOperation[], read: ReadKeys, countsChunks: boolean): Promise<ClientOperation[] | Why> {
    const counted = countsChunks ? this.#earlier : [];
    const ranges = [...this.#folderRanges(), ...counted.map((one) => firstKeys(chunksOf(one.upload), countOf(one)))];
    const seen = await this.#read(read, ranges);
    const isComplete = (one: StagedUpload): boolean =>
      seen.values.has(HEADERS + one.upload) &&
      (!countsChunks || seen.lists.get(chunksOf(one.upload).start)?.length === countOf(one));
    const writes: Write[] = [];
    for (const operation of this.#operations) {
      const write = this.#rowAfter(operation, seen, isComplete);
      if ("code" in write) return write;
      writes.push(write);
    }
    const file = obstacleTo(writes, {
      read: (key) => seen.values.get(key),
      scan: ({ start }) => seen.lists.get(start) ?? [],
    });
    if (file !== undefined) return { code: "path-taken", file };
    return [...all.filter(({ key }) => pathIn(key) === undefined), ...this.#withMarks(writes, seen)];
  }

  #rowAfter(operation: ClientOperation, seen: Seen, isComplete: (one: StagedUpload) => boolean): Write | Why {
    const write = writeOf(operation, "", (key) => seen.values.get(key)?.value);
    // Only a put brings a new row, which still lacks its date and its upload.
    if ("code" in write || operation.op !== "put") return write;
    const row = JSON.parse(String(operation.value)) as StoredRow;
    const staged = row.chunks === undefined ? undefined : this.#staged.get(row.digest);
    const isStored = row.chunks === undefined || (staged && (staged.isInBranch || isComplete(staged)));
    if (!isStored) return { code: "no-content", key: operation.key };
    return {
      ...write,
      value: JSON.stringify({ ...row, modified: row.modified ?? Date.now(), upload: staged?.upload }),
    };
  }

  #withMarks(writes: readonly Write[], { uploads }: Seen): ClientOperation[] {
    const operations: ClientOperation[] = [];
    const headers = new Set(this.#earlier.map(({ upload }) => upload));
    const total = new TransactionSize();
    for (const { key, value } of writes) {
      const operation: ClientOperation = value === undefined ? { op: "del", key } : { op: "put", key, value };
      total.add(operation);
      operations.push(operation);
      const [path = "", before, after] = [pathIn(key), uploads.get(key), uploadIn(value)];
      if (before === after) continue;
      if (after !== undefined) operations.push({ op: "put", key: markKey(after, path), value: "null" });
      if (before === undefined) continue;
      operations.push({ op: "del", key: markKey(before, path) });
      headers.add(before);
    }
    return [...operations, ...[...headers].map((upload) => putHeader(upload))];
  }

  /** Asks for one more file below each new file than the transaction deletes there. */
  #folderRanges(): RangeQuery[] {
    const deleted = new Map<Key, number>();
    for (const { key } of this.#operations.filter(isDeletion)) {
      for (const folder of folderKeys(key)) deleted.set(folder, (deleted.get(folder) ?? 0) + 1);
    }
    const written = this.#operations.filter((operation) => !isDeletion(operation));
    return written.map(({ key }) => firstKeys(prefixRange(`${key}/`), (deleted.get(key) ?? 0) + 1));
  }

  async #read(read: ReadKeys, asked: readonly RangeQuery[]): Promise<Seen> {
    const seen: Seen = { values: new Map(), uploads: new Map(), lists: new Map() };
    const keys = [...new Set([...this.locks.written, ...this.locks.read])];
    const ranges = asked.map((query) => ({ query, start: query.range.start }));
    const copied = new TransactionSize();
    const note = (key: Key, stored: Stored | undefined): void => {
      if (!stored) return;
      // The rows of 20,000 small files can have more than a gigabyte, so only those to copy are kept.
      if (this.#sources.has(key)) copied.add({ op: "put", key, value: stored.value });
      seen.values.set(key, this.#sources.has(key) ? stored : { ...stored, value: "" });
      seen.uploads.set(key, uploadIn(stored.value));
    };
    while (keys.length + ranges.length > 0) {
      const [someKeys, someRanges] = [keys.splice(0, BATCH), ranges.splice(0, BATCH)];
      const queries = someRanges.map(({ query }) => query);
      const { values, pages } = await read(someKeys, queries);
      for (const [index, key] of someKeys.entries()) note(key, values[index]);
      for (const [index, { query, start }] of someRanges.entries()) {
        const { entries = [], more, covered } = pages[index] ?? {};
        seen.lists.set(start, [...(seen.lists.get(start) ?? []), ...entries]);
        // A page also ends when it has reached its size in bytes.
        const rest = firstKeys({ ...query.range, start: covered?.end }, query.limit - entries.length);
        if (more && rest.limit > 0) ranges.push({ query: rest, start });
      }
    }
    return seen;
  }
}

/** `lists` has the entries of each range by its start. */
type Seen = { values: Map<Key, Stored>; uploads: Map<Key, string | undefined>; lists: Map<Key | undefined, Entry[]> };

function uploadIn(row: Write["value"]): string | undefined {
  return typeof row === "string" ? (JSON.parse(row) as StoredRow).upload : undefined;
}

function countOf({ size }: StagedUpload): number {
  return Math.ceil(size / CHUNK_BYTES);
}

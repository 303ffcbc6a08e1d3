/**
 * Makes a node's store anew, page by page. Its identity comes last, so it cannot be opened before it is whole and on
 * disk.
 */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { contentsFolder, stagedFolder } from "../contents/contents.js";
import { type Identity, MARK_FILE, MarkWriter, type Progress, writeIdentity } from "../guard.js";
import { bytesOf, type Environment, fileOf, openEnvironment, transact } from "../lmdb/environment.js";
import { addReserve } from "../lmdb/space.js";
import { stamped, vouchFor } from "../lmdb/untouched.js";
import { handOver } from "../ownership.js";
import { flushFolder, removePath, replaceFile } from "../system.js";

/** Rows and bytes of one transaction: about what is held in memory. */
const PAGE_ROWS = 10_000;
const PAGE_BYTES = 8 * 1024 * 1024;

export class StoreDraft {
  readonly #folder: string;
  readonly #target: Environment;
  #commits = 0;

  /** Anything in the folder is a draft that was left behind. */
  constructor(folder: string) {
    this.#folder = folder;
    removePath(folder);
    this.#target = openEnvironment(folder, "create");
  }

  /** Writes sealed rows of data. */
  putData(rows: readonly { key: Uint8Array; value: Uint8Array }[]): void {
    const { data } = this.#target;
    this.#transact(() => rows.forEach(({ key, value }) => void data.putSync(asBuffer(key), asBuffer(value))));
  }

  /** Writes sealed rows of another table. */
  put(table: "log" | "changes", rows: readonly { key: number; value: Uint8Array }[]): void {
    const target = this.#target[table];
    this.#transact(() => rows.forEach(({ key, value }) => void target.putSync(key, asBuffer(value))));
  }

  /** Completes the store. `commits`: only if it continues the count of the store that it replaces. */
  finish(identity: Identity, come: Omit<Progress, keyof Identity | "commits"> & { commits?: number }): void {
    const progress: Progress = { commits: this.#commits + 1, ...come, ...identity };
    this.#transact(() => void this.#target.root.putSync("progress", progress));
    this.#target.root.close();
    const mark = new MarkWriter(this.#folder);
    mark.write({ commits: progress.commits, bytes: bytesOf(this.#folder), file: stamped(this.#folder) });
    mark.close();
    flushFolder(join(this.#folder, "lmdb"));
    writeIdentity(this.#folder, identity);
  }

  /** Closes a draft that will not be finished. The files stay. */
  abandon(): void {
    void this.#target.root.close();
  }

  #transact(work: () => void): void {
    this.#commits += 1;
    transact(this.#target, work);
  }
}

/** Takes from the disk all that the first start of a finished draft needs, because the disk may be full by then. */
export function prepareStart(folder: string): void {
  for (const path of [contentsFolder(folder), stagedFolder(folder)]) mkdirSync(path, { recursive: true, mode: 0o700 });
  addReserve(folder);
}

/**
 * Replaces the file of a store, which must not be open, by that of a draft of the same store. A crash at any step
 * leaves a whole store: the mark asks for no more bytes than the new file has before that takes the name of the old
 * one.
 */
export function adopt(folder: string, draft: string): void {
  handOver(draft);
  replaceFile(join(draft, MARK_FILE), join(folder, MARK_FILE));
  flushFolder(folder);
  // A full disk could not create the lock file again.
  replaceFile(join(draft, "lmdb", "lock.mdb"), join(folder, "lmdb", "lock.mdb"));
  replaceFile(fileOf(draft), fileOf(folder));
  flushFolder(join(folder, "lmdb"));
  vouchFor(folder, stamped(folder));
}

/** Splits rows into pages, each for one transaction. */
export function* pages<Row extends { value: Uint8Array }>(rows: Iterable<Row>): Iterable<Row[]> {
  let page: Row[] = [];
  let bytes = 0;
  for (const row of rows) {
    page.push(row);
    bytes += row.value.length;
    if (page.length < PAGE_ROWS && bytes < PAGE_BYTES) continue;
    yield page;
    page = [];
    bytes = 0;
  }
  if (page.length > 0) yield page;
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

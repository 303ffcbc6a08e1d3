/**
 * Notices what a second SQLite library in this process does to the file. File locks belong to the process, so that library takes itself
 * for the only user: it writes during our transactions, and deletes the WAL file when it closes.
 */

import { closeSync, fstatSync, openSync } from "node:fs";
import { AyesError } from "../../../api/errors.js";
import { tryOr } from "../../../support/thrown-values.js";
import type { SqliteDatabase, SqliteStatement } from "./drivers/opener.js";

const ONE_LIBRARY =
  "open the file with only one SQLite library in each process, and pass that library as in sqlite(() => new Database(path))";

export class WalGuard {
  #path = "";
  /** SQLite keeps no locks on the WAL file, so closing this descriptor releases none. */
  #descriptor: number | undefined;
  /** Some file systems count no links. */
  #isLinked = false;
  #isDeleted = false;
  readonly #versions = new WeakMap<SqliteDatabase, SqliteStatement>();

  /** Call it while a connection has the WAL file open, and call `stop` when that connection closes. */
  watch(path: string): void {
    if (this.#descriptor !== undefined) return;
    this.#path = path;
    this.#descriptor = tryOr(undefined, () => openSync(`${path}-wal`, "r"));
    this.#isLinked = this.#descriptor !== undefined && fstatSync(this.#descriptor).nlink > 0;
  }

  stop(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
    this.#isDeleted = false;
  }

  /** Throws if a commit would go into a deleted file. */
  requireWal(): void {
    this.#isDeleted ||= this.#isLinked && this.#descriptor !== undefined && fstatSync(this.#descriptor).nlink === 0;
    this.requireNoneDeleted();
  }

  /** Throws if `requireWal` has thrown. Reads would then miss the commits of all other connections. */
  requireNoneDeleted(): void {
    if (!this.#isDeleted) return;
    const detail = `the file ${this.#path}-wal was deleted while Ayes was using it, which a second SQLite library in this process does when it closes the database. Nothing was written`;
    throw new AyesError("invalid", detail, { next: `${ONE_LIBRARY}. Then restart the process` });
  }

  /** No connection can commit while the writer has the lock, so the reader must see no new version. */
  watchLock(reader: SqliteDatabase | undefined): () => void {
    const before = this.#versionIn(reader);
    return () => {
      const hasChanged = before !== undefined && (this.#versionIn(reader) ?? before) !== before;
      // A large transaction changes the version too, when it restarts the WAL. The WAL then has no committed pages.
      if (!reader || !hasChanged || checkpoint(reader) <= 0) return;
      const detail = `a second SQLite library in this process has used ${this.#path} during the transaction, in spite of its lock. Nothing was written`;
      throw new AyesError("invalid", detail, { next: ONE_LIBRARY });
    };
  }

  /** Undefined if the reader is locked out, as it can be without a WAL file. */
  #versionIn(reader: SqliteDatabase | undefined): unknown {
    if (!reader || this.#descriptor === undefined) return undefined;
    return tryOr(undefined, () => {
      const statement = this.#versions.getOrInsertComputed(reader, () => reader.prepare("pragma data_version"));
      return Object.values(Object(statement.all()[0]))[0];
    });
  }
}

/** Copies committed pages into the main file, without waiting for any connection or blocking one. Returns the number of pages in the WAL. */
export function checkpoint(db: SqliteDatabase): number {
  return Number(Object.values(Object(db.prepare("pragma main.wal_checkpoint(passive)").all()[0]))[1]);
}

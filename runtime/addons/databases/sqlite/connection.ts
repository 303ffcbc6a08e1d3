/**
 * A file of SQLite, with two connections of our own: one writes, for one transaction after the other, and one reads beside it.
 * Nothing waits inside of SQLite: that would stop this process, which may itself have the lock.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError } from "../../../api/errors.js";
import { deferred } from "../../../async/deferred.js";
import { Lazy } from "../../../async/lazy.js";
import { withinText } from "../../../participants/error-labels.js";
import { parametersOf, render, type Statement } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import { tryOr } from "../../../support/thrown-values.js";
import { markLibrary, markOf } from "./drivers/library-mark.js";
import type { Opener, SqliteDatabase } from "./drivers/opener.js";
import { isBusy } from "./errors.js";
import { checkpoint, WalGuard } from "./wal-guard.js";

/** The most that is waited between two tries to get the lock of another process. */
const AGAIN_MS = 20;
/** How long a question waits for a transaction that is under way. */
const PATIENCE_MS = 5000;
/** After so long with one transaction after the other, the file is left alone for a moment: SQLite itself tries each 100 ms. */
const REST_EVERY_MS = 1000;
const REST_MS = 100;
/** SQLite itself checkpoints only after 1,000 pages, so a copy of an idle file would lack the commits of any connection. */
const CHECKPOINT_EVERY_MS = 1000;

export const MAIN_FILE = "select file from pragma_database_list where name = 'main'";
const WAL = "pragma journal_mode = wal";
/**
 * The connections are our own. These pragmas override those of the application's opener, and are set again after a transaction function
 * has sent a pragma. SQLite itself refuses to change `synchronous` and `journal_mode` inside a transaction.
 */
const PRAGMAS =
  "pragma busy_timeout = 0; pragma locking_mode = normal; pragma fullfsync = 1; pragma checkpoint_fullfsync = 1";
const SETTINGS = `${PRAGMAS}; pragma synchronous = full`;

/** The connection that writes, in a transaction, until it is given back. */
export type Held = { db: SqliteDatabase; leave(): void };

export class SqliteFile {
  /** The path of the file as SQLite reports it. It is empty until the first connection has been opened. */
  path = "";
  readonly guard: WalGuard = new WalGuard();
  readonly #opener: Opener;
  #writer: SqliteDatabase | undefined;
  readonly #reader = new Lazy(async () => {
    this.#openReader = await this.#connect(SETTINGS);
    this.#checkpoints = setInterval(() => this.#checkpoint(), CHECKPOINT_EVERY_MS).unref();
    return this.#openReader;
  });
  #checkpoints: NodeJS.Timeout | undefined;
  #openReader: SqliteDatabase | undefined;
  #mark: string | undefined;
  /** Settled when all have left that came before. */
  #queue: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #leftAt = Number.NEGATIVE_INFINITY;
  #restedAt = Number.NEGATIVE_INFINITY;

  constructor(opener: Opener) {
    this.#opener = opener;
  }

  get exists(): boolean {
    return this.#opener.exists();
  }

  /** Whether a connection with this mark uses another copy of SQLite. Our own mark changes if the application sets the heap limit. */
  isOtherLibrary(mark: unknown): boolean {
    if (mark !== this.#mark && this.#openReader) this.#mark = markOf(this.#openReader);
    return this.#mark !== undefined && mark !== this.#mark;
  }

  /** Switches the file to WAL mode if its file system allows that, and resolves with the mode. The switch is permanent. */
  async journalMode(): Promise<string> {
    const switched = (db: SqliteDatabase) => db.prepare(WAL).all() as { journal_mode: string }[];
    return String((await this.read(switched))[0]?.journal_mode);
  }

  /** Call it under the write lock. The function that it returns throws if another library has used the file since. */
  watchLock(): () => void {
    return this.guard.watchLock(this.#openReader);
  }

  /** Whether a transaction waits for another one of this process. */
  get isWaitedFor(): boolean {
    return this.#waiting > 0;
  }

  /** Begins a transaction, after those that came before. Until it ends, nobody else writes to the file. */
  begin(withinMs: number = PATIENCE_MS): Promise<Held> {
    return this.#begin(withinMs, (held) => held);
  }

  /** Calls `use` as soon as it has the lock. Code of the application that ran in between would block on that lock. */
  async #begin<Answer>(withinMs: number, use: (held: Held) => Answer): Promise<Answer> {
    const until = performance.now() + withinMs;
    const leave = await this.#enter();
    try {
      await this.#rest();
      this.#writer ??= await this.#connect(`${WAL}; ${SETTINGS}`);
      const db = this.#writer;
      return await patiently(until, withinMs, () => {
        this.guard.requireWal();
        db.exec("begin immediate");
        this.guard.watch(this.path);
        return use({ db, leave: () => this.#giveBack(db, leave) });
      });
    } catch (error) {
      leave();
      throw error;
    }
  }

  /** One that is still in a transaction is closed, with its lock. */
  #giveBack(db: SqliteDatabase, leave: () => void): void {
    try {
      if (isIdle(db)) return;
      this.#writer = undefined;
      this.guard.stop();
      db.close();
    } catch {
      // It closes when nothing refers to it any more.
    } finally {
      leave();
    }
  }

  /** Writes in a transaction of its own. */
  async write<Answer>(work: (db: SqliteDatabase) => Answer): Promise<Answer> {
    const ended = await this.#begin(PATIENCE_MS, ({ db, leave }) => {
      try {
        const answer = work(db);
        db.exec("commit");
        return { answer };
      } catch (error) {
        rollBack(db);
        return { error };
      } finally {
        leave();
      }
    });
    if ("error" in ended) throw ended.error;
    return ended.answer;
  }

  /** Reads what is committed, also while a transaction is under way. */
  async read<Answer>(work: (db: SqliteDatabase) => Answer): Promise<Answer> {
    const db = await this.#reader.get();
    this.guard.requireNoneDeleted();
    return patiently(performance.now() + PATIENCE_MS, PATIENCE_MS, () => work(db));
  }

  /** Closes it when nothing is under way. It opens again when it is used again. */
  async close(): Promise<void> {
    const leave = await this.#enter();
    const open = [this.#writer, await this.#reader.current?.catch(() => undefined)];
    clearInterval(this.#checkpoints);
    // The application's own connection may stay open, and SQLite checkpoints only when the last one closes.
    this.#checkpoint();
    this.guard.stop();
    this.#writer = undefined;
    this.#openReader = undefined;
    this.#reader.reset();
    for (const db of open) db?.close();
    leave();
  }

  /** A failure loses nothing, because the commits stay in the WAL. */
  #checkpoint(): void {
    tryOr(undefined, () => {
      this.guard.requireWal();
      if (this.#openReader) checkpoint(this.#openReader);
    });
  }

  async #enter(): Promise<() => void> {
    const before = this.#queue;
    const left = deferred();
    this.#queue = left.promise;
    this.#waiting += 1;
    await before;
    this.#waiting -= 1;
    return () => {
      this.#leftAt = performance.now();
      left.resolve();
    };
  }

  async #rest(): Promise<void> {
    const now = performance.now();
    if (now - this.#leftAt > REST_MS) this.#restedAt = now;
    if (now - this.#restedAt < REST_EVERY_MS) return;
    await sleep(REST_MS);
    this.#restedAt = performance.now();
  }

  async #connect(settings: string): Promise<SqliteDatabase> {
    const db = await this.#opener.open();
    try {
      db.exec("pragma busy_timeout = 0");
      await patiently(performance.now() + PATIENCE_MS, PATIENCE_MS, () => db.exec(settings));
      this.#mark = await patiently(performance.now() + PATIENCE_MS, PATIENCE_MS, () => markLibrary(db));
      this.path ||= String(rowsOf(db, [MAIN_FILE])[0]?.[0]);
      return db;
    } catch (error) {
      db.close();
      throw error;
    }
  }
}

/** Undoes those pragmas of a transaction function that would block the process, weaken a commit or keep it from writing. */
export function restorePragmas(db: SqliteDatabase): void {
  db.exec(`${PRAGMAS}; pragma query_only = 0`);
}

/** Whether the connection is in no transaction, and can begin one. */
export function isIdle(db: SqliteDatabase): boolean {
  try {
    db.exec("begin");
    db.exec("rollback");
    return true;
  } catch {
    return false;
  }
}

/** Returns whether there was a transaction, which is undone. */
export function rollBack(db: SqliteDatabase): boolean {
  try {
    db.exec("rollback");
    return true;
  } catch {
    return false;
  }
}

/** Tries again while another process writes to the file. */
async function patiently<Answer>(until: number, withinMs: number, work: () => Answer): Promise<Answer> {
  for (;;) {
    try {
      return work();
    } catch (error) {
      if (!isBusy(error)) throw error;
      if (performance.now() > until) {
        const detail = `the database is locked by another connection, which did not release it ${withinText(withinMs)}`;
        throw new AyesError("unavailable", detail, { next: "look for a long write transaction on the SQLite file" });
      }
    }
    await sleep(Math.random() * AGAIN_MS);
  }
}

/** Runs statements, and gives the rows of the last one that has any. */
export function rowsOf(db: SqliteDatabase, statements: readonly Statement[]): readonly Row[] {
  let last: readonly Row[] = [];
  for (const given of statements) {
    const text = render(given, () => "?");
    const statement = db.prepare(text);
    if (!/^select|returning number$/.test(text)) statement.run(...parametersOf(given));
    else {
      const rows = statement.all(...parametersOf(given));
      if (rows.length > 0) last = rows.map((row) => Object.values(row as object));
    }
  }
  return last;
}

/** The transaction by which a file of SQLite decides. It has the lock of the file from its start: nobody can rule it out. */

import { AyesError, because } from "../../../api/errors.js";
import type { DecidingBranch, Ending } from "../../../api/participants.js";
import { committedText } from "../../../participants/decision-rows.js";
import { AdapterBranch } from "../../../participants/sql-branch/branch.js";
import type { Statement } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import { type Held, rollBack, rowsOf, type SqliteFile } from "./connection.js";
import { GuardedConnection } from "./drivers/guarded-connection.js";
import { DECISIONS } from "./schema.js";

/** It goes with the transaction: by it a commit finds out whether that is still the same one. */
const MARK = "ayes_decides";
const ENDED =
  "a statement in the transaction function ended the transaction, so earlier statements may have been committed";

type DecidingParts<Handle> = {
  file: SqliteFile;
  held: Held;
  txn: string;
  lay(db: object): Handle;
  /** Writes that it was aborted, unless it is committed. */
  ruleOut(): Ending;
};

export class SqliteDecidingBranch<Handle> extends AdapterBranch<Handle> implements DecidingBranch<Handle> {
  readonly #parts: DecidingParts<Handle>;
  readonly #guarded: GuardedConnection;
  #isOver = false;
  #requireLock: (() => void) | undefined;

  constructor(parts: DecidingParts<Handle>) {
    const { held, lay } = parts;
    const guarded = new GuardedConnection(held.db);
    held.db.exec(`savepoint ${MARK}`);
    super({ handle: lay(guarded.handle), gate: guarded.gate });
    this.#parts = parts;
    this.#guarded = guarded;
  }

  /** From here on, code of the application runs under the lock. A plain write saves the 20 microseconds of that check. */
  override get handle(): Handle {
    if (!this.#isOver) this.#requireLock ??= this.#parts.file.watchLock();
    return super.handle;
  }

  override seal(): void {
    this.#guarded.close();
  }

  async ask(statements: readonly Statement[]): Promise<readonly Row[]> {
    return rowsOf(this.#parts.held.db, statements);
  }

  /** Without other participants no decision is written, because no recovery will ask for it. */
  async commit(stores: readonly string[]): Promise<"committed" | "unknown"> {
    const { file, held, txn } = this.#parts;
    const { db } = held;
    this.#guarded.close();
    try {
      if (this.#guarded.gate.loss) throw this.#guarded.gate.loss;
      requireMark(db);
      file.guard.requireWal();
      this.#requireLock?.();
      if (stores.length > 0) {
        db.prepare(`insert into ${DECISIONS} values (?, ?)`).run(txn, committedText(stores));
      }
      const rows = rowsOf(db, this.appended?.last ?? []);
      db.exec("commit");
      this.appended?.take(rows);
      this.#leave();
      return "committed";
    } catch (error) {
      return this.#failed(error);
    }
  }

  async end(): Promise<void> {
    if (this.#isOver) return;
    this.#guarded.close();
    rollBack(this.#parts.held.db);
    this.#leave();
  }

  /**
   * A transaction that can be undone has not committed. Else its log may be on disk, though the disk has refused to flush it:
   * the next commit takes its place there.
   */
  #failed(error: unknown): "committed" | "unknown" {
    if (!rollBack(this.#parts.held.db)) {
      try {
        if (this.#parts.ruleOut() === "committed") return "committed";
      } catch {
        return "unknown";
      } finally {
        this.#leave();
      }
    }
    this.#leave();
    throw error;
  }

  #leave(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#parts.held.leave();
  }
}

function requireMark(db: Held["db"]): void {
  try {
    db.exec(`release ${MARK}`);
  } catch {
    throw new AyesError("abandoned", ENDED, {
      next: "remove the statement that commits or rolls back",
      ...because("ended-early"),
    });
  }
}

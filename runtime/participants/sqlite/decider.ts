/** A file of SQLite as a database that decides: it commits its own work together with the outcome. */

import { AyesError } from "../../api/errors.js";
import type { BranchOptions, Decision, Ending, Finding } from "../../api/participants.js";
import type { DecidingAdapter } from "../database/adapter.js";
import {
  abortedText,
  DECISIONS_TABLE,
  decisionIn,
  newScope,
  RULED_OUT_S,
  SCOPE_ROW,
} from "../database/decision-rows.js";
import type { SqliteFile } from "./connection.js";
import { SqliteDecidingBranch } from "./deciding-branch.js";
import type { SqliteDatabase } from "./drivers/opener.js";
import { explain } from "./errors.js";
import { SqliteKeys } from "./key-tables.js";

const TABLE = `main.${DECISIONS_TABLE}`;
const MAKE = `create table if not exists ${TABLE} (txn text primary key, said text not null) without rowid`;

type Row = { txn: string; said: string };

export class SqliteDecider<Handle> implements DecidingAdapter<Handle> {
  readonly decides = true;
  readonly explain: typeof explain = explain;
  readonly keys: SqliteKeys;
  readonly #file: SqliteFile;
  readonly #lay: (db: object) => Handle;
  #scope: string | undefined;

  constructor(file: SqliteFile, lay: (db: object) => Handle) {
    this.#file = file;
    this.keys = new SqliteKeys(file);
    this.#lay = lay;
  }

  async scope(): Promise<string> {
    if (this.#scope !== undefined) return this.#scope;
    await this.#file.write((db) => {
      db.exec(MAKE);
      db.prepare(`insert or ignore into ${TABLE} values (?, ?)`).run(SCOPE_ROW, newScope());
    });
    this.#scope = await this.#file.read((db) => saidOf(db, SCOPE_ROW));
    return String(this.#scope);
  }

  async formerScope(): Promise<string | undefined> {
    if (!this.#file.exists) return undefined;
    const made = `select 1 from main.sqlite_master where name = '${DECISIONS_TABLE}'`;
    return this.#file.read((db) => (db.prepare(made).all().length > 0 ? saidOf(db, SCOPE_ROW) : undefined));
  }

  async begin(txn: string, { deadlineMs }: BranchOptions): Promise<SqliteDecidingBranch<Handle>> {
    await this.scope();
    const held = await this.#file.begin(deadlineMs);
    try {
      return new SqliteDecidingBranch({ held, txn, lay: this.#lay, ruleOut: () => ruleOut(held.db, txn) });
    } catch (error) {
      held.db.exec("rollback");
      held.leave();
      throw error;
    }
  }

  async verdict(txn: string): Promise<Ending> {
    const known = await this.#file.read((db) => saidOf(db, txn));
    if (known !== undefined) return decisionIn(txn, known).outcome;
    let said: Ending | undefined;
    await this.#file.write((db) => {
      said = ruleOut(db, txn);
    });
    return said ?? "aborted";
  }

  async decisions(): Promise<Decision[]> {
    const kept = `select txn, said from ${TABLE} where said like 'committed%'`;
    const rows = await this.#file.read((db) => db.prepare(kept).all() as Row[]);
    return rows.map(({ txn, said }) => decisionIn(txn, said));
  }

  /** Also forgets transactions that were ruled out long ago. */
  async forget(txns: readonly string[]): Promise<void> {
    const old = abortedText(Date.now() - RULED_OUT_S * 1000);
    await this.#file.write((db) => {
      const forget = db.prepare(`delete from ${TABLE} where txn = ?`);
      for (const txn of txns) forget.run(txn);
      db.prepare(`delete from ${TABLE} where said like 'aborted %' and said < ?`).run(old);
    });
  }

  isExhausted(): boolean {
    return this.#file.isWaitedFor;
  }

  async check(): Promise<Finding[]> {
    const mode = await this.#file.journalMode();
    if (mode === "wal") return [];
    const says = `the database uses journal mode ${mode} because its file system does not support WAL, so readers block writers`;
    return [{ prevents: false, says, next: "move the file to a local disk" }];
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

function saidOf(db: SqliteDatabase, txn: string): string | undefined {
  return (db.prepare(`select said from ${TABLE} where txn = ?`).get(txn) as Row | undefined)?.said;
}

/** Writes that it was aborted, unless it is committed. */
function ruleOut(db: SqliteDatabase, txn: string): Ending {
  db.prepare(`insert or ignore into ${TABLE} values (?, ?)`).run(txn, abortedText(Date.now()));
  const said = saidOf(db, txn);
  if (said === undefined)
    throw new AyesError("unavailable", `the outcome of transaction ${txn} could not be read from ${DECISIONS_TABLE}`);
  return decisionIn(txn, said).outcome;
}

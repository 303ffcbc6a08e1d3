/** A file of SQLite as a database that decides: it commits its own work together with the outcome. */

import type { BranchOptions, Decision, Ending, Finding } from "../../../api/participants.js";
import {
  abortedText,
  DECISIONS_TABLE,
  decisionIn,
  newScope,
  outcomeIn,
  RULED_OUT_S,
  SCOPE_ROW,
} from "../../../participants/decision-rows.js";
import type { DecidingAdapter } from "../adapter.js";
import type { Connections } from "../connections.js";
import { findingsOf } from "./check.js";
import type { SqliteFile } from "./connection.js";
import { connectionsTo } from "./connections.js";
import { SqliteDecidingBranch } from "./deciding-branch.js";
import type { SqliteDatabase } from "./drivers/opener.js";
import { explain } from "./errors.js";
import { SqliteJobs } from "./jobs/job-tables.js";
import { SqliteKeys } from "./key-tables.js";
import { SqliteLayout } from "./layout.js";
import { CREATE_DECISIONS, DECISIONS } from "./schema.js";

type Row = { txn: string; said: string };

export class SqliteDecider<Handle> implements DecidingAdapter<Handle> {
  readonly decides = true;
  readonly explain: typeof explain = explain;
  readonly keys: SqliteKeys;
  readonly jobs: SqliteJobs;
  readonly connections: Connections;
  readonly layout: SqliteLayout;
  readonly #file: SqliteFile;
  readonly #lay: (db: object) => Handle;
  #scope: string | undefined;

  constructor(file: SqliteFile, lay: (db: object) => Handle) {
    this.#file = file;
    this.connections = connectionsTo(file);
    this.jobs = new SqliteJobs(file);
    this.layout = new SqliteLayout(file);
    this.keys = new SqliteKeys(file);
    this.#lay = lay;
  }

  async scope(): Promise<string> {
    if (this.#scope !== undefined) return this.#scope;
    await this.#file.write((db) => {
      db.exec(CREATE_DECISIONS);
      db.prepare(`insert or ignore into ${DECISIONS} values (?, ?)`).run(SCOPE_ROW, newScope());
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
      return new SqliteDecidingBranch({
        file: this.#file,
        held,
        txn,
        lay: this.#lay,
        ruleOut: () => ruleOut(held.db, txn),
      });
    } catch (error) {
      held.db.exec("rollback");
      held.leave();
      throw error;
    }
  }

  async verdict(txn: string): Promise<Ending> {
    const known = await this.#file.read((db) => saidOf(db, txn));
    return known === undefined ? this.#file.write((db) => ruleOut(db, txn)) : decisionIn(txn, known).outcome;
  }

  async decisions(): Promise<Decision[]> {
    const kept = `select txn, said from ${DECISIONS} where said like 'committed%'`;
    const rows = await this.#file.read((db) => db.prepare(kept).all() as Row[]);
    return rows.map(({ txn, said }) => decisionIn(txn, said));
  }

  /** Also forgets transactions that were ruled out long ago. */
  async forget(txns: readonly string[]): Promise<void> {
    const old = abortedText(Date.now() - RULED_OUT_S * 1000);
    await this.#file.write((db) => {
      const forget = db.prepare(`delete from ${DECISIONS} where txn = ?`);
      for (const txn of txns) forget.run(txn);
      db.prepare(`delete from ${DECISIONS} where said like 'aborted %' and said < ?`).run(old);
    });
  }

  isExhausted(): boolean {
    return this.#file.isWaitedFor;
  }

  check(): Promise<Finding[]> {
    return findingsOf(this.#file);
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

function saidOf(db: SqliteDatabase, txn: string): string | undefined {
  return (db.prepare(`select said from ${DECISIONS} where txn = ?`).get(txn) as Row | undefined)?.said;
}

/** Writes that it was aborted, unless it is committed. */
function ruleOut(db: SqliteDatabase, txn: string): Ending {
  db.prepare(`insert or ignore into ${DECISIONS} values (?, ?)`).run(txn, abortedText(Date.now()));
  return outcomeIn(DECISIONS_TABLE, txn, saidOf(db, txn));
}

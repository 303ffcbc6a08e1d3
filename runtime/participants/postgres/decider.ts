/** PostgreSQL as the database that decides for others: it commits its own work together with the outcome. */

import { AyesError, type Why } from "../../api/errors.js";
import type { BranchOptions, Decision, Ending, Finding } from "../../api/participants.js";
import type { DecidingAdapter } from "../database/adapter.js";
import {
  DECISIONS_TABLE,
  decisionIn,
  MissingTable,
  newScope,
  OLDEST_S,
  RULED_OUT_S,
  SCOPE_ROW,
} from "../database/decision-rows.js";
import { beginIn } from "./begin.js";
import { findingsOf } from "./check.js";
import { type Database, grantOn } from "./connection.js";
import { decisionOf, PostgresDecidingBranch } from "./deciding-branch.js";
import { explain, messageOf, stateOf } from "./errors.js";
import { PostgresKeys } from "./key-tables.js";
import { endIdle, FLUSHED, onPrimary } from "./prepared-transactions.js";

/** How long a question waits for a commit that is under way. */
const PATIENCE_MS = 5000;
/** Between two searches of the whole table: under load it is mostly rows that are deleted, and wait for the vacuum. */
const SWEEP_MS = 60_000;
const COLUMNS = "(txn text primary key, said text not null)";
/** The table with its schema, since a function may search others. */
const FIND = `select format('%I.%I', n.nspname, c.relname) as name from pg_class c
  join pg_namespace n on n.oid = c.relnamespace where c.oid = to_regclass('${DECISIONS_TABLE}')`;
const NOW_MS = "floor(extract(epoch from clock_timestamp()) * 1000)::bigint";
/** Said when a lock was not free in time. */
const LOCKED = "55P03";
const KEY = /^[\w-]{1,64}$/;

/** The group that this database decides for. */
type Group = { scope: string; table: string };

export class PostgresDecider<Handle> implements DecidingAdapter<Handle> {
  readonly decides = true;
  readonly explain = (error: unknown): Why | undefined => this.keys.explain(error) ?? explain(error);
  readonly keys: PostgresKeys;
  readonly #database: Database<Handle>;
  readonly #oldestS: number;
  #group: Promise<Group> | undefined;
  #sweptAt = Number.NEGATIVE_INFINITY;

  constructor(database: Database<Handle>, oldestS: number = OLDEST_S) {
    this.#database = database;
    this.#oldestS = oldestS;
    this.keys = new PostgresKeys(database, async () => {
      const { table } = await this.#known();
      return table.slice(0, -DECISIONS_TABLE.length);
    });
  }

  async scope(): Promise<string> {
    return (await this.#known()).scope;
  }

  async formerScope(): Promise<string | undefined> {
    const table = await this.#table();
    return table && this.#read(table, SCOPE_ROW);
  }

  async begin(txn: string, options: BranchOptions): Promise<PostgresDecidingBranch<Handle>> {
    const { table } = await this.#known();
    const { session } = await beginIn(this.#database, txn, { isLazy: true, ...options });
    const verdict = () => this.verdict(txn);
    return new PostgresDecidingBranch({ session, txn, table, oldestS: this.#oldestS, verdict });
  }

  async verdict(txn: string): Promise<Ending> {
    const { table } = await this.#known();
    const known = await this.#read(table, txn);
    if (known === undefined) await this.#ruleOut(table, txn);
    const said = known ?? (await this.#read(table, txn));
    if (said === undefined)
      throw new AyesError("unavailable", `the outcome of transaction ${txn} could not be read from ${table}`);
    return decisionIn(txn, said).outcome;
  }

  async decisions(): Promise<Decision[]> {
    const { table, scope } = await this.#known();
    const kept = `select txn, said from ${table} where said like 'committed%' or txn = '${SCOPE_ROW}'`;
    const { rows } = await this.#database.run(onPrimary(kept));
    // The table was emptied or replaced, so the next use reads its scope again.
    if (rows.find(({ txn }) => txn === SCOPE_ROW)?.said !== scope) this.#group = undefined;
    return rows.filter(({ txn }) => txn !== SCOPE_ROW).map(({ txn, said }) => decisionIn(String(txn), String(said)));
  }

  /** Now and then also forgets transactions that were ruled out long ago. */
  async forget(txns: readonly string[]): Promise<void> {
    const { table } = await this.#known();
    // The planner weighs each item of a list that it sees, which takes longer than to delete them.
    const all = `select string_to_array('${txns.map(checked).join(",")}', ',')`;
    if (txns.length > 0) await this.#database.run(`delete from ${table} where txn = any((${all})::text[])`);
    if (performance.now() - this.#sweptAt < SWEEP_MS) return;
    this.#sweptAt = performance.now();
    const isOld = `${NOW_MS} - substr(said, 9)::bigint > ${RULED_OUT_S * 1000}`;
    await this.#database.run(`delete from ${table} where case when said like 'aborted %' then ${isOld} else false end`);
  }

  isExhausted(): boolean {
    return this.#database.isExhausted?.() ?? false;
  }

  check(): Promise<Finding[]> {
    return findingsOf(this.#database, "decides");
  }

  /**
   * Writes that it was aborted, unless its commit is there first. It waits for one that is under way, and ends the session of
   * a program that has stopped in the middle of it.
   */
  async #ruleOut(table: string, txn: string): Promise<void> {
    const insert = `insert into ${table} values (${quoted(txn)}, 'aborted ' || ${NOW_MS}) on conflict do nothing`;
    try {
      await this.#write(txn, insert);
    } catch (error) {
      if (stateOf(error) !== LOCKED) throw error;
      await this.#database.run(endIdle(decisionOf(table, txn)));
      await this.#write(txn, insert);
    }
  }

  async #write(txn: string, statement: string): Promise<void> {
    const options = { deadlineMs: PATIENCE_MS, isolation: "read committed" } as const;
    const { session } = await beginIn(this.#database, txn, options);
    try {
      await session.commit([statement]);
    } catch (error) {
      await session.rollback();
      throw error;
    }
  }

  async #read(table: string, key: string): Promise<string | undefined> {
    const { rows } = await this.#database.run(onPrimary(`select said from ${table} where txn = ${quoted(key)}`));
    return rows[0] && String(rows[0].said);
  }

  #known(): Promise<Group> {
    this.#group ??= this.#find().catch((error) => {
      this.#group = undefined;
      throw error;
    });
    return this.#group;
  }

  /** Finds the group that this database decides for, or makes it. */
  async #find(): Promise<Group> {
    const table = (await this.#table()) ?? (await this.#make());
    const found = await this.#read(table, SCOPE_ROW);
    if (found !== undefined) return { scope: found, table };
    const row = `${quoted(SCOPE_ROW)}, ${quoted(newScope())}`;
    await this.#database.run(`insert into ${table} select ${row} where ${FLUSHED} on conflict do nothing`);
    const scope = await this.#read(table, SCOPE_ROW);
    if (scope !== undefined) return { scope, table };
    throw new AyesError("invalid", `row-level security hides the rows of ${table} from this role`, {
      next: "disable row-level security on that table",
    });
  }

  async #table(): Promise<string | undefined> {
    const { rows } = await this.#database.run(onPrimary(FIND));
    return rows[0] && String(rows[0].name);
  }

  async #make(): Promise<string> {
    const statement = `create table ${DECISIONS_TABLE} ${COLUMNS}`;
    const refusal = await this.#database.run(statement).then(
      () => undefined,
      (error: unknown) => error,
    );
    // Another program may have been faster.
    const table = await this.#table();
    if (table !== undefined) return table;
    if (explain(refusal)) throw refusal;
    const detail = `the database has no table ${DECISIONS_TABLE}, and Ayes could not create it: ${messageOf(refusal)}`;
    const grant = await grantOn(this.#database, DECISIONS_TABLE);
    throw new MissingTable(detail, `run this SQL as the owner of the schema: ${statement}; ${grant}`);
  }
}

function quoted(key: string): string {
  return `'${checked(key)}'`;
}

function checked(key: string): string {
  if (!KEY.test(key)) throw new AyesError("invalid", `${JSON.stringify(key)} is not a valid transaction id`);
  return key;
}

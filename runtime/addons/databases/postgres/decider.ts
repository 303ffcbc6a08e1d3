/** PostgreSQL as the database that decides for others: it commits its own work together with the outcome. */

import { AyesError, type Why } from "../../../api/errors.js";
import type { BranchOptions, Decision, Ending, Finding } from "../../../api/participants.js";
import { Lazy } from "../../../async/lazy.js";
import { newId } from "../../../encoding/ids.js";
import {
  checkedId,
  DECISIONS_TABLE,
  type DecisionTable,
  decisionIn,
  newScope,
  OLDEST_S,
  outcomeIn,
  quotedId,
  RULED_OUT_S,
  SCOPE_ROW,
  VERDICT_MS,
} from "../../../participants/decision-rows.js";
import type { DecidingAdapter } from "../adapter.js";
import type { Connections } from "../connections.js";
import { findingsOf } from "./check.js";
import {
  beginIn,
  type Database,
  endIdle,
  FLUSHED,
  HAS_STANDBY,
  inTransaction,
  onPrimary,
  REPLICATED,
  UNREPLICATED,
} from "./connection.js";
import { connectionsTo } from "./connections.js";
import { decisionOf, PostgresDecidingBranch } from "./deciding-branch.js";
import { explain, stateOf } from "./errors.js";
import { PostgresJobs } from "./jobs/job-tables.js";
import { PostgresKeys } from "./key-tables.js";
import { createDecisionTable, findDecisionTable } from "./layout/creation.js";
import { PostgresLayout } from "./layout/layout.js";

/** Between two searches of the whole table: under load it is mostly rows that are deleted, and wait for the vacuum. */
const SWEEP_MS = 60_000;
const NOW_MS = "floor(extract(epoch from clock_timestamp()) * 1000)::bigint";
/** Said when a lock was not free in time. */
const LOCKED = "55P03";

export class PostgresDecider<Handle> implements DecidingAdapter<Handle> {
  readonly decides = true;
  readonly explain = (error: unknown): Why | undefined =>
    this.keys.explain(error) ?? this.jobs.explain(error) ?? explain(error);
  readonly keys: PostgresKeys;
  readonly jobs: PostgresJobs;
  readonly connections: Connections;
  readonly layout: PostgresLayout;
  readonly #database: Database<Handle>;
  readonly #oldestS: number;
  readonly #log = new Lazy(() => this.#find());
  #sweptAt = Number.NEGATIVE_INFINITY;

  constructor(database: Database<Handle>, oldestS: number = OLDEST_S, schema?: string) {
    this.#database = database;
    this.connections = connectionsTo(database);
    this.#oldestS = oldestS;
    this.layout = new PostgresLayout(database, schema);
    const place = async () => (await this.#log.get()).table.slice(0, -DECISIONS_TABLE.length);
    this.keys = new PostgresKeys(database, this.layout, place);
    this.jobs = new PostgresJobs(database, this.keys.facts, place);
  }

  async scope(): Promise<string> {
    return (await this.#log.get()).scope;
  }

  async formerScope(): Promise<string | undefined> {
    const table = await findDecisionTable(this.#database, await this.layout.locate());
    return table && this.#read(table, SCOPE_ROW);
  }

  async begin(txn: string, options: BranchOptions): Promise<PostgresDecidingBranch<Handle>> {
    const { table } = await this.#log.get();
    const begun = await beginIn(this.#database, txn, { isLazy: true, ...options });
    const verdict = () => this.verdict(txn);
    return new PostgresDecidingBranch({ begun, txn, table, oldestS: this.#oldestS, verdict });
  }

  async verdict(txn: string): Promise<Ending> {
    const { table } = await this.#log.get();
    const known = await this.#rowOf(table, txn);
    if (known === undefined) await this.#ruleOut(table, txn);
    const { said, hasStandby } = known ?? (await this.#rowOf(table, txn)) ?? {};
    const outcome = outcomeIn(table, txn, said);
    // A commit is visible without the standby after a cancelled wait or a restart. The standby has it once it has a later write.
    if (outcome === "committed" && hasStandby) await this.#ruleOut(table, newId());
    return outcome;
  }

  async decisions(): Promise<Decision[]> {
    const { table, scope } = await this.#log.get();
    const kept = `select txn, said from ${table} where said like 'committed%' or txn = '${SCOPE_ROW}'`;
    const { rows } = await this.#database.run(onPrimary(kept));
    // The table was emptied or replaced, so the next use reads its scope again.
    if (rows.find(({ txn }) => txn === SCOPE_ROW)?.said !== scope) this.#log.reset();
    return rows.filter(({ txn }) => txn !== SCOPE_ROW).map(({ txn, said }) => decisionIn(String(txn), String(said)));
  }

  /** Now and then also forgets transactions that were ruled out long ago. */
  async forget(txns: readonly string[]): Promise<void> {
    const { table } = await this.#log.get();
    // The planner weighs each item of a list that it sees, which takes longer than to delete them.
    const all = `select string_to_array('${txns.map(checkedId).join(",")}', ',')`;
    if (txns.length > 0) await this.#database.run(`delete from ${table} where txn = any((${all})::text[])`);
    if (performance.now() - this.#sweptAt < SWEEP_MS) return;
    this.#sweptAt = performance.now();
    const isOld = `${NOW_MS} - substr(said, 9)::bigint > ${RULED_OUT_S * 1000}`;
    await this.#database.run(`delete from ${table} where case when said like 'aborted %' then ${isOld} else false end`);
  }

  isExhausted(): boolean {
    return this.#database.isExhausted();
  }

  check(): Promise<Finding[]> {
    return findingsOf(this.#database, "decides");
  }

  /**
   * Writes that it was aborted, unless its commit is there first. It waits for one that is under way, and ends the session of
   * a process that has frozen in the middle of it.
   */
  async #ruleOut(table: string, txn: string): Promise<void> {
    const insert = `insert into ${table} select ${quotedId(txn)}, 'aborted ' || ${NOW_MS}
      where concat(${REPLICATED}) is not null on conflict do nothing`;
    const write = () =>
      inTransaction(this.#database, txn, VERDICT_MS, async (session) => {
        await session.commit([insert]);
        if (session.hasLeftStandbyBehind) throw new AyesError("unavailable", UNREPLICATED);
      });
    try {
      await write();
    } catch (error) {
      if (stateOf(error) !== LOCKED) throw error;
      await this.#database.run(endIdle(decisionOf(table, txn)));
      await write();
    }
  }

  async #read(table: string, key: string): Promise<string | undefined> {
    return (await this.#rowOf(table, key))?.said;
  }

  async #rowOf(table: string, key: string): Promise<{ said: string; hasStandby: boolean } | undefined> {
    const query = `select said, (${HAS_STANDBY})::text as standby from ${table} where txn = ${quotedId(key)}`;
    const [row] = (await this.#database.run(onPrimary(query))).rows;
    return row && { said: String(row.said), hasStandby: row.standby === "true" };
  }

  /** Finds the decision log with its scope, or creates it. */
  async #find(): Promise<DecisionTable> {
    const table =
      (await findDecisionTable(this.#database, await this.layout.locate())) ??
      (await createDecisionTable(this.#database, this.layout));
    const found = await this.#read(table, SCOPE_ROW);
    if (found !== undefined) return { scope: found, table };
    const row = `${quotedId(SCOPE_ROW)}, ${quotedId(newScope())}`;
    await this.#database.run(`insert into ${table} select ${row} where ${FLUSHED} on conflict do nothing`);
    const scope = await this.#read(table, SCOPE_ROW);
    if (scope !== undefined) return { scope, table };
    throw new AyesError("invalid", `row-level security hides the rows of ${table} from this role`, {
      next: "disable row-level security on that table",
    });
  }
}

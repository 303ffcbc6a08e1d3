/** The job tables of PostgreSQL and PGlite. */

import type { Why } from "../../../../api/errors.js";
import { DECISIONS_TABLE, SCOPE_ROW } from "../../../../participants/decision-rows.js";
import { type Fragment, parameter, q, trusted } from "../../../../participants/sql-branch/fragment.js";
import type { ApplicationTransaction } from "../../connections.js";
import type { JobDialect } from "../../jobs/dialect.js";
import {
  type BlindEndings,
  type Creation,
  type Fingerprint,
  type JobTables,
  type ReadAccess,
  type StoredInsert,
  type Taken,
  TRANSACTION_MS,
  type Wanted,
} from "../../jobs/job-tables.js";
import { JOB_TABLES, JOBS_TABLE, LEASES_TABLE, QUEUES_TABLE } from "../../jobs/layout.js";
import { runScript, type Script } from "../../jobs/script.js";
import type { Sql } from "../../jobs/sql.js";
import { KEYS_TABLE } from "../../key-tables.js";
import { isPglite } from "../check.js";
import { answered, beginIn, type Database, inTransaction, onPrimary, rowsOf } from "../connection.js";
import { type Facts, literalOf } from "../dialect.js";
import { messageOf, NOT_ALLOWED, stateOf } from "../errors.js";
import { locking, ORDER_LOCKS } from "../keys/advisory-locks.js";
import { PostgresClaims } from "./claim.js";
import { blindEndingsOf } from "./complete.js";
import { jobDialectOf } from "./dialect.js";
import { insertFunctionIn, PostgresInserts } from "./insert.js";
import { catchUpJobsIn } from "./job-numbers.js";
import { addColumnsIn, hasColumnsIn, JOB_FUNCTIONS, jobFunctionsIn, jobTablesIn, STORED_QUERIES } from "./schema.js";
import type { StoredFunction } from "./stored-function.js";
import { functionFor, INDEX_PLANS, type Invoke, invocationOf } from "./stored-query.js";

const CREATE_MS = 10_000;
/** While ALTER TABLE waits for its lock, all other users of the table wait behind it. */
const LOCK_MS = 500;
/** A migration that has dropped the functions gets this long to create them again. */
const SEARCH_MS = 10_000;
/** All processes that create tables take this lock. */
const CREATION_LOCK = locking([`pg_advisory_xact_lock(${ORDER_LOCKS}, 1)`]);
/** No such table, function or schema. */
const MISSING: readonly unknown[] = ["42P01", "42883", "3F000"];
/** No such function, and no privilege. */
const UNCALLABLE: readonly unknown[] = ["42883", "42501"];

/** The stored functions, and whether a statement outside of a transaction runs in read committed. */
type Functions = { queries: Map<object, Fragment>; insert: StoredInsert | undefined; isReadCommitted: boolean };

export class PostgresJobs implements JobTables {
  readonly dialect: JobDialect;
  readonly blindEndings: BlindEndings;
  readonly #invoke: Invoke = (sql, query, values) =>
    invocationOf(sql, query, values, this.#functions?.queries.get(query));
  readonly #claims = new PostgresClaims(this.#invoke);
  readonly #database: Database<unknown>;
  readonly #facts: Facts;
  readonly #findDecisions: () => Promise<string>;
  /** The place of the decision log, which is almost always that of the jobs. */
  #decisions: string | undefined;
  #place: string | undefined;
  #found: Functions | undefined;
  /** When to look for the functions again, after one of them was missing. */
  #searchAt = Number.POSITIVE_INFINITY;

  constructor(database: Database<unknown>, facts: Facts, findDecisions: () => Promise<string>) {
    this.#database = database;
    this.#facts = facts;
    this.dialect = jobDialectOf(facts);
    this.blindEndings = blindEndingsOf(this.#invoke, facts);
    this.#findDecisions = findDecisions;
  }

  claim(sql: Sql, wanted: Wanted): Script<Taken> {
    return this.#claims.claim(sql, wanted);
  }

  get insert(): StoredInsert | undefined {
    return this.#functions?.insert;
  }

  /** Without the functions, the settings for the planner need a transaction. */
  get autocommit(): JobTables["autocommit"] {
    if (!this.#functions?.isReadCommitted) return undefined;
    return async (script) => runScript(script(), async ([only = ""]) => rowsOf(await this.#database.run(only)));
  }

  /** Explains the error of a function that is missing. The retry sends plain statements. */
  explain(error: unknown): Why | undefined {
    if (!UNCALLABLE.includes(stateOf(error)) || !new RegExp(JOB_FUNCTIONS).test(messageOf(error))) return undefined;
    this.#forgetFunctions();
    return {
      code: "conflict",
      detail: "an SQL function for jobs was dropped, or the privilege to execute it was revoked",
    };
  }

  get #functions(): Functions | undefined {
    const place = this.#place;
    if (place !== undefined && performance.now() >= this.#searchAt) {
      this.#searchAt = performance.now() + SEARCH_MS;
      // The statements that run meanwhile report a failure of the database.
      this.find(place).catch(() => undefined);
    }
    return this.#found;
  }

  /**
   * Two new servers can assign the same OIDs, so the transaction that has created the table counts too. A new owner or schema rewrites
   * the catalog row of the table's type, but not that of its system column `ctid`.
   */
  async fingerprint(place: string): Promise<Fingerprint> {
    const query = `select concat_ws('.', d.oid, c.oid, t.xmin) as basic, concat_ws('.', d.oid, c.oid, a.xmin) as exact
      from pg_database d, pg_class c join pg_type t on t.oid = c.reltype left join pg_attribute a on a.attrelid = c.oid and a.attname = 'ctid'
      where d.datname = current_database() and c.oid = to_regclass(${literalOf(place + KEYS_TABLE)})`;
    const [[basic = "", exact = ""] = []] = rowsOf(await this.#database.run(query));
    return { basic: String(basic), exact: String(exact), causes: "pg_upgrade or a move by logical replication" };
  }

  /** A synchronous commit flushes all earlier commits, but only if it has written to the log. The lock of a row is such a write. */
  async flush(place: string): Promise<boolean> {
    const query = `select set_config('synchronous_commit', 'on', true) as level from ${place}${KEYS_TABLE}
      where current_setting('synchronous_commit') = 'off' limit 1 for key share skip locked`;
    return rowsOf(await this.#database.run(query)).length > 0;
  }

  noteFailure(error: unknown): void {
    if (this.isMissing(error) || stateOf(error) === NOT_ALLOWED) this.#forgetFunctions();
  }

  #forgetFunctions(): void {
    this.#found = undefined;
    this.#searchAt = Math.min(this.#searchAt, performance.now() + SEARCH_MS);
  }

  async find(place: string): Promise<boolean> {
    const exists = JOB_TABLES.map((table) => `to_regclass(${literalOf(place + table)}) is not null`);
    const mayUse = [JOBS_TABLE, LEASES_TABLE, QUEUES_TABLE].map(
      (table) => `has_table_privilege(to_regclass(${literalOf(place + table)}), 'insert')`,
    );
    if (!(await this.#holds([...exists, ...mayUse]))) return false;
    this.#decisions = await this.#findDecisions();
    this.#place = place;
    await this.#database.run(catchUpJobsIn(place));
    // The functions need the columns, which a migration adds after this call.
    const hasColumns = await this.#holds([hasColumnsIn(place)]);
    if (hasColumns) await this.#findFunctions(place);
    this.#searchAt = hasColumns ? Number.POSITIVE_INFINITY : performance.now() + SEARCH_MS;
    return true;
  }

  async readAccess(place: string): Promise<ReadAccess> {
    const table = `to_regclass(${literalOf(place + JOBS_TABLE)})`;
    if (!(await this.#holds([`${table} is not null`]))) return "missing";
    return (await this.#holds([`has_table_privilege(${table}, 'select')`])) ? "granted" : "denied";
  }

  async create(place: string): Promise<void> {
    await inTransaction(this.#database, "make", CREATE_MS, async (session) => {
      await session.run(CREATION_LOCK);
      // CREATE INDEX would wait for the transactions that already use the tables of a faster process.
      const missing = JOB_TABLES.map((table) => `to_regclass(${literalOf(place + table)}) is null`);
      const { rows } = await session.run(`select 1 as one from pg_class where ${missing.join(" or ")} limit 1`);
      await session.commit(rows.length > 0 ? jobTablesIn(place) : []);
    });
  }

  async addColumns(place: string): Promise<void> {
    await inTransaction(this.#database, "make", CREATE_MS, async (session) => {
      await session.ask([`set local lock_timeout = ${LOCK_MS}`, addColumnsIn(place)]);
      await session.commit();
    });
    await this.find(place);
  }

  /** A library such as Drizzle does not show that PGlite is behind it. */
  async creationIn(transaction: ApplicationTransaction): Promise<Creation | undefined> {
    const [row] = await transaction.ask(["select version() as product"]);
    if (!isPglite(String(row?.[0]))) return undefined;
    const place = await this.#findDecisions();
    return { place, statements: jobTablesIn(place) };
  }

  /** A missing row proves nothing: the table may have been emptied, or the row may be newer than the snapshot. */
  isElsewhere(place: string, scope: string): Fragment {
    const decisions = trusted((this.#decisions ?? place) + DECISIONS_TABLE);
    return q`exists (select from ${decisions} where txn = ${parameter(SCOPE_ROW)} and said <> ${parameter(scope)})`;
  }

  isMissing(error: unknown): boolean {
    return MISSING.includes(stateOf(error)) && (stateOf(error) === "3F000" || messageOf(error).includes("ayes_"));
  }

  async transaction<Result>(script: () => Script<Result>): Promise<Result> {
    const options = {
      deadlineMs: TRANSACTION_MS,
      isolation: "read committed",
      isLazy: true,
      isOwn: true,
      settings: INDEX_PLANS,
    } as const;
    const { session } = await beginIn(this.#database, "jobs", options);
    try {
      const result = await runScript(script(), async (statements) =>
        rowsOf(await answered(session.ask(statements), this.#database)),
      );
      await answered(session.commit(), this.#database);
      return result;
    } catch (error) {
      // A connection that does not respond would not respond to a rollback either.
      if (stateOf(error) === undefined) session.drop();
      else await session.rollback();
      throw error;
    }
  }

  /** Tables that a migration tool or another release has created can lack the functions. Without them, jobs are only slower. */
  async #findFunctions(place: string): Promise<void> {
    const queries = STORED_QUERIES.map((query) => ({ query, ...functionFor(place, query) }));
    const insert = insertFunctionIn(place);
    const mayCall = [...queries, insert].map(
      ({ signature }) => `has_function_privilege(to_regprocedure(${literalOf(signature)}), 'execute')`,
    );
    if (!(await this.#holds(mayCall))) {
      await this.#createMissing(jobFunctionsIn(place)).catch(() => undefined);
      if (!(await this.#holds(mayCall))) return;
    }
    this.#found = {
      queries: new Map(queries.map(({ query, name }) => [query, trusted(name)])),
      insert: this.#decisions === place ? new PostgresInserts(trusted(insert.name), this.#facts) : undefined,
      isReadCommitted: await this.#holds(["current_setting('transaction_isolation') = 'read committed'"]),
    };
  }

  /** An existing function can belong to another role, or to a newer release. */
  #createMissing(functions: readonly StoredFunction[]): Promise<void> {
    return inTransaction(this.#database, "make", CREATE_MS, async (session) => {
      await session.run(CREATION_LOCK);
      for (const { signature, create } of functions) {
        const { rows } = await session.run(`select 1 as one where to_regprocedure(${literalOf(signature)}) is null`);
        if (rows.length > 0) await session.run(create);
      }
      await session.commit();
    });
  }

  async #holds(conditions: readonly string[]): Promise<boolean> {
    return (await this.#database.run(onPrimary(`select 1 as one where ${conditions.join(" and ")}`))).rows.length > 0;
  }
}

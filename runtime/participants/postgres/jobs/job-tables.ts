/** The job tables of PostgreSQL and PGlite. */

import type { Dialect, Row } from "../../database/adapter.js";
import type { ApplicationTransaction } from "../../database/connections.js";
import {
  type Creation,
  type JobDialect,
  type JobShortcuts,
  type JobTables,
  type ReadAccess,
  STANDARD_SQL,
  TRANSACTION_MS,
} from "../../database/jobs/job-tables.js";
import { JOB_TABLES, JOBS_TABLE, LEASES_TABLE, QUEUES_TABLE } from "../../database/jobs/layout.js";
import { runScript, type Script } from "../../database/jobs/script.js";
import { isPglite } from "../check.js";
import { answered, beginIn, type Database, inTransaction, onPrimary, rowsOf } from "../connection.js";
import { literalOf } from "../dialect.js";
import { messageOf, stateOf } from "../errors.js";
import { locking, ORDER_LOCKS } from "../keys/advisory-locks.js";
import { claimFunctionIn } from "./claim-function.js";
import { catchUpJobsIn } from "./job-numbers.js";
import { addColumnsIn, hasColumnsIn, jobFunctionsIn, jobTablesIn, listColumnsIn } from "./schema.js";
import { hasOtherScope, insertFunctionIn } from "./send-functions.js";
import { PostgresShortcuts } from "./shortcuts.js";
import type { StoredFunction } from "./stored-function.js";

const CREATE_MS = 10_000;
/** While ALTER TABLE waits for its lock, all other users of the table wait behind it. */
const LOCK_MS = 500;
/** A migration that has dropped the functions gets this long to create them again. */
const SEARCH_MS = 10_000;
/** All processes that create tables take this lock. */
const CREATION_LOCK = locking([`pg_advisory_xact_lock(${ORDER_LOCKS}, 1)`]);
/** No such table, function or schema. */
const MISSING: readonly unknown[] = ["42P01", "42883", "3F000"];

export class PostgresJobs implements JobTables {
  readonly dialect: JobDialect = {
    ...STANDARD_SQL,
    listColumns: listColumnsIn,
    now: "floor(date_part('epoch', statement_timestamp()) * 1000)::bigint",
    forUpdate: "for update",
    skipLocked: "for update skip locked",
  };
  readonly #database: Database<unknown>;
  readonly #keyDialect: Dialect;
  readonly #findDecisions: () => Promise<string>;
  /** The place of the decision log, which is almost always that of the jobs. */
  #decisions: string | undefined;
  #place: string | undefined;
  #shortcuts: PostgresShortcuts | undefined;
  /** When to look for the functions again, after one of them was missing. */
  #searchAt = Number.POSITIVE_INFINITY;

  constructor(database: Database<unknown>, keyDialect: Dialect, findDecisions: () => Promise<string>) {
    this.#database = database;
    this.#keyDialect = keyDialect;
    this.#findDecisions = findDecisions;
  }

  get shortcuts(): JobShortcuts | undefined {
    const place = this.#place;
    if (place !== undefined && performance.now() >= this.#searchAt) {
      this.#searchAt = performance.now() + SEARCH_MS;
      // The statements that run meanwhile report a failure of the database.
      this.find(place).catch(() => undefined);
    }
    return this.#shortcuts;
  }

  noteMissing(): void {
    this.#shortcuts = undefined;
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
    // The functions need the columns, which a migration can add at any time.
    const hasColumns = await this.#holds([hasColumnsIn(place)]);
    if (hasColumns) await this.#findShortcuts(place);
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

  isElsewhere(place: string, scope: string): string {
    return hasOtherScope(this.#decisions ?? place, literalOf(scope));
  }

  isMissing(error: unknown): boolean {
    return MISSING.includes(stateOf(error)) && (stateOf(error) === "3F000" || messageOf(error).includes("ayes_"));
  }

  async transaction<Result>(script: () => Script<Result>): Promise<Result> {
    const options = { deadlineMs: TRANSACTION_MS, isolation: "read committed", isLazy: true } as const;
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
  async #findShortcuts(place: string): Promise<void> {
    const [claim, insert] = [claimFunctionIn(place), insertFunctionIn(place)];
    const mayCall = (...functions: StoredFunction[]): Promise<boolean> =>
      this.#holds(
        functions.map(({ signature }) => `has_function_privilege(to_regprocedure(${literalOf(signature)}), 'execute')`),
      );
    let mayInsert = await mayCall(claim, insert);
    if (!mayInsert) {
      await this.#createMissing(jobFunctionsIn(place)).catch(() => undefined);
      if (!(await mayCall(claim))) return;
      mayInsert = await mayCall(insert);
    }
    const isReadCommitted = await this.#holds(["current_setting('transaction_isolation') = 'read committed'"]);
    this.#shortcuts = new PostgresShortcuts({
      dialect: this.#keyDialect,
      place,
      claim: claim.name,
      onMissing: () => this.noteMissing(),
      insert: mayInsert && this.#decisions === place ? insert.name : undefined,
      run: async (query) => {
        if (isReadCommitted) return rowsOf(await this.#database.run(query));
        return this.transaction(function* (): Script<readonly Row[]> {
          return yield [query];
        });
      },
    });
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

/** The job tables of MariaDB and MySQL. */

import { AyesError } from "../../../../api/errors.js";
import { DECISIONS_TABLE, SCOPE_ROW } from "../../../../participants/decision-rows.js";
import { reasonIn } from "../../../../participants/error-causes.js";
import { type Fragment, listOf, q, trusted } from "../../../../participants/sql-branch/fragment.js";
import { selectThenLease } from "../../jobs/claim.js";
import { type JobDialect, valuesWith } from "../../jobs/dialect.js";
import { type Fingerprint, type JobTables, type ReadAccess, TRANSACTION_MS } from "../../jobs/job-tables.js";
import { JOB_TABLES, JOBS_TABLE, missingColumns } from "../../jobs/layout.js";
import { runScript, type Script } from "../../jobs/script.js";
import { KEYS_TABLE } from "../../key-tables.js";
import type { Connection, Server } from "../connection.js";
import { DIALECT, NOW } from "../dialect.js";
import { numberOf, SERVER_ERRORS } from "../errors.js";
import { mayBeMissing } from "../schema.js";
import { BRIEF_LOCK_WAITS, limit, ON_PRIMARY, unlimit } from "../session.js";
import { addColumnIn, jobTablesIn, listColumnsIn } from "./schema.js";

const SYNTAX_ERROR = 1064;
const DUPLICATE_COLUMN = 1060;
/** No such database, and no such table. */
const MISSING: readonly unknown[] = [1049, 1146];
const TABLE_CHANGED: readonly unknown[] = [159, 1412];

/** After a failure `row_count()` is -1, and the sum overflows, which even INSERT IGNORE reports. MariaDB skips this kind of comment. */
export const GUARDED_ZERO = "0 /*!80000 + (~0 + (row_count() < 0) - ~0) */";

/** Values are escaped literals. Parameters need prepared statements, which cannot share a round trip, and which ORMs do not pass on. */
const VALUES = valuesWith((text) => trusted(DIALECT.text(text)));

const JOB_DIALECT: JobDialect = {
  ...VALUES,
  now: trusted(NOW),
  guardedZero: trusted(GUARDED_ZERO),
  briefLockWaits: trusted(BRIEF_LOCK_WAITS),
  onPrimary: (query) => [trusted(ON_PRIMARY), query],
  listColumns: (place) => trusted(listColumnsIn(place)),
  forUpdate: q`for update`,
  skipLocked: q`for update skip locked`,
  using: (index) => trusted(`force index (${index === "primary" ? index : `${JOBS_TABLE}_${index}`})`),
  failureTimes: q`case when json_valid(errors) then cast(json_extract(errors, '$[*].at') as char) end`,
  hasLooseIndexScan: true,
  locksGaps: true,
  // Only the form for several tables takes a hint.
  deleteFrom: (table, where) => q`delete ${table} from ${table} force index (primary) where ${where}`,
  // INSERT IGNORE would also ignore other errors.
  onConflict: (_key, assignments = q`queue = queue`) => q`on duplicate key update ${assignments}`,
  // A duplicate in the index of ids locks the gaps around it, even if the transaction has just inserted that row. So unless the first
  // statement has changed a stored row, the second one meets its duplicate in the primary key. A conditional INSERT ... SELECT would
  // take MariaDB's AUTO-INC lock on the whole table. IGNORE hides no other error, because the first statement had the same values.
  upsertTwice: (table, columns, [first, second], assignments) => [
    q`insert into ${table} (${columns}) values (${first}) on duplicate key update number = last_insert_id(number), ${assignments}`,
    q`insert ignore into ${table} (number, ${columns}) values (if(row_count() = 2, null, last_insert_id()), ${second})`,
  ],
  proposed: (column) => trusted(`values(${column})`),
  // A subquery cannot use a range of an index if the bounds come from the outer query.
  forEach: (rows, columns) =>
    listOf(
      rows.map((row) => q`select ${columns(row.map(VALUES.value))}`),
      " union all ",
    ),
};

export class MysqlJobs implements JobTables {
  readonly dialect: JobDialect = JOB_DIALECT;
  readonly claim: JobTables["claim"] = selectThenLease;
  readonly #server: Server;

  constructor(server: Server) {
    this.#server = server;
  }

  find(place: string): Promise<boolean> {
    const probes = JOB_TABLES.map((table) => `(select 1 from ${place}${table} where false)`);
    return this.#server.use(async (connection) => {
      try {
        await connection.send([
          "rollback",
          ON_PRIMARY,
          `select ${probes.join(", ")} for update skip locked`,
          "rollback",
        ]);
        return true;
      } catch (error) {
        if (mayBeMissing(error) || numberOf(error) === SYNTAX_ERROR) return false;
        throw error;
      }
    });
  }

  readAccess(place: string): Promise<ReadAccess> {
    return this.#server.use(async (connection) => {
      try {
        await connection.send([ON_PRIMARY, `select 1 from ${place}${JOBS_TABLE} where false`, "rollback"]);
        return "granted";
      } catch (error) {
        if (!mayBeMissing(error)) throw error;
        return numberOf(error) === SERVER_ERRORS.noSuchTable ? "missing" : "denied";
      }
    });
  }

  create(place: string): Promise<void> {
    return this.#server.use(async (connection) => {
      await connection.send([ON_PRIMARY, "select 1 for update skip locked"]).catch((error: unknown) => {
        if (numberOf(error) !== SYNTAX_ERROR) throw error;
        throw new AyesError("invalid", "the database cannot hold jobs in tables, because it lacks SKIP LOCKED", {
          next: "upgrade to MariaDB 10.6 or MySQL 8.0",
        });
      });
      for (const statement of jobTablesIn(place)) await connection.ask(statement);
      await connection.send(["commit"]);
    });
  }

  addColumns(place: string): Promise<void> {
    return this.#server.use((connection) => addColumns(connection, place));
  }

  /** `place` names the database. Loading a dump creates the table anew, and the server shows nothing that tells a rebuild from that. */
  async fingerprint(place: string): Promise<Fingerprint> {
    const schema =
      place === "" ? "database()" : DIALECT.text(place.slice(0, -1).replace(/^`|`$/g, "").replaceAll("``", "`"));
    const query = `select concat(hex(table_schema), '.', unix_timestamp(create_time)) from information_schema.tables
      where table_schema = ${schema} and table_name = '${KEYS_TABLE}'`;
    const basic = await this.#server.use(async (connection) => String(await connection.send([query, "rollback"])));
    return { basic, causes: "OPTIMIZE TABLE, ALTER TABLE, a failover, or chown on the files of MariaDB" };
  }

  /** A plain read would start the snapshot of the application's transaction earlier than the application expects. */
  isElsewhere(place: string, scope: string): Fragment {
    const row = `txn = '${SCOPE_ROW}' and said <> ${DIALECT.text(scope)}`;
    return trusted(`exists (select 1 from ${place}${DECISIONS_TABLE} where ${row} lock in share mode)`);
  }

  /** A user without privileges is denied a missing table. MySQL rejects the blocks that were meant for the tables in MariaDB. */
  isMissing(error: unknown): boolean {
    const isOtherProduct = numberOf(error) === SYNTAX_ERROR && reasonIn(error).includes("near 'sql_select_limit");
    return isOtherProduct || mayBeMissing(error) || MISSING.includes(numberOf(error));
  }

  isTooNew(error: unknown): boolean {
    return TABLE_CHANGED.includes(numberOf(error));
  }

  /** After a failure the connection is closed, which rolls the transaction back. */
  transaction<Result>(script: () => Script<Result>): Promise<Result> {
    return this.#server.use(async (connection) => {
      const isolation = "set transaction isolation level read committed";
      const opening = ["rollback", ON_PRIMARY, limit(connection, TRANSACTION_MS), isolation, "start transaction"];
      const result = await runScript(script(), (statements) => connection.send([...opening.splice(0), ...statements]));
      if (opening.length === 0) await connection.send(["commit", unlimit(connection)]);
      return result;
    });
  }
}

/** While ALTER TABLE waits for its lock, all other users of the table wait behind it. A failure closes the connection with its setting. */
export async function addColumns(connection: Connection, place: string): Promise<void> {
  await connection.send(["rollback", ON_PRIMARY, "set @ayes_lock_wait = @@lock_wait_timeout, lock_wait_timeout = 1"]);
  for (const column of missingColumns(await connection.ask(listColumnsIn(place)))) {
    await connection.ask(addColumnIn(place, column)).catch((error: unknown) => {
      // Another process was faster.
      if (numberOf(error) !== DUPLICATE_COLUMN) throw error;
    });
  }
  await connection.send(["set lock_wait_timeout = @ayes_lock_wait", "commit"]);
}

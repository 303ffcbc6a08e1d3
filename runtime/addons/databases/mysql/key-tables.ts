/** The key tables of MariaDB and MySQL. */

import type { Why } from "../../../api/errors.js";
import { Lazy } from "../../../async/lazy.js";
import { SingleFlight } from "../../../async/single-flight.js";
import { reasonIn } from "../../../participants/error-causes.js";
import type { Statement } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import { propertyOf } from "../../../support/thrown-values.js";
import type { Dialect, KeyTables, PacketLimit, Run } from "../adapter.js";
import { CHANGES_TABLE, KEYS_TABLE } from "../key-tables.js";
import type { Connection, Server } from "./connection.js";
import { DIALECT, LOCKS_TABLE } from "./dialect.js";
import { explain, numberOf, SERVER_ERRORS } from "./errors.js";
import { createKeyTables, keyMigration, lockRowsIn, placeOf, requireSupported } from "./schema.js";
import { END_READ, ON_PRIMARY, packetLimitOf } from "./session.js";

/** From this many changes on, it is cheaper to ask whether any transaction is prepared than to scan them. */
const LONG_SCAN = 10_000;
const READ_COMMITTED = ["set transaction isolation level read committed", "start transaction"];

export class MysqlKeys implements KeyTables {
  readonly dialect: Dialect = DIALECT;
  /** InnoDB waits for a lock for whole seconds, and MySQL notices their end up to a second late. A write then needs time to commit alone. */
  readonly minBatchDeadlineMs: number = 3000;
  readonly #server: Server;
  readonly #place: () => Promise<string>;
  readonly #tables = new Lazy(() => this.#make());
  #readsUncommitted = false;
  readonly #refilling = new SingleFlight();
  /** Why the rows of the locks could not be inserted again. */
  #refillFailure: unknown;

  /** `place` tells the database, and makes it ready to decide. */
  constructor(server: Server, place: () => Promise<string>) {
    this.#server = server;
    this.#place = place;
  }

  get packetLimit(): PacketLimit {
    return packetLimitOf(this.#server);
  }

  /** Without `autocommit`, a connection goes on showing the moment of its first read until that is undone. */
  ask(statements: readonly Statement[], withinMs?: number): Promise<readonly Row[]> {
    return this.#server.use((connection) => this.askOver(connection, statements), withinMs);
  }

  askOver(connection: Connection, statements: readonly Statement[]): Promise<readonly Row[]> {
    if (this.#readsUncommitted) return connection.send(["rollback", ...READ_COMMITTED, ...statements, "commit"]);
    const isReading = statements.map(String).every((text) => text === ON_PRIMARY || text.startsWith("select"));
    return connection.send(
      isReading ? ["rollback", ...statements, END_READ] : ["rollback", ON_PRIMARY, ...statements, "commit"],
    );
  }

  /**
   * In read committed, a locking query releases each row that does not match. So it waits for every lock in turn and holds almost none.
   * A transaction that was prepared before a restart has lost its lock rows, and still holds its change.
   */
  async waitForWriters({ first, last }: Run): Promise<boolean> {
    const place = await this.make();
    const locks = `select number from ${place}${LOCKS_TABLE} where number + 0 < 0 lock in share mode`;
    const changes = `select number from ${place}${CHANGES_TABLE} where number > ${first} and number < ${last} and made < 0 lock in share mode`;
    const limit = "set @ayes_wait = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = 1";
    const restore = "set innodb_lock_wait_timeout = @ayes_wait";
    try {
      await this.#server.use(async (connection) => {
        const isScanned = last - first < LONG_SCAN || (await mayHavePrepared(connection));
        const queries = isScanned ? [locks, changes] : [locks];
        await connection.send(["rollback", ON_PRIMARY, limit, ...READ_COMMITTED, ...queries, "commit", restore]);
      });
      return true;
    } catch (error) {
      // These are deadlocks, and the timeouts of locks and of statements.
      if (explain(error)?.code === "conflict") return false;
      throw error;
    }
  }

  /** Explains an error of our own statements. Missing lock rows are inserted again, and the transaction is retried. */
  explain(error: unknown): Why | undefined {
    if (!this.#tables.current || !isOfLocks(error)) return undefined;
    void this.#refilling.run(() => this.#refill());
    const detail = `rows of the table ${LOCKS_TABLE} are missing`;
    if (this.#refillFailure === undefined)
      return { code: "conflict", detail: `${detail}, and are being inserted again` };
    return {
      code: "store-refused",
      detail: `${detail}, and Ayes could not insert them: ${reasonIn(this.#refillFailure)}`,
      next: `run this SQL as an administrator: ${lockRowsIn("")}`,
    };
  }

  async #refill(): Promise<void> {
    try {
      await this.ask([lockRowsIn(await this.make())]);
      this.#refillFailure = undefined;
    } catch (error) {
      this.#refillFailure = error;
    }
  }

  refresh(): Promise<void> {
    return this.#server.use((connection) => this.#readSettings(connection));
  }

  async migration(): Promise<string> {
    return this.#server.use(async ({ database }) => keyMigration(placeOf(String(database))).join("; "));
  }

  async find(): Promise<string | undefined> {
    return this.#server.use(async (connection) => {
      const { database } = connection;
      if (database === undefined) return undefined;
      const isOurs = `table_schema = ${DIALECT.text(database)} and table_name = '${KEYS_TABLE}'`;
      const rows = await this.askOver(connection, [`select 1 as one from information_schema.tables where ${isOurs}`]);
      return rows.length > 0 ? placeOf(database) : undefined;
    });
  }

  make(): Promise<string> {
    return this.#tables.get();
  }

  async #make(): Promise<string> {
    await this.#server.use(async (connection) => {
      await requireSupported(connection);
      await this.#readSettings(connection);
    });
    const place = await this.#place();
    await this.#server.use((connection) => createKeyTables(connection, place));
    return place;
  }

  async #readSettings(connection: Connection): Promise<void> {
    const names = "'max_allowed_packet', 'tx_isolation', 'transaction_isolation'";
    const settings = await connection.ask(`show session variables where variable_name in (${names})`);
    this.#server.packetBytes = Number(settings.find(([name]) => name === "max_allowed_packet")?.[1]);
    this.#readsUncommitted = settings.some(([, value]) => value === "READ-UNCOMMITTED");
  }
}

/** A user of MySQL may lack the privilege to ask. */
function mayHavePrepared(connection: Connection): Promise<boolean> {
  return connection.ask("xa recover").then(
    (rows) => rows.length > 0,
    () => true,
  );
}

/** The application's own statements can fail with the same number, so the text of the statement must be ours. */
function isOfLocks(error: unknown): boolean {
  return (
    numberOf(error) === SERVER_ERRORS.severalRows && String(propertyOf(error, "statement")).includes("@ayes_locked")
  );
}

/** The server behind a pool: its connections, and its kind. */

import { AyesError, reasonOf } from "../../../api/errors.js";
import { TIMED_OUT, within, withinOrThrow } from "../../../async/deadline.js";
import { reasonIn } from "../../../participants/error-causes.js";
import { withinText } from "../../../participants/error-labels.js";
import type { Statement } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import { tagOf } from "../branch-name.js";
import { OpenTransactions } from "../open-transactions.js";
import type { DriverConnection, DriverPool } from "./drivers/pools.js";
import { explain, numberOf, SERVER_ERRORS } from "./errors.js";
import { IdleConnections } from "./idle-connections.js";
import { askOne, type Product, SNAPSHOT_SETTING, send } from "./session.js";

export type Connection = DriverConnection &
  Product & {
    /** The default database of the pool. A transaction function can change that of its connection with USE. */
    readonly database: string | undefined;
    /** Tells the branches of this pool from those of a copy on the same server. It never changes, whatever a session does. */
    readonly databaseTag: string;
    /** Sends statements in one round trip where the server takes a block of them: MariaDB does, MySQL does not. */
    send(statements: readonly Statement[]): Promise<readonly Row[]>;
  };

type Asking = Pick<DriverConnection, "ask">;

/** How long a question outside of any transaction waits for a connection. */
const PATIENCE_MS = 10_000;
/** Connections that are tried while the pool gives such as are of no use: it has ten unless told otherwise. */
const TRIES = 11;
const FIND_SNAPSHOT_SETTING = `set statement sql_select_limit = 1, sql_big_selects = 1 for show variables like '${SNAPSHOT_SETTING}'`;

export class Server {
  /** Only keys and jobs make large statements, so the key tables read this setting. */
  packetBytes: number = Number.POSITIVE_INFINITY;
  /** The check at startup sets these names, in lower case. */
  nonTransactionalTables: ReadonlySet<string> = new Set();
  readonly openTransactions: OpenTransactions = new OpenTransactions();
  readonly #idle: IdleConnections;
  readonly #pool: DriverPool;
  #isMariadb: boolean | undefined;
  #hasSnapshotSetting: boolean | undefined;
  #database: string | undefined;
  #databaseTag = "";

  constructor(pool: DriverPool) {
    this.#pool = pool;
    this.#idle = new IdleConnections(this.openTransactions, pool);
  }

  /** Whether the pool resets connections when they come back. */
  resets(): Promise<boolean> {
    return this.#pool.resets();
  }

  get spare(): DriverPool["spare"] {
    return this.#pool.spare;
  }

  get isExhausted(): boolean {
    return this.#pool.isExhausted();
  }

  /** Runs work of our own over a connection. It may run again over another one. */
  use<Answer>(work: (connection: Connection) => Promise<Answer>, withinMs: number = PATIENCE_MS): Promise<Answer> {
    return this.open(withinMs, async (connection) => {
      const answer = await work(connection);
      connection.release();
      return answer;
    });
  }

  /** Opens something that keeps the connection. One that was lost while it lay in the pool is closed, and the next one tried. */
  async open<Opened>(withinMs: number, open: (connection: Connection) => Promise<Opened>): Promise<Opened> {
    const until = performance.now() + withinMs;
    const inTime = <Result>(work: Promise<Result>): Promise<Result> =>
      withinOrThrow(
        until - performance.now(),
        work,
        () => new AyesError("unavailable", `the database did not respond ${withinText(withinMs)}`),
      );
    for (let tries = 1; ; tries += 1) {
      const { connection, checked } = await this.#idle.take(() => this.#connect(until, withinMs), inTime);
      try {
        await checked;
        return await inTime(this.wrap(connection).then(open));
      } catch (error) {
        connection.destroy();
        const why = explain(error);
        const isLost = why?.code === "unavailable" && reasonOf(why) !== "read-only";
        // A failover can lead to an older server.
        const isOlder =
          numberOf(error) === SERVER_ERRORS.unknownVariable && reasonIn(error).includes("innodb_snapshot");
        if (isOlder) this.#hasSnapshotSetting = undefined;
        const isUseless = isLost || isOlder || numberOf(error) === SERVER_ERRORS.leftInTransaction;
        if (!isUseless || tries === TRIES || performance.now() >= until) throw error;
      }
    }
  }

  async wrap(connection: DriverConnection): Promise<Connection> {
    if (this.#database === undefined) {
      const query = "select version(), database(), @@lower_case_table_names limit 1";
      const [[version, database, ignoresCase] = []] = await connection.ask(query);
      this.#isMariadb ??= /mariadb/i.test(String(version));
      if (typeof database === "string") this.#database ??= database;
      // The pool's option comes first, because the application may have run USE on this connection.
      const name = connection.configuredDatabase() ?? this.#database ?? "";
      this.#databaseTag ||= tagOf(Number(ignoresCase) > 0 ? name.toLowerCase() : name);
    }
    const product = await this.productOf(connection);
    connection.guarded.warnings.tables = this.nonTransactionalTables;
    const ask = naming(connection);
    return {
      ...connection,
      ...product,
      database: this.#database,
      databaseTag: this.#databaseTag,
      ask: (text) => askOne(ask, product, text),
      send: (statements) => send(ask, product, statements),
    };
  }

  /** Asks over this connection, unless the answer is known. */
  async productOf(connection: Asking): Promise<Product> {
    this.#isMariadb ??= /mariadb/i.test(String((await connection.ask("select version() limit 1"))[0]?.[0]));
    this.#hasSnapshotSetting ??= this.#isMariadb && (await connection.ask(FIND_SNAPSHOT_SETTING)).length > 0;
    return { isMariadb: this.#isMariadb, hasSnapshotSetting: this.#hasSnapshotSetting, packetBytes: this.packetBytes };
  }

  /** Drivers wait for ever, or for a time of their own, while all connections are taken. */
  #connect(until: number, withinMs: number): Promise<DriverConnection> {
    const { requests } = this.openTransactions;
    const timedOut = (): AyesError =>
      new AyesError("unavailable", `the database had no free connection in its pool ${withinText(withinMs)}`, {
        next: "check that the database is reachable. If all connections are in use, raise the pool's connectionLimit",
      });
    const connect = async (): Promise<DriverConnection> => {
      const arriving = requests.track(this.#pool.connect());
      const connection = await within(until - performance.now(), arriving);
      if (connection !== TIMED_OUT) return connection;
      arriving.then((unneeded) => unneeded.release()).catch(() => undefined);
      throw timedOut();
    };
    return requests.whenRoom(until - performance.now(), connect, timedOut);
  }
}

/** The drivers differ in whether an error names its statement. The property is hidden, because the statement holds values. */
function naming(connection: Asking): Asking["ask"] {
  return (text) =>
    connection.ask(text).catch((error: unknown) => {
      throw Object.defineProperty(Object(error), "statement", { value: text, configurable: true });
    });
}

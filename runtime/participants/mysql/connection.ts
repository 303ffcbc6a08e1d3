/** The server behind a pool: its connections, and its kind. */

import { AyesError } from "../../api/errors.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import type { Row } from "../database/adapter.js";
import type { Statement } from "../database/fragment.js";
import { lockMsOf } from "../database/lock-timeout.js";
import { withinText } from "../error-labels.js";
import { isReadOnly } from "../read-only.js";
import type { DriverConnection, DriverPool } from "./drivers/pools.js";
import { explain, numberOf, SERVER_ERRORS } from "./errors.js";

export type Connection = DriverConnection & {
  readonly isMariadb: boolean;
  /** Sends statements in one round trip where the server takes a block of them: MariaDB does, MySQL does not. */
  send(statements: readonly Statement[]): Promise<readonly Row[]>;
};

type Asking = Pick<DriverConnection, "ask">;

const IS_READ_ONLY = "concat(@@global.read_only) not in ('0', 'OFF')";
const READ_ONLY = "read_only is set, as on a replica";
/**
 * A statement for `send` that fails on a replica. A replica can lag, so what it lacks proves nothing. The server itself would let an
 * administrator write there, and anybody read.
 */
export const ON_PRIMARY = `if ${IS_READ_ONLY} then
  signal sqlstate 'HY000' set mysql_errno = ${SERVER_ERRORS.readOnly}, message_text = '${READ_ONLY}'; end if`;

/** How long a question outside of any transaction waits for a connection. */
const PATIENCE_MS = 10_000;
/** Connections that are tried while the pool gives such as are of no use: it has ten unless told otherwise. */
const TRIES = 11;

export class Server {
  readonly #pool: DriverPool;
  #isMariadb: boolean | undefined;

  constructor(pool: DriverPool) {
    this.#pool = pool;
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
  use<Answer>(work: (connection: Connection) => Promise<Answer>): Promise<Answer> {
    return this.open(PATIENCE_MS, async (connection) => {
      const answer = await work(connection);
      connection.release();
      return answer;
    });
  }

  /**
   * Opens something that keeps the connection. One that was lost while it lay in the pool is closed, and the next one tried;
   * so is one that its last user left within a transaction.
   */
  async open<Opened>(withinMs: number, open: (connection: Connection) => Promise<Opened>): Promise<Opened> {
    const until = performance.now() + withinMs;
    for (let tries = 1; ; tries += 1) {
      const connection = await this.#connect(until, withinMs);
      try {
        const opening = this.wrap(connection).then(open);
        const opened = await within(until - performance.now(), opening);
        if (opened !== TIMED_OUT) return opened;
        throw new AyesError("unavailable", `the database did not respond ${withinText(withinMs)}`);
      } catch (error) {
        connection.destroy();
        const why = explain(error);
        const isLost = why?.code === "unavailable" && !isReadOnly(why);
        const isUseless = isLost || numberOf(error) === SERVER_ERRORS.leftInTransaction;
        if (!isUseless || tries === TRIES || performance.now() >= until) throw error;
      }
    }
  }

  async wrap(connection: DriverConnection): Promise<Connection> {
    const isMariadb = await this.isMariadb(connection);
    return { ...connection, isMariadb, send: senderOf(connection, isMariadb) };
  }

  /** Asks over this connection, unless the answer is known. */
  async isMariadb(connection: Asking): Promise<boolean> {
    this.#isMariadb ??= /mariadb/i.test(String((await connection.ask("select version()"))[0]?.[0]));
    return this.#isMariadb;
  }

  /** Drivers wait for ever, or for a time of their own, while all connections are taken. */
  async #connect(until: number, withinMs: number): Promise<DriverConnection> {
    const arriving = this.#pool.connect();
    const connection = await within(until - performance.now(), arriving);
    if (connection !== TIMED_OUT) return connection;
    arriving.then((unneeded) => unneeded.release()).catch(() => undefined);
    const next =
      "check that the database is reachable. If all connections are in use, raise the pool's connectionLimit";
    throw new AyesError("unavailable", `the database had no free connection in its pool ${withinText(withinMs)}`, {
      next,
    });
  }
}

/** MySQL has no IF outside of stored programs. */
async function requirePrimary(connection: Asking): Promise<readonly Row[]> {
  const [row] = await connection.ask(`select ${IS_READ_ONLY}`);
  if (Number(row?.[0]) === 0) return [];
  throw Object.assign(new Error(READ_ONLY), { errno: SERVER_ERRORS.readOnly });
}

export function senderOf(connection: Asking, isMariadb: boolean): Connection["send"] {
  // The drivers differ in whether an error names its statement. The property is hidden, because the statement holds values.
  const ask = (text: string) =>
    connection.ask(text).catch((error: unknown) => {
      throw Object.defineProperty(Object(error), "statement", { value: text, configurable: true });
    });
  return async (statements) => {
    const asked = statements.map(String);
    // With `completion_type`, a plain COMMIT or ROLLBACK would begin another transaction or close the connection.
    const texts = asked.map((text) =>
      text === "commit" || text === "rollback" ? `${text} and no chain no release` : text,
    );
    if (isMariadb) return ask(`begin not atomic ${texts.join("; ")}; end`);
    let rows: readonly Row[] = [];
    for (const text of texts) {
      const answer = await (text === ON_PRIMARY ? requirePrimary(connection) : ask(text));
      if (answer.length > 0) rows = answer;
    }
    return rows;
  };
}

/** Settings of a session for the time of a branch. */
function limitsOf({ isMariadb }: Connection, deadlineMs: number): [name: string, value: number][] {
  const milliseconds = Math.max(1, Math.ceil(deadlineMs));
  const seconds = Math.ceil(milliseconds / 1000);
  const locks: [string, number] = ["innodb_lock_wait_timeout", Math.ceil(lockMsOf(milliseconds) / 1000)];
  // The last setting closes the connection of a frozen process, which releases its locks.
  // MySQL's limit for statements covers only queries, so the wait for the lock of a table needs its own.
  if (!isMariadb) {
    return [locks, ["max_execution_time", milliseconds], ["lock_wait_timeout", seconds], ["wait_timeout", seconds]];
  }
  return [locks, ["max_statement_time", milliseconds / 1000], ["idle_transaction_timeout", seconds]];
}

/** Sets what no statement may take longer than. What the session had is kept beside it. */
export function limit(connection: Connection, deadlineMs: number): string {
  const limits = limitsOf(connection, deadlineMs);
  const kept = limits.map(([name]) => `@ayes_${name} = @@${name}`);
  return `set ${[...kept, ...limits.map(([name, value]) => `${name} = ${value}`)].join(", ")}`;
}

/** Puts back what the session had, for the next user of the connection. */
export function unlimit(connection: Connection): string {
  const settings = limitsOf(connection, 0).map(([name]) => `${name} = @ayes_${name}`);
  return `set ${settings.join(", ")}`;
}

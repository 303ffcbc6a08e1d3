/**
 * What the adapter needs of any PostgreSQL driver, and how a transaction begins. Each of our texts is a single statement: some
 * libraries take no more at a time. The names of columns are single words: some libraries turn `two_words` into `twoWords`. Booleans
 * are selected as text, because the application can replace the parser of any other type. session/own-statements.ts has the rule for
 * the settings of a session.
 */

import { AyesError } from "../../../api/errors.js";
import type { BranchOptions, Ending, Finding } from "../../../api/participants.js";
import { TIMED_OUT, within } from "../../../async/deadline.js";
import { withinText } from "../../../participants/error-labels.js";
import type { Statement } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { Gate } from "../../../participants/sql-branch/statement-gate.js";
import { propertyAt } from "../library-objects.js";
import { lockMsOf } from "../lock-timeout.js";
import type { OpenTransactions } from "../open-transactions.js";
import type { Closable, SpareSource } from "../reserved-connection.js";
import type { Watchdog } from "../watchdog.js";
import type { PoolFacts } from "./session/opening.js";

export type Answer = {
  rows: readonly Readonly<Record<string, unknown>>[];
  /** Its tag, such as `INSERT` or `ROLLBACK`, where the library tells. */
  command?: string | undefined;
};

/**
 * `isLazy`: it may begin together with its first statement, which saves a round trip. `isOwn`: no statement of the application will run
 * in it, so it has the pool's role and our timeouts from the start.
 */
export type BeginOptions = BranchOptions & { isLazy?: boolean; isOwn?: boolean; settings?: Settings };

export interface Database<Handle> {
  /** Begins a transaction with these settings. */
  begin(settings: Settings, options: BeginOptions): Promise<Begun<Handle>>;
  readonly facts: PoolFacts;
  readonly openTransactions: OpenTransactions;
  /** Runs a statement outside of any transaction. Its answer may take `withinMs`, which is `ANSWER_MS` by default. */
  run(statement: Statement, withinMs?: number): Promise<Answer>;
  /** Whether there is one connection for all, and nothing ends the wait for a lock: then no prepared transaction may be left in doubt. */
  readonly isSingle?: boolean;
  /** Is set if the application has passed an object of such a library. */
  readonly schemaTool?: SchemaTool | undefined;
  spares(): Spares;
  /** See `Participant`. */
  isExhausted(): boolean;
  /** Whether statements outside of a transaction use the connection of that transaction. */
  isShared?(): Promise<boolean>;
  /** Whether a pooler between here and the server gives each transaction any of its connections, where that can be seen. */
  isMultiplexed?(): Promise<boolean>;
}

/** The libraries whose migrations drop the tables that they do not know. */
export type SchemaTool = "Prisma" | "Drizzle";

/** Where the reserved connection comes from, and what watches the pool, if the library allows that. postgres.js listens by itself. */
export type Spares = {
  source?: (SpareSource<SpareConnection> & { canListen?: boolean }) | undefined;
  postgresJs?: object;
  watchdog?: Watchdog | undefined;
  /** Is set if nothing closes a connection of this library that has stopped answering. It names the setting that helps. */
  remedy?: Finding["next"] | undefined;
};

export type SpareConnection = Closable & {
  run(statement: Statement): Promise<readonly object[]>;
  /** By channel. Each listener is called without a payload when the connection closes. */
  readonly listeners?: Map<string, Set<(payload?: string) => void>>;
  /** The process id that the server, or a pooler, has sent in its greeting. */
  readonly processId?: unknown;
};

export type Begun<Handle> = {
  session: Session<Handle>;
  /** The number of the connection, if the library shows which connection it uses. */
  connection?: number;
  /** The pool's role, as the setting `role` has it. */
  role: string;
  hasStandby: boolean;
  settings: Settings;
  /** Whether the session is known to have that role and exactly these settings. */
  isPristine: boolean;
  isSerializable: boolean;
};

/** A connection with a transaction, until one of `commit`, `rollback`, `release` and `drop` gives it back. */
export interface Session<Handle> {
  readonly handle: Handle;
  /** Whether a statement has certainly changed rows. */
  readonly hasWritten: boolean;
  /** Whether it begins together with its first statement. */
  readonly isLazy?: boolean;
  /** Whether `ask` and `commit` send their statements in one message. */
  readonly isPipelined?: boolean;
  /** Whether the server has warned that it stopped waiting for a synchronous standby. Only `pg` shows that warning. */
  readonly hasLeftStandbyBehind?: boolean;
  /** What all statements of the function pass. */
  readonly gate: Gate;
  /** Runs a statement in the transaction, or after it. */
  run(statement: Statement): Promise<Answer>;
  /** Lets `run` of the database use its connection: the transaction is prepared and no longer needs it. */
  share?(): void;
  /**
   * Commits, after last statements if there are any, and resolves with the rows of these. Rejects when it has not committed, or when
   * the answer was lost.
   */
  commit(last?: readonly Statement[]): Promise<Answer>;
  /** Runs statements, in one message where the library can. Resolves with the answer to the last one that has rows. */
  ask(statements: readonly Statement[]): Promise<Answer>;
  rollback(): Promise<void>;
  /** Has `release` and `drop` run this statement before the pool can lend the connection again. */
  restoreWith(statement: Statement): void;
  /** Gives the connection back when its transaction is over. The hooks of a library learn the `ending`, which is a commit by default. */
  release(ending?: Ending | "unknown"): Promise<void>;
  /** Sends nothing more, and leaves the connection to the `Watchdog` if it still waits for the server. */
  drop(): void;
}

/** How long a statement outside of any transaction may take. */
export const ANSWER_MS = 10_000;
export const LONGEST_MS = 2 ** 30;

/** The answer to such a statement. A connection can die silently, and recovery would wait for it forever. */
export async function answered<T>(
  answer: Promise<T>,
  database?: Database<unknown>,
  withinMs: number = ANSWER_MS,
): Promise<T> {
  const result = await within(withinMs, answer);
  if (result !== TIMED_OUT) return result;
  database?.spares().watchdog?.alert();
  throw new AyesError("unavailable", `the database did not respond within ${withinMs} ms`);
}

/** Begins a transaction within its deadline, also where a pool would wait for a free connection forever. */
export async function beginIn<Handle>(
  database: Database<Handle>,
  txn: string,
  options: BeginOptions,
): Promise<Begun<Handle>> {
  const leftMs = Math.min(Math.max(1, Math.ceil(options.deadlineMs)), LONGEST_MS);
  const beginAs = ({ role }: { role: string }): Promise<Begun<Handle>> =>
    database.begin(
      { ...settingsOf(txn, leftMs, options.lockMs), ...(options.isOwn && { role }), ...options.settings },
      { ...options, deadlineMs: leftMs },
    );
  const { facts } = database;
  const beginning = facts.known ? beginAs(facts.known) : facts.get().then(beginAs);
  const begun = await within(leftMs, beginning);
  if (begun !== TIMED_OUT) return begun;
  beginning.then(({ session }) => session.rollback()).catch(() => undefined);
  throw noConnection(database, leftMs);
}

/** Is called when the wait for a connection has timed out. The pool may be full of connections that will never answer. */
export function noConnection(database: Database<unknown>, waitedMs: number): AyesError {
  database.spares().watchdog?.alert();
  const waited = withinText(waitedMs);
  if (database.isSingle) {
    const detail = `the database has a single connection, and another transaction did not release it ${waited}`;
    return new AyesError("unavailable", detail, { next: "keep transactions short, or raise deadlineMs" });
  }
  if (!database.isExhausted()) return new AyesError("unavailable", `the database did not respond ${waited}`);
  // Connections to a silent server fill the pool too.
  const next =
    "check that the database is reachable. If it is, make the pool larger, or look for code that holds connections for a long time";
  return new AyesError("unavailable", `the database had no free connection in its pool ${waited}`, { next });
}

/** Runs a transaction of our own in read committed. `work` commits it, and a failure rolls it back. */
export async function inTransaction<Result>(
  database: Database<unknown>,
  txn: string,
  deadlineMs: number,
  work: (session: Session<unknown>) => Promise<Result>,
): Promise<Result> {
  const { session } = await beginIn(database, txn, { deadlineMs, isolation: "read committed", isOwn: true });
  const working = work(session).catch(async (error: unknown) => {
    await session.rollback();
    throw error;
  });
  // The server's timeout comes first, because its error proves that nothing has committed.
  const result = await within(deadlineMs + ANSWER_MS, working);
  if (result !== TIMED_OUT) return result;
  session.drop();
  throw new AyesError("unavailable", `the database did not respond ${withinText(deadlineMs + ANSWER_MS)}`);
}

/** Waits for a rollback, and drops a connection that does not answer. The server then rolls back by itself. */
export async function endOrDrop(session: Session<unknown>, ending: Promise<unknown>): Promise<void> {
  if ((await within(ANSWER_MS, ending)) === TIMED_OUT) session.drop();
}

/** The values of the rows of an answer, in the order of their columns. */
export function rowsOf({ rows }: Answer): readonly Row[] {
  return rows.map((row) => Object.values(row));
}

/** A result is a list of rows or has one. Several statements yield a list of results, of which the last one with rows counts. */
export function rowsIn(result: unknown): readonly object[] {
  const rows = Array.isArray(result) ? result : propertyAt(result, "rows");
  if (!Array.isArray(rows)) return [];
  const isResult = (item: unknown) => Array.isArray(item) || Array.isArray(propertyAt(item, "fields"));
  return rows.some(isResult) ? (rows.map(rowsIn).findLast((found) => found.length > 0) ?? []) : rows;
}

/** Numbers a connection by its process and by the start of the server, which may give a process the same id again. */
export const CONNECTION = `((pg_backend_pid()::bigint * 1000003
  + (extract(epoch from pg_postmaster_start_time()) * 1000000)::bigint) % 16777216)::int::text`;
/** A frozen process loses its locks this long after its transaction was to end. */
const STOPPED_MS = 5000;

/**
 * True on a primary, and an error on a standby. A standby can lag, and lists no prepared transactions until it is promoted. As a
 * subquery it is evaluated even when the statement finds no rows.
 */
export const IS_PRIMARY = "(select case when pg_is_in_recovery() then pg_current_xact_id() is not null else true end)";

/** Ends a query that fails on a standby, and that neither writes nor locks. Such a query may be repeated, or meet any transaction. */
export const PURE_READ: string = `pure_read where ${IS_PRIMARY}`;

/** The same query, which fails on a standby. */
export function onPrimary(query: string): string {
  return `select * from (${query}) primary_only where ${IS_PRIMARY}`;
}

/** Closes the connection that runs it, if that leads to a standby. Most libraries offer no other way to drop a connection. */
export const LEAVE_STANDBY = "select pg_terminate_backend(pg_backend_pid())::text as ended where pg_is_in_recovery()";

/** What is set for one transaction alone. */
export type Settings = Readonly<Record<string, string | number>>;

function settingsOf(txn: string, leftMs: number, lockMs = lockMsOf(leftMs)): Settings {
  return {
    lock_timeout: lockMs,
    statement_timeout: leftMs,
    idle_in_transaction_session_timeout: leftMs + STOPPED_MS,
    "ayes.txn": txn,
  };
}

/** The timeouts among the settings of `settingsOf`. */
export const TIMEOUTS: readonly string[] = ["lock_timeout", "statement_timeout", "idle_in_transaction_session_timeout"];

/** The value of a timeout, which the server shows with a unit. */
export function millisecondsOf(timeout: string): string {
  return `(date_part('epoch', current_setting('${timeout}')::interval) * 1000)::integer`;
}

/** Restarts the timeout for an idle transaction, and takes no snapshot. */
export const HEARTBEAT = "show ayes.txn";

export const UNREPLICATED = "the wait for the synchronous standby was cancelled, so a failover could undo the write";
export const HAS_STANDBY = "current_setting('synchronous_standby_names') <> ''";
export const SKIPS_STANDBY = "current_setting('synchronous_commit') in ('off', 'local')";
/** An expression that has the commit wait for its flush and for the synchronous standby. */
export const REPLICATED = `case when ${SKIPS_STANDBY} then set_config('synchronous_commit', 'on', true) end`;

/** True, and has the commit wait for its flush: a decision that a power cut takes back would leave the other participants committed. */
export const FLUSHED = `coalesce(case current_setting('synchronous_commit')
  when 'off' then set_config('synchronous_commit', 'on', true) end, '') is not null`;

/** Ends the sessions that wait in a transaction for their client, and have run a statement last that contains this text. */
export function endIdle(statement: string): string {
  return `select pg_terminate_backend(pid) as ended from pg_stat_activity
    where state = 'idle in transaction' and strpos(query, '${statement.replaceAll("'", "''")}') > 0`;
}

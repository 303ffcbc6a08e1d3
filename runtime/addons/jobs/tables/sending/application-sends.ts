/** Inserts jobs in transactions that the application has begun. The statements take no lock that other sends need. */

import { AyesError } from "../../../../api/errors.js";
import { TIMED_OUT, within } from "../../../../async/deadline.js";
import { DECISIONS_TABLE } from "../../../../participants/decision-rows.js";
import { type Fragment, q, trusted } from "../../../../participants/sql-branch/fragment.js";
import { endedDuringCall, isSynchronous, NOT_WRITTEN } from "../../../databases/application-transaction.js";
import type { ApplicationTransaction } from "../../../databases/connections.js";
import type { Creation } from "../../../databases/jobs/job-tables.js";
import { runScript, type Script } from "../../../databases/jobs/script.js";
import { columns, flag, sqlOf } from "../../../databases/jobs/sql.js";
import type { NewJob, Withdrawal } from "../../job-store.js";
import type { JobDatabase, JobHome } from "../job-database.js";
import { heldByKeys } from "../key-jobs.js";
import { addressingEvents } from "../reading/locating.js";
import type { Notifications } from "../wake-ups/notifications.js";
import { untouchedIn, withdrawing } from "../withdrawals.js";
import { inSavepoint, inTurn } from "./batch-savepoints.js";
import { batchesOf, insertingNow, insertStatements } from "./inserts.js";

/** How long a send waits for another connection, which the application's transaction may keep from it. */
const OTHER_CONNECTION_MS = 5000;
const NUMBERS_MS = 1000;

/** `creation` is present while the tables may be missing. */
type Setting = { home: JobHome; scope: string; hasKeyIds(): boolean; creation: Creation | undefined };

export class ApplicationSends {
  readonly #database: JobDatabase;
  readonly #notifications: Notifications;
  /** The scope of the decision log, if that was replaced since the member has read it. */
  #newScope: { replaces: string | undefined; scope: string } | undefined;

  constructor(database: JobDatabase, notifications: Notifications) {
    this.#database = database;
    this.#notifications = notifications;
  }

  send(given: unknown, jobs: readonly NewJob[], ready?: Promise<unknown>): Promise<void> | undefined {
    const { home } = this.#database;
    const { adapter } = home ?? this.#database.expected;
    const isBatch = jobs.length > 1;
    const transaction = writingInParts(adapter.connections.transactionOf(given), isBatch || jobs[0]?.replace === true);
    const queue = jobs[0]?.queue;
    const announce = (): undefined =>
      void (queue !== undefined && this.#notifications.announceAfter(transaction, queue));
    const send = (): Promise<void> | undefined => {
      const sending = home ? this.#insert(transaction, jobs, home) : this.#sendFirst(transaction, jobs);
      return sending ? sending.then(announce) : announce();
    };
    const start = (): Promise<void> | undefined => {
      if (adapter.jobs.dialect.abortsOnError) return send();
      return inTurn(given as object, isBatch, isBatch ? () => inSavepoint(transaction, send) : send);
    };
    const held = ready || !home ? transaction.hold?.() : undefined;
    return ready || held ? Promise.all([ready, held]).then(start) : start();
  }

  /** A transaction on another database does not find the jobs, so it needs no check of its own. */
  withdraw(
    given: unknown,
    withdrawal: Withdrawal,
    jobs: readonly NewJob[],
    ready?: Promise<unknown>,
  ): Promise<void> | undefined {
    const { member, adapter } = this.#database.home ?? this.#database.expected;
    const transaction = writingInParts(adapter.connections.transactionOf(given), jobs.length > 0);
    const write = (statements: readonly Fragment[]): Promise<void> | undefined => {
      const send = (): Promise<void> | undefined => {
        const answer = transaction.ask(statements);
        return "then" in answer ? answer.then(() => undefined) : undefined;
      };
      return jobs.length === 0 || adapter.jobs.dialect.abortsOnError ? send() : inSavepoint(transaction, send);
    };
    const run = (home: JobHome | undefined | typeof TIMED_OUT, known?: number[]): Promise<void> | undefined => {
      if (home === TIMED_OUT) throw notReady(member.label);
      if (!home) throw withdrawal.refusal();
      const locked = runScript(locking(home, withdrawal, jobs, known), (texts) => transaction.ask(texts));
      return "then" in locked ? locked.then(write).catch((error: unknown) => refuse(home, error)) : write(locked);
    };
    const withdraw = async (): Promise<void> => {
      const home = await within(OTHER_CONNECTION_MS, this.#database.findExisting());
      const avoidsGaps = adapter.jobs.dialect.locksGaps && home && !adapter.isExhausted();
      return run(home, avoidsGaps ? await this.#numbersOf(withdrawal) : undefined);
    };
    if (isSynchronous(given)) return run(this.#database.home);
    // The locks of the rows do not exclude a second withdrawal in the same transaction, so each one runs alone, like a batch.
    return Promise.all([ready, transaction.hold?.()]).then(() => inTurn(given as object, true, withdraw));
  }

  /** Another connection reads them, because a plain read would start the application's snapshot. Undefined if none is free. */
  async #numbersOf(withdrawal: Withdrawal): Promise<number[] | undefined> {
    const reading = this.#database.read((sql) => untouchedIn(sql, withdrawal));
    const rows = await within(NUMBERS_MS, reading);
    return rows === TIMED_OUT ? undefined : rows.map(([number]) => Number(number));
  }

  #sendFirst(transaction: ApplicationTransaction, jobs: readonly NewJob[]): Promise<void> | undefined {
    const { member, adapter } = this.#database.expected;
    const create = (creation: Creation) => {
      const sql = sqlOf(adapter.keys.dialect, adapter.jobs.dialect, creation.place);
      return this.#insert(transaction, jobs, { member, adapter, sql, place: creation.place }, creation);
    };
    const opening = this.#database.open();
    // Only a send that waits for the tables reports this failure. The next use meets it again.
    opening.catch(() => undefined);
    const creation = adapter.jobs.creationIn?.(transaction);
    if (creation && "place" in creation) return create(creation);
    return (async () => {
      const found = await within(
        OTHER_CONNECTION_MS,
        Promise.resolve(creation).then<Creation | JobHome>((own) => own ?? opening),
      );
      if (found === TIMED_OUT) throw notReady(member.label);
      await ("statements" in found ? create(found) : this.#insert(transaction, jobs, found));
    })();
  }

  #insert(
    transaction: ApplicationTransaction,
    jobs: readonly NewJob[],
    home: JobHome,
    creation?: Creation,
  ): Promise<void> | undefined {
    const { member } = home;
    const scope = (this.#newScope?.replaces === member.scope ? this.#newScope?.scope : undefined) ?? member.scope ?? "";
    const hasKeyIds = (): boolean => (creation ? this.#database.expected.hasKeyTables : this.#database.hasKeyIds);
    let sent: Promise<boolean> | boolean = false;
    try {
      sent = runScript(inserting(jobs, { home, scope, hasKeyIds, creation }), (texts) => transaction.ask(texts));
    } catch (error) {
      refuse(home, error);
    }
    if (sent === true) return undefined;
    if (sent === false) throw elsewhere(member.label);
    return sent.then(
      (isSent) => (isSent ? undefined : this.#retry(transaction, jobs, home, scope)),
      (error: unknown) => refuse(home, error),
    );
  }

  /** Tests empty all tables, and then another process may give the decision log a new scope. */
  async #retry(
    transaction: ApplicationTransaction,
    jobs: readonly NewJob[],
    home: JobHome,
    stale: string,
  ): Promise<void> {
    const { member, adapter } = home;
    const scope = adapter.jobs.isLocal
      ? undefined
      : await within(OTHER_CONNECTION_MS, adapter.formerScope()).catch(() => undefined);
    if (typeof scope !== "string" || scope === stale) throw elsewhere(member.label);
    this.#newScope = { replaces: member.scope, scope };
    await this.#insert(transaction, jobs, home);
  }
}

/** The application can commit between two requests of a call that it does not await. The error must then admit the earlier writes. */
function writingInParts(transaction: ApplicationTransaction, hasParts: boolean): ApplicationTransaction {
  let hasBegun = false;
  const ask: ApplicationTransaction["ask"] = (statements) => {
    const answer = transaction.ask(statements);
    if (!("then" in answer)) return answer;
    return answer.then(
      (rows) => {
        hasBegun = true;
        return rows;
      },
      (error: unknown) => Promise.reject(hasBegun ? endedDuringCall(error) : error),
    );
  };
  return hasParts ? { ...transaction, ask } : transaction;
}

/** Returns false, and writes nothing, if the transaction belongs to another database. */
function* inserting(all: readonly NewJob[], { home, scope, hasKeyIds, creation }: Setting): Script<boolean> {
  const { sql, adapter } = home;
  const insert = creation || all.some(({ replace }) => replace) ? undefined : adapter.jobs.insert;
  if (!insert && (yield* isElsewhere(home, scope, creation))) return false;
  const duplicates = yield* heldByKeys(sql, all, hasKeyIds);
  // Tables that may be missing have no job for an event.
  const addressed = yield* addressingEvents(sql, creation ? [] : all);
  const jobs = all.filter((job) => !duplicates.has(job)).map(addressed);
  if (creation) yield creation.statements.map(trusted);
  const [first = []] = insert ? batchesOf(jobs) : [];
  if (insert && !(yield* insert.inScope(first, scope))) return false;
  yield* insertingNow(home, jobs.slice(first.length), sql.guardedZero);
  return true;
}

/** Returns all writes as one message, so that no COMMIT of the application can come between them. */
function* locking(
  home: JobHome,
  withdrawal: Withdrawal,
  jobs: readonly NewJob[],
  known?: number[],
): Script<Fragment[]> {
  const { sql } = home;
  if (sql.beginWriting) yield [sql.beginWriting(sql.jobs)];
  const deletion = yield* withdrawing(sql, withdrawal, sql.guardedZero, known);
  return [deletion, ...insertStatements(home, jobs, sql.guardedZero)];
}

function* isElsewhere({ sql, place, adapter }: JobHome, scope: string, creation?: Creation): Script<boolean> {
  const check = q`select ${columns(flag(adapter.jobs.isElsewhere(place, scope)))}`;
  // The decision log exists before the tables for jobs do.
  const lock = sql.beginWriting?.(creation ? trusted(place + DECISIONS_TABLE) : sql.jobs);
  const [[answer] = []] = yield lock ? [lock, check] : [check];
  return Number(answer) !== 0;
}

function refuse({ member, adapter }: JobHome, error: unknown): never {
  if (adapter.jobs.isTooNew?.(error)) throw tooNew(member.label);
  adapter.jobs.noteFailure?.(error);
  if (!adapter.jobs.isMissing(error)) throw error;
  throw elsewhere(member.label, error);
}

function elsewhere(label: string, cause?: unknown): AyesError {
  const where = cause === undefined ? "another database" : "a database without the tables for jobs";
  const error = new AyesError(
    "invalid",
    `the option "transaction" belongs to ${where}, but the jobs are stored in ${label}. ${NOT_WRITTEN}`,
    {
      next: `pass a transaction on ${label}${cause === undefined ? "" : ". If the tables were dropped there, or the role may not use them, run `ayes migrate`"}`,
    },
  );
  return cause === undefined ? error : Object.assign(error, { cause });
}

function tooNew(label: string): AyesError {
  const detail = `the tables for jobs in ${label} were created after this transaction had begun, so it cannot use them. ${NOT_WRITTEN}`;
  return new AyesError("conflict", detail, {
    next: "retry the transaction. To avoid this, run `ayes migrate` before the first start",
  });
}

function notReady(label: string): AyesError {
  const detail = `the tables for jobs in ${label} were not ready within ${OTHER_CONNECTION_MS} ms. Preparing them needs a connection besides that of the transaction. ${NOT_WRITTEN}`;
  return new AyesError("store-away", detail, {
    next: "try again, call app.queue() earlier at startup, or make the pool larger",
  });
}

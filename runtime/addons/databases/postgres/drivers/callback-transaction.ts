/** A database behind a library that runs a transaction as a callback. */

import { randomUUID } from "node:crypto";
import { within } from "../../../../async/deadline.js";
import { STANDBY } from "../../../../participants/read-only.js";
import { parametersOf, q, type Statement, trusted } from "../../../../participants/sql-branch/fragment.js";
import type { OpenTransactions } from "../../open-transactions.js";
import {
  ANSWER_MS,
  type Answer,
  answered,
  type BeginOptions,
  type Begun,
  type Database,
  IS_PRIMARY,
  LEAVE_STANDBY,
  rowsOf,
  type SchemaTool,
  type Session,
  type Settings,
  type Spares,
} from "../connection.js";
import { argumentsOf, asOneText, USES_SNAPSHOT } from "../dialect.js";
import { explain, FAILED_BEFORE, stateOf, TOO_LATE } from "../errors.js";
import {
  isSerializable,
  openingExpression,
  openingStatements,
  PoolFacts,
  type SessionFacts,
} from "../session/opening.js";
import { retryAsRole } from "../session/role.js";
import { CallbackSession, type Library, type Run, type TransactionOptions } from "./callback-session.js";
import { UnpinnedTransactions } from "./unpinned-transactions.js";

/** How long the probe for a shared connection waits. A pool of one connection answers only after the probe's transaction. */
const PROBE_MS = 200;
const PROBE_DEADLINE_MS = 10_000;
/** The bytes of this number are not valid UTF-8. */
const GARBLED = "-200";
/** PostgreSQL refuses these statements after any query. */
const SET_TRANSACTION =
  /(?:^|;)\s*set\s+(?:local\s+|session\s+)?transaction[^;]*?(?:repeatable|serializable|uncommitted|snapshot|deferrable)/i;

export class CallbackDatabase<Tx extends object> implements Database<Tx> {
  readonly #library: Library<Tx>;
  readonly #unpinned: UnpinnedTransactions;
  /** Single statements skip the application's wrapper, so they keep their check if that wrapper defeats it. */
  readonly #unpinnedStatements: UnpinnedTransactions;
  readonly openTransactions: OpenTransactions;
  readonly isSingle: boolean;
  readonly schemaTool: SchemaTool | undefined;
  /** Where there is one connection for all: the session that keeps it after a promise. */
  #sharing: Session<Tx> | undefined;
  /** Whether statements must have literals in place of parameters. Undefined until it is known. */
  #isBinary: boolean | undefined;
  readonly facts: PoolFacts = new PoolFacts((text) => this.run(text));
  /** Whether the application has shown that the snapshot matters, although the pool's isolation level is read committed. */
  #avoidsSnapshot = false;
  /** Whether a transaction without a level has turned out not to be read committed, although the pool's facts say so. */
  #needsLevel = false;

  constructor(library: Library<Tx>) {
    this.#library = library;
    this.#unpinned = new UnpinnedTransactions(library);
    this.#unpinnedStatements = new UnpinnedTransactions(library);
    this.openTransactions = library.openTransactions;
    this.isSingle = library.isSingle ?? false;
    this.schemaTool = library.schemaTool;
    this.#isBinary = library.mayBeBinary ? undefined : false;
  }

  /** Each statement costs a round trip, so a transaction begins with one query unless its snapshot matters. */
  async begin(settings: Settings, options: BeginOptions): Promise<Begun<Tx>> {
    const facts = await this.facts.get();
    const { isolation, isOwn = false, ...others } = options;
    // Most libraries set the level in a round trip of its own. The opening query reports the level anyway.
    const omitsLevel =
      isolation === "read committed" && !facts.usesSnapshot && !this.#needsLevel && !this.#avoidsSnapshot;
    const begin = (): Promise<Session<Tx>> => this.#beginSession(omitsLevel ? others : options);
    const session = await (this.#library.canPin(true) ? begin() : this.#unpinned.begin(begin));
    const begun = {
      session,
      settings,
      role: facts.role,
      hasStandby: facts.hasStandby,
      isPristine: false,
      isSerializable: isSerializable(isolation, facts),
    };
    const usesSnapshot = isolation === undefined ? facts.usesSnapshot : !isolation.startsWith("read ");
    try {
      if (!isOwn && !omitsLevel && (usesSnapshot || this.#avoidsSnapshot)) {
        await openWithoutSnapshot(session, settings, facts);
        return begun;
      }
      const found = await openWithQuery(session, settings, isOwn);
      if (found.snapshot !== "true" || (isOwn && !omitsLevel)) {
        session.gate.replace = this.#noteSetTransaction;
        return { ...begun, isPristine: found.role === facts.role && !facts.timeouts.some(Boolean) };
      }
    } catch (error) {
      await session.rollback();
      return this.#fail(error);
    }
    // The default level of this session has changed since the pool's facts were read.
    if (omitsLevel) this.#needsLevel = true;
    else this.#avoidsSnapshot = true;
    await session.rollback();
    return this.begin(settings, options);
  }

  #beginSession(options: TransactionOptions): Promise<Session<Tx>> {
    const share = (session: Session<Tx> | undefined) => {
      if (this.isSingle) this.#sharing = session;
    };
    return CallbackSession.begin(this.#library, options, share, (...given) => this.#send(...given));
  }

  readonly #noteSetTransaction = (text: string): string => {
    if (!SET_TRANSACTION.test(text)) return text;
    this.#avoidsSnapshot = true;
    return TOO_LATE;
  };

  /** Sets a variable within a transaction, and checks whether a statement outside of that transaction sees it. */
  async isShared(): Promise<boolean> {
    if (this.isSingle) return false;
    const probe = randomUUID();
    const { session } = await this.begin({ "ayes.probe": probe }, { deadlineMs: PROBE_DEADLINE_MS, isOwn: true });
    const query = "select current_setting('ayes.probe', true) as probe";
    // A connection in a failed transaction of the application is another one than ours.
    const seeing = answered(this.#library.run(undefined, query), this).catch(
      (error: unknown): Answer | Promise<never> =>
        stateOf(error) === FAILED_BEFORE ? { rows: [] } : this.#fail(error),
    );
    // A failure of the query is thrown below, after the transaction has ended.
    await within(PROBE_MS, seeing).catch(() => undefined);
    // On a shared connection, a rollback would undo the statements of the application.
    await session.commit();
    return (await seeing).rows[0]?.probe === probe;
  }

  spares(): Spares {
    return this.#library.spares?.() ?? {};
  }

  isExhausted(): boolean {
    return this.#library.isExhausted?.() ?? false;
  }

  run(statement: Statement, withinMs?: number): Promise<Answer> {
    // Most libraries do not show when a statement has left the queue of their pool.
    const running = this.#sharing?.run(statement) ?? this.openTransactions.requests.track(this.#runAlone(statement));
    return answered(running, this, withinMs)
      .catch((error: unknown) => retryAsRole(this, statement, error))
      .catch(this.#fail);
  }

  #runAlone(statement: Statement): Promise<Answer> {
    const library = this.#library;
    const run = (sent: Statement): Promise<Answer> =>
      this.#send(library.describesFirst ? asOneText([sent]) : sent, library.runIdle);
    if (library.canPin(false)) return run(statement);
    const begin = (): Promise<Session<Tx>> => this.#beginSession({ deadlineMs: ANSWER_MS, skipsWrapper: true });
    return this.#unpinnedStatements.run(statement, run, begin, this.facts.known?.usesSnapshot === false);
  }

  /**
   * With the option `binary`, `pg` garbles the numbers that a statement with parameters returns. Not every library shows its pool, so
   * a query finds that out before the first such statement.
   */
  async #send(statement: Statement, run: Run): Promise<Answer> {
    if (this.#isBinary === undefined && parametersOf(statement).length > 0) {
      const { rows } = await run("select $1::text::integer as probe", [GARBLED]);
      this.#isBinary = String(rows[0]?.probe) !== GARBLED;
    }
    return run(...argumentsOf(this.#isBinary ? asOneText([statement]) : statement));
  }

  /** The pool chooses the connection that is dropped. Each failure drops one, so none to a standby stays in use. */
  readonly #fail = async (error: unknown): Promise<never> => {
    if (explain(error) === STANDBY) await answered(this.#library.runIdle(LEAVE_STANDBY)).catch(() => undefined);
    throw error;
  };
}

async function openWithQuery(
  session: Session<unknown>,
  settings: Settings,
  isOwn: boolean,
): Promise<Answer["rows"][number]> {
  const query = q`select (${trusted(USES_SNAPSHOT)})::text as snapshot, current_setting('role') as role,
    ${openingExpression(settings, isOwn)} as settings where ${trusted(IS_PRIMARY)}`;
  return (await session.run(asOneText([query]))).rows[0] ?? {};
}

/** Every transaction on a standby is read-only, and SHOW takes no snapshot. */
async function openWithoutSnapshot(session: Session<unknown>, settings: Settings, facts: SessionFacts): Promise<void> {
  const [[readOnly] = []] = rowsOf(
    await session.ask([...openingStatements(settings, facts), "show transaction_read_only"]),
  );
  if (readOnly === "on") await session.run(`select 1 as one where ${IS_PRIMARY}`);
}

/** Libraries that run a transaction as a callback: it stays open until the branch ends, and so does the connection. */

import { randomUUID } from "node:crypto";
import type { BranchOptions } from "../../../api/participants.js";
import { within } from "../../../async/deadline.js";
import { parametersOf, q, type Statement, trusted } from "../../database/fragment.js";
import { Gate } from "../../database/statement-gate.js";
import { STANDBY } from "../../read-only.js";
import {
  type Answer,
  answered,
  type BeginOptions,
  type Begun,
  type Database,
  endOrDrop,
  IS_PRIMARY,
  LEAVE_STANDBY,
  rowsOf,
  type SchemaTool,
  type Session,
  type Settings,
  type Spares,
} from "../connection.js";
import { argumentsOf, asOneText, TOKENS, USES_SNAPSHOT } from "../dialect.js";
import { explain, TOO_LATE, Unproved } from "../errors.js";
import { openingExpression, openingStatements, PoolFacts, type SessionFacts } from "../session/opening.js";
import { retryAsRole } from "../session/role.js";

/** How a library begins a transaction, and how it runs a text in one, or outside of any. */
export type Library<Tx extends object> = {
  transaction(work: (tx: Tx) => Promise<void>, options: BranchOptions, gate: Gate): Promise<unknown>;
  run(tx: Tx | undefined, text: string, parameters?: string[]): Promise<Answer>;
  /** Gives what the function gets of a transaction: all that it sends passes the gate. */
  guard(tx: Tx, gate: Gate): Tx;
  /** See `Participant`. */
  isExhausted?(): boolean;
  spares?(): Spares;
  readonly isSingle?: boolean;
  /**
   * postgres.js describes a statement with parameters first, and sends that request behind a running query. Outside a transaction,
   * PgBouncer can release the server connection in between, and the statement then never ends. So it gets literals there.
   */
  readonly describesFirst?: boolean;
  /** Whether the library may use a pool of `pg`, which has the option `binary`. */
  readonly mayBeBinary?: boolean;
  readonly schemaTool?: SchemaTool | undefined;
};

type Run = (text: string, parameters?: string[]) => Promise<Answer>;
type Send = (statement: Statement, run: Run) => Promise<Answer>;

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
    this.isSingle = library.isSingle ?? false;
    this.schemaTool = library.schemaTool;
    this.#isBinary = library.mayBeBinary ? undefined : false;
  }

  /** Each statement costs a round trip, so a transaction begins with one query unless its snapshot matters. */
  async begin(settings: Settings, options: BeginOptions): Promise<Begun<Tx>> {
    const facts = await this.facts.get();
    const share = (session: Session<Tx> | undefined) => {
      if (this.isSingle) this.#sharing = session;
    };
    const { isolation, isOwn = false, ...others } = options;
    // Most libraries set the level in a round trip of its own. The opening query reports the level anyway.
    const omitsLevel =
      isolation === "read committed" && !facts.usesSnapshot && !this.#needsLevel && !this.#avoidsSnapshot;
    const session = await CallbackSession.begin(this.#library, omitsLevel ? others : options, share, (...given) =>
      this.#send(...given),
    );
    const begun = { session, settings, role: facts.role, hasStandby: facts.hasStandby, isPristine: false };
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
    const seeing = this.run("select current_setting('ayes.probe', true) as probe");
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
    const sent = this.#library.describesFirst ? asOneText([statement]) : statement;
    const run: Run = (...given) => this.#library.run(undefined, ...given);
    return answered(this.#sharing?.run(statement) ?? this.#send(sent, run), this, withinMs)
      .catch((error: unknown) => retryAsRole(this, statement, error))
      .catch(this.#fail);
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
    if (explain(error) === STANDBY) await answered(this.#library.run(undefined, LEAVE_STANDBY)).catch(() => undefined);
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

/** Thrown in the callback to have the library roll back. */
const ROLLED_BACK = new Error("the transaction was rolled back");

class CallbackSession<Tx extends object> implements Session<Tx> {
  readonly handle: Tx;
  readonly gate: Gate;
  /** The libraries do not tell. */
  readonly hasWritten = false;
  readonly #run: (statement: Statement) => Promise<Answer>;
  readonly #alert: () => void;
  readonly #leave: (error?: Error) => void;
  readonly #share: (session: Session<Tx> | undefined) => void;
  /** Settled when the library has ended the transaction, and has its connection back. */
  readonly #ended: Promise<unknown>;
  #isAborted = false;
  /** Settles when the library has answered the latest statement of our own. */
  #lastRun: Promise<unknown> | undefined;
  #restore: Statement | undefined;
  #releasing: Promise<void> | undefined;

  private constructor(
    library: Library<Tx>,
    tx: Tx,
    gate: Gate,
    ended: Promise<unknown>,
    leave: (error?: Error) => void,
    share: (session: Session<Tx> | undefined) => void,
    send: Send,
  ) {
    this.gate = gate;
    this.handle = library.guard(tx, gate);
    const run: Run = async (...given) => {
      // After a late answer, the next statement would follow the rollback and commit by itself.
      if (this.#isAborted) throw ROLLED_BACK;
      const running = gate.admit(given[0], () => library.run(tx, ...given));
      this.#lastRun = running;
      return running;
    };
    this.#run = (statement) => send(statement, run);
    this.#alert = () => library.spares?.().watchdog?.alert();
    this.#ended = ended;
    this.#leave = leave;
    this.#share = share;
  }

  /** Resolves once the library has begun a transaction. */
  static begin<Tx extends object>(
    library: Library<Tx>,
    options: BranchOptions,
    share: (session: Session<Tx> | undefined) => void,
    send: Send,
  ): Promise<CallbackSession<Tx>> {
    const gate = new Gate(TOKENS);
    return new Promise((begun, failed) => {
      const ended: Promise<unknown> = library.transaction(
        (tx) =>
          new Promise((resolve, reject) => {
            const leave = (error?: Error) => {
              // Some libraries would send the end over a connection that is that of others by now.
              if (gate.loss) return;
              if (error) reject(error);
              else resolve();
            };
            queueMicrotask(() => {
              try {
                begun(new CallbackSession(library, tx, gate, ended, leave, share, send));
              } catch (error) {
                // Knex would report its rollback in place of this error.
                failed(error);
                reject(error);
              }
            });
          }),
        options,
        gate,
      );
      const lose = (error: unknown) => {
        gate.lose(error);
        failed(error);
      };
      ended.then(() => lose("the database library ended it"), lose);
    });
  }

  /** An operation of the function may consist of several statements: none of them may come later. */
  async run(statement: Statement): Promise<Answer> {
    await this.gate.idle();
    // A PREPARE that waited behind a stream would run when that is cut off, after the transaction was given up.
    if (this.gate.isClosed && this.gate.streams.ending) await this.gate.streams.ending;
    if (this.gate.loss) throw this.gate.loss;
    return this.#run(statement);
  }

  share(): void {
    this.#share(this);
  }

  async ask(statements: readonly Statement[]): Promise<Answer> {
    let last: Answer = { rows: [] };
    for (const statement of statements) {
      const answer = await this.run(statement);
      if (answer.rows.length > 0) last = answer;
    }
    return last;
  }

  async commit(last: readonly Statement[] = []): Promise<Answer> {
    const answer = await this.ask(last);
    if (this.gate.loss) throw this.gate.loss;
    this.#leave();
    await this.#ended.catch((error: unknown) => {
      throw new Unproved(error);
    });
    return answer;
  }

  rollback(): Promise<void> {
    return endOrDrop(this, this.#rollBack());
  }

  async #rollBack(): Promise<void> {
    this.gate.close();
    await this.gate.idle();
    this.#abort();
    await this.#ended.catch(() => undefined);
  }

  restoreWith(statement: Statement): void {
    this.#restore = statement;
  }

  release(): Promise<void> {
    this.#releasing ??= this.#release();
    return this.#releasing;
  }

  async #release(): Promise<void> {
    this.#share(undefined);
    // This fails only with the connection, which the library then closes.
    if (this.#restore !== undefined) await this.run(this.#restore).catch(() => undefined);
    // The library sends its COMMIT yet: without a transaction the log of the server would have a warning each time.
    await this.run("begin").catch(() => undefined);
    this.#leave();
    await this.#ended.catch(() => undefined);
  }

  /** The library keeps the connection until its rollback is answered. */
  drop(): void {
    if (this.#restore === undefined) this.#abort();
    else void this.release();
    this.#alert();
  }

  #abort(): void {
    this.#isAborted = true;
    this.gate.close();
    this.#share(undefined);
    const leave = (): void => this.#leave(ROLLED_BACK);
    // Kysely holds our statements back behind a stream, but not its rollback. Sent after the rollback, they would commit by themselves.
    const ending = this.gate.streams.ending;
    if (ending) void ending.then(() => this.#lastRun).then(leave, leave);
    else leave();
  }
}

/** A transaction that a library runs as a callback. The callback stays open until the branch ends, and so does the connection. */

import type { BranchOptions, Ending } from "../../../../api/participants.js";
import type { Statement } from "../../../../participants/sql-branch/fragment.js";
import { Gate } from "../../../../participants/sql-branch/statement-gate.js";
import type { OpenTransactions } from "../../open-transactions.js";
import { type Answer, endOrDrop, type SchemaTool, type Session, type Spares } from "../connection.js";
import { TOKENS } from "../dialect.js";
import { Unproved } from "../errors.js";

/** With `skipsWrapper`, the transaction stands for a single statement, which the application's wrapper would not have seen. */
export type TransactionOptions = BranchOptions & { skipsWrapper?: boolean };

/** How a library begins a transaction, and how it runs a text in one, or outside of any. */
export type Library<Tx extends object> = {
  transaction(work: (tx: Tx) => Promise<void>, options: TransactionOptions, gate: Gate): Promise<unknown>;
  run(tx: Tx | undefined, text: string, parameters?: string[]): Promise<Answer>;
  /** Runs a text outside of any transaction. With `canPin`, it skips the connections that the application has left in a transaction. */
  runIdle: Run;
  /** Whether Ayes chooses the connection of a transaction, or of a single statement. */
  canPin(isTransaction: boolean): boolean;
  /** See `countOpenLoans` in transaction-status.ts. */
  countOpenLoans?(): number;
  readonly openTransactions: OpenTransactions;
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

export type Run = (text: string, parameters?: string[]) => Promise<Answer>;
type Send = (statement: Statement, run: Run) => Promise<Answer>;

/** Thrown in the callback to have the library roll back. */
const ROLLED_BACK = new Error("the transaction was rolled back");
/** Is thrown instead if the transaction was prepared, and may still commit. */
export const OUTCOME_UNKNOWN: Error = new Error("the outcome of the transaction is unknown");

export class CallbackSession<Tx extends object> implements Session<Tx> {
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
  #isPrepared = false;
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
    options: TransactionOptions,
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
    this.#isPrepared = true;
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

  release(ending: Ending | "unknown" = "committed"): Promise<void> {
    this.#releasing ??= this.#release(ending);
    return this.#releasing;
  }

  async #release(ending: Ending | "unknown"): Promise<void> {
    this.#share(undefined);
    // This fails only with the connection, which the library then closes.
    if (this.#restore !== undefined) await this.run(this.#restore).catch(() => undefined);
    // The library still sends its COMMIT or ROLLBACK, for which the server would log a warning outside of a transaction.
    await this.run("begin").catch(() => undefined);
    this.#leave({ committed: undefined, aborted: ROLLED_BACK, unknown: OUTCOME_UNKNOWN }[ending]);
    await this.#ended.catch(() => undefined);
  }

  /** The library keeps the connection until its rollback is answered. */
  drop(): void {
    if (this.#restore === undefined) this.#abort();
    else void this.release("unknown");
    this.#alert();
  }

  #abort(): void {
    this.#isAborted = true;
    this.gate.close();
    this.#share(undefined);
    const leave = (): void => this.#leave(this.#isPrepared ? OUTCOME_UNKNOWN : ROLLED_BACK);
    // Kysely holds our statements back behind a stream, but not its rollback. Sent after the rollback, they would commit by themselves.
    const ending = this.gate.streams.ending;
    if (ending) void ending.then(() => this.#lastRun).then(leave, leave);
    else leave();
  }
}

/** The transaction by which MariaDB or MySQL decides for others. */

import { AyesError } from "../../api/errors.js";
import type { BranchOptions, DecidingBranch, Ending } from "../../api/participants.js";
import type { KeyBranch, Row } from "../database/adapter.js";
import { committedText, OLDEST_S } from "../database/decision-rows.js";
import type { Connection } from "./connection.js";
import { explain, isRefusal, numberOf, SERVER_ERRORS } from "./errors.js";
import { beginPlain, commitPlain, requireNoCommit, rollBackPlain } from "./plain-transaction.js";

type DecidingParts = {
  connection: Connection;
  table: string;
  txn: string;
  /** Asks over another connection how it has ended. */
  verdict(): Promise<Ending>;
};

export class MysqlDecidingBranch implements DecidingBranch<object>, KeyBranch {
  readonly #parts: DecidingParts;
  #last: readonly string[] = [];
  #take: ((rows: readonly Row[]) => void) | undefined;
  #state: "working" | "ending" | "over" = "working";

  constructor(parts: DecidingParts) {
    this.#parts = parts;
  }

  get handle(): object {
    return this.#parts.connection.guarded.handle;
  }

  get wasCalledLate(): boolean {
    return this.#parts.connection.guarded.wasCalledLate;
  }

  hasFailedWith(error: unknown): boolean {
    return this.#parts.connection.guarded.hasFailedWith(error);
  }

  lastAnswers(): Promise<void> | undefined {
    return this.#parts.connection.guarded.lastAnswers();
  }

  async begin(options: BranchOptions): Promise<void> {
    const { connection } = this.#parts;
    await connection.send(beginPlain(connection, options));
    connection.guarded.examineAll(requireNoCommit);
  }

  seal(): void {
    this.#parts.connection.guarded.close();
  }

  ask(statements: readonly string[]): Promise<readonly Row[]> {
    return this.#parts.connection.send(statements);
  }

  append(statements: readonly string[], take: (rows: readonly Row[]) => void): void {
    this.#last = statements;
    this.#take = take;
  }

  async commit(stores: readonly string[]): Promise<"committed" | "unknown"> {
    const { connection, table, txn, verdict } = this.#parts;
    connection.guarded.close();
    this.#state = "ending";
    // Null is refused there, by both servers in all their modes.
    const said = `if(unix_timestamp() - @ayes_began < ${OLDEST_S}, '${committedText(stores)}', null)`;
    try {
      const decision = `insert into ${table} values ('${txn}', ${said})`;
      const rows = await connection.send(commitPlain(connection, [decision, ...this.#last]));
      this.#leave("release");
      this.#take?.(rows);
      return "committed";
    } catch (error) {
      // Closed, it commits nothing that it has not committed already.
      this.#leave("destroy");
      const ending = isRefusal(error) ? "aborted" : await verdict().catch(() => "unknown" as const);
      if (ending !== "aborted") return ending;
      const number = numberOf(error) ?? 0;
      // After a deadlock, also one that the function has caught, it may run again.
      const { failure } = connection.guarded;
      if (number === SERVER_ERRORS.noSavepoint && explain(failure)) throw failure;
      throw REFUSALS[number]?.(txn) ?? error;
    }
  }

  async end(): Promise<void> {
    const { connection } = this.#parts;
    connection.guarded.close();
    if (this.#state !== "working") return this.#leave("destroy");
    this.#state = "ending";
    if (connection.guarded.hasMetReadOnly) return this.#leave("destroy");
    await connection.send(rollBackPlain(connection)).then(
      () => this.#leave("release"),
      () => this.#leave("destroy"),
    );
  }

  #leave(how: "release" | "destroy"): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#parts.connection[how]();
  }
}

/** What the row of the decision was refused for. */
const REFUSALS: Readonly<Record<number, (txn: string) => AyesError>> = {
  [SERVER_ERRORS.isNull]: (txn) =>
    new AyesError("abandoned", `transaction ${txn} began more than a day ago, so recovery may already have aborted it`),
  [SERVER_ERRORS.noSavepoint]: (txn) =>
    new AyesError(
      "abandoned",
      `a stored procedure ended transaction ${txn} with its own COMMIT or ROLLBACK, so earlier statements may have been committed`,
      { next: "remove the COMMIT or ROLLBACK from the procedure" },
    ),
  [SERVER_ERRORS.duplicate]: (txn) =>
    new AyesError("abandoned", `transaction ${txn} took so long that recovery in another process aborted it`),
};

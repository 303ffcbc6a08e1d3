/**
 * For the libraries that choose the connection themselves. Ayes sees a transaction that the application has left open only after the
 * library's BEGIN, which PostgreSQL ignores. The library then ends that transaction in any case, so Ayes has it rolled back.
 */

import { AyesError } from "../../../../api/errors.js";
import { failuresIn } from "../../../../participants/error-causes.js";
import { q, type Statement, trusted } from "../../../../participants/sql-branch/fragment.js";
import { END_IT, FOUND } from "../../open-transactions.js";
import { type Answer, PURE_READ, type Session } from "../connection.js";
import { argumentsOf, asOneText, USES_SNAPSHOT } from "../dialect.js";
import { FAILED_BEFORE, IN_TRANSACTION, stateOf } from "../errors.js";
import type { Library } from "./callback-session.js";

/** Fails after any query of the transaction, and takes no snapshot itself. */
const REQUIRE_NEW = "set transaction not deferrable";
/** The clock of PGlite has whole milliseconds, so equal times alone would miss a transaction that has just written. */
const IS_ALONE = "select (now() = statement_timestamp() and txid_current_if_assigned() is null)::text as alone";
/**
 * A transaction without a write and without a snapshot reads what a single statement would read. An older transaction must still be found,
 * because each read restarts the server's timer for it. With parameters, even a single statement is younger than its transaction.
 */
const READS_AS_ALONE = `select (txid_current_if_assigned() is null and not ${USES_SNAPSHOT}
  and now() > statement_timestamp() - interval '100 ms')::text as ayes_alone`;
/** If so many transactions in a row have had a query, a wrapper of the application begins each with one, and the check proves nothing. */
const MAX_IN_A_ROW = 25;
/** PostgreSQL itself refuses these statements in a transaction. */
const ENDS_PREPARED = /^(?:commit|rollback) prepared /;
const CANNOT_SKIP = "this client library cannot skip a connection";

type Parts = Pick<Library<object>, "countOpenLoans" | "describesFirst" | "openTransactions">;

export class UnpinnedTransactions {
  readonly #library: Parts;
  #canCheck = true;

  constructor(library: Parts) {
    this.#library = library;
  }

  /** Repeats `begin` until its transaction is a new one. */
  async begin<Tx>(begin: () => Promise<Session<Tx>>, tries = 1): Promise<Session<Tx>> {
    if (!this.#canCheck) return begin();
    const count = (): number => this.#library.countOpenLoans?.() ?? Number.NaN;
    const before = count();
    let session: Session<Tx> | undefined;
    try {
      session = await begin();
      if (count() !== before) await session.run(REQUIRE_NEW);
    } catch (error) {
      await session?.rollback();
      // postgres.js 3 has lost track of our BEGIN, and runs the application's statements after it. A rollback would lose those.
      if (failuresIn(error).some(({ code }) => code === "UNSAFE_TRANSACTION")) this.#canCheck = false;
      const state = stateOf(error);
      if (state !== IN_TRANSACTION && state !== FAILED_BEFORE) throw error;
      if (tries === MAX_IN_A_ROW) this.#canCheck = false;
      return this.begin(begin, tries + 1);
    }
    if (tries > 1) this.#library.openTransactions.reportRollback(CANNOT_SKIP);
    return session;
  }

  /**
   * Runs a single statement in a transaction of its own, because only there can Ayes check whose transaction it is before it writes.
   * With `isReadCommitted`, a read is first tried without one.
   */
  async run(
    statement: Statement,
    runAlone: (statement: Statement) => Promise<Answer>,
    begin: () => Promise<Session<unknown>>,
    isReadCommitted: boolean,
  ): Promise<Answer> {
    const [text] = argumentsOf(statement);
    if (ENDS_PREPARED.test(text)) return runAlone(statement);
    if (this.#library.describesFirst) return runAndVerify(statement, runAlone);
    if (!this.#canCheck) return runAlone(statement);
    const read = isReadCommitted && text.endsWith(PURE_READ) && (await this.#tryToRead(statement, runAlone));
    if (read) return read;
    const session = await this.begin(begin);
    return session.commit([statement]).catch(async (error: unknown) => {
      await session.rollback();
      throw error;
    });
  }

  /** Resolves with undefined if the query has met a transaction of the application. Prisma takes only one statement, so a join checks that. */
  async #tryToRead(query: Statement, run: (statement: Statement) => Promise<Answer>): Promise<Answer | undefined> {
    const found = q`select true as ayes_found, * from (${typeof query === "string" ? trusted(query) : query}) query`;
    try {
      const { rows } = await run(
        q`select * from (${trusted(READS_AS_ALONE)}) alone left join (${found}) found on true`,
      );
      if (rows[0]?.ayes_alone !== "true") return undefined;
      return { rows: rows.flatMap(({ ayes_alone: _, ayes_found, ...row }) => (ayes_found ? [row] : [])) };
    } catch (error) {
      if (stateOf(error) !== FAILED_BEFORE) throw error;
      // A pool of `pg` closes the connection of a failed query, so the next transaction would find nothing to report.
      this.#library.openTransactions.reportRollback(CANNOT_SKIP);
      return undefined;
    }
  }
}

/**
 * When a pipeline of postgres.js 3 is full, it sends a BEGIN without reserving the connection, and the application's next statements would
 * be lost with that transaction. So a single statement gets none. A query in the same message shows whether its result counts.
 */
async function runAndVerify(statement: Statement, run: (statement: Statement) => Promise<Answer>): Promise<Answer> {
  const inOpen = (): AyesError =>
    new AyesError("unavailable", `${FOUND}, and a statement of Ayes has met it`, { next: END_IT });
  const { rows } = await run(asOneText([IS_ALONE, statement])).catch((error: unknown) => {
    throw stateOf(error) === FAILED_BEFORE ? inOpen() : error;
  });
  // The library returns a list of results only if the statement has columns too.
  const [[check] = [], ...results] = (Array.isArray(rows[0]) ? rows : [rows]) as Answer["rows"][];
  if (check?.alone !== "true") throw inOpen();
  return { rows: results.at(-1) ?? [] };
}

/**
 * Finds out whether a rollback has left changes in a non-transactional table, such as one of MyISAM or Aria. The server says so in a
 * warning, which the next statement can erase. The warnings are read only after a conflict, and after a rollback that has any.
 */

import type { KeptWrites } from "../../../../participants/sql-branch/branch.js";
import type { Row } from "../../../../participants/sql-branch/key-branch.js";
import { propertyAt } from "../../library-objects.js";
import { explain } from "../errors.js";

const INCOMPLETE_ROLLBACK = 1196;
/** `END_READ` does not match, because its rollback follows `then`. */
const ROLLS_BACK = /(?:^|; |atomic |for )(?:xa )?rollback\b/;
/** Captures the table that a statement writes. */
const TARGET =
  /(?:^|;)\s*(?:\/\*[^*]*\*\/\s*)*(?:insert|replace|update|delete)(?:\s+(?:low_priority|high_priority|delayed|quick|ignore|into|from))*\s+(?:[`"]?[\w$]+[`"]?\.)?[`"]?([\w$]+)/gi;

export class RollbackWarnings {
  /** The non-transactional tables that the check at startup has found, in lower case. */
  tables: ReadonlySet<string> = new Set();
  readonly #ask: (text: string) => Promise<readonly Row[]>;
  /** The last of `tables` that a statement has named as its target. */
  #target: string | undefined;
  #hasStatements = false;
  #isReading = false;
  #isIncomplete = false;
  #hasCleanRollback = false;
  /** After a deadlock the server has rolled back already, and a statement that was waiting behind it may have erased the warning. */
  #hasConflict = false;

  constructor(ask: (text: string) => Promise<readonly Row[]>) {
    this.#ask = ask;
  }

  /** Whether the transaction function has sent anything. */
  get hasStatements(): boolean {
    return this.#hasStatements;
  }

  /** What remains if the transaction has aborted. Without the server's answer, the texts of the statements are the only evidence. */
  get keptWrites(): KeptWrites | undefined {
    const table = this.#target;
    if (this.#isIncomplete) return { isCertain: true, table };
    const isRuledOut = this.#hasCleanRollback && !this.#hasConflict;
    return table === undefined || isRuledOut ? undefined : { isCertain: false, table };
  }

  /** Is called for each statement of the transaction function. */
  noteStatement(text: string | undefined): void {
    this.#hasStatements = true;
    if (this.tables.size === 0 || text === undefined) return;
    for (const [, name = ""] of text.matchAll(TARGET)) if (this.tables.has(name.toLowerCase())) this.#target = name;
  }

  /** Must be called before the next statement is sent. The connection answers the question before that statement. */
  noteFailure(error: unknown): void {
    if (!this.#hasStatements || this.#isReading || explain(error)?.code !== "conflict") return;
    this.#hasConflict = true;
    void this.#read();
  }

  /** Is called with the driver's result of a statement of Ayes. Returns undefined if there is nothing to wait for. */
  noteResult(text: string, result: unknown): Promise<void> | undefined {
    if (!this.#hasStatements || !ROLLS_BACK.test(text)) return undefined;
    this.#hasCleanRollback = propertyAt(result, "warningStatus") === 0;
    return this.#hasCleanRollback ? undefined : this.#read();
  }

  async #read(): Promise<void> {
    this.#isReading = true;
    // The next statement reports a lost connection.
    const warnings = await this.#ask("show warnings").catch(() => []);
    this.#isReading = false;
    this.#isIncomplete ||= warnings.some(([, code]) => Number(code) === INCOMPLETE_ROLLBACK);
  }
}

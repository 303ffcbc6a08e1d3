/**
 * The plain transaction by which MariaDB or MySQL decides for others. XA would have the server refuse all that commits too early, but
 * with a binary log a crash can turn an acknowledged `xa commit ... one phase` into a prepared transaction that nobody resolves.
 */

import { AyesError, because } from "../../../api/errors.js";
import type { BranchOptions, DecidingBranch, Ending } from "../../../api/participants.js";
import { committedText, OLDEST_S } from "../../../participants/decision-rows.js";
import { AdapterBranch, type KeptWrites } from "../../../participants/sql-branch/branch.js";
import type { Statement } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { Connection } from "./connection.js";
import { explain, isRefusal, numberOf, SERVER_ERRORS } from "./errors.js";
import { limit, ON_PRIMARY, unlimit } from "./session.js";

/** It goes with the transaction: by it a commit finds out whether that is still the same one. */
const MARK = "ayes_decides";

/** Texts, names and comments, in which nothing is a statement. What stands in a comment that begins with `!` is run. */
const SILENT =
  /'[^'\\]*(?:\\[\s\S][^'\\]*)*'|"[^"\\]*(?:\\[\s\S][^"\\]*)*"|`[^`]*`|(?:--(?=\s|$)|#)[^\n]*|\/\*M?!\d*|\/\*[\s\S]*?\*\/|\*\//g;
/** How statements begin that commit or end the transaction before they run. */
const ENDS_IT =
  /^\s*(?:alter|analyze(?:\s+\w+)?\s+tables?|begin(?!\s+not)|cache|change|check\s|commit|create(?!(?:\s+or\s+replace)?\s+temporary)|drop(?!\s+temporary)|flush|grant|install|load\s+index|lock|optimize|rename|repair|reset|revoke|rollback(?!(?:\s+work)?\s+to\s)|set\s+password|set\s[\s\S]*\bautocommit|start|stop|truncate|uninstall|xa)\b/i;

/** MariaDB's prefix for any statement. */
const WITH_SETTINGS = /^\s*set\s+statement\s[\s\S]*?\sfor\s/i;

type DecidingParts = {
  connection: Connection;
  table: string;
  txn: string;
  /** Asks over another connection how it has ended. */
  verdict(): Promise<Ending>;
};

export class MysqlDecidingBranch extends AdapterBranch<object> implements DecidingBranch<object> {
  readonly #parts: DecidingParts;
  #state: "working" | "ending" | "over" = "working";

  constructor(parts: DecidingParts) {
    super(parts.connection.guarded);
    this.#parts = parts;
  }

  /**
   * First rolls back what the last user of the connection has left open. Without `autocommit`, what a transaction function does after
   * a deadlock, which rolls back everything, cannot commit by itself.
   */
  async begin({ isolation, deadlineMs, lockMs }: BranchOptions): Promise<void> {
    const { connection } = this.#parts;
    const kept = "@ayes_began = unix_timestamp(), @ayes_autocommit = @@autocommit, autocommit = 0";
    const isolate = isolation ? [`set transaction isolation level ${isolation}`] : [];
    const settings = `${limit(connection, deadlineMs, lockMs)}, ${kept}`;
    connection.guarded.noteDeadline(deadlineMs);
    await connection.send(["rollback", settings, ...isolate, "start transaction", `savepoint ${MARK}`]);
    connection.guarded.examineAll(requireNoCommit);
  }

  ask(statements: readonly Statement[]): Promise<readonly Row[]> {
    return this.#parts.connection.send(statements);
  }

  async commit(stores: readonly string[]): Promise<"committed" | "unknown"> {
    const { connection, table, txn, verdict } = this.#parts;
    this.seal();
    this.#state = "ending";
    // Null is refused there, by both servers in all their modes.
    const said = `if(unix_timestamp() - @ayes_began < ${OLDEST_S}, '${committedText(stores)}', null)`;
    try {
      const decision = `insert into ${table} values ('${txn}', ${said})`;
      const writes = [decision, ...(this.appended?.last ?? [])];
      const checks = [ON_PRIMARY, `release savepoint ${MARK}`];
      const rows = await connection.send([...checks, ...writes, "commit", restore(connection)]);
      this.#leave("release");
      this.appended?.take(rows);
      return "committed";
    } catch (error) {
      // Closing the connection rolls back too, but without the warning about non-transactional tables.
      if (isRefusal(error) && connection.guarded.warnings.hasStatements)
        await connection.send(["rollback"]).catch(() => undefined);
      // Closed, it commits nothing that it has not committed already.
      this.#leave("destroy");
      const ending = isRefusal(error) ? "aborted" : await verdict().catch(() => "unknown" as const);
      if (ending !== "aborted") return ending;
      const number = numberOf(error) ?? 0;
      // After a deadlock, also one that the function has caught, it may run again.
      const { failure } = connection.guarded.gate;
      if (number === SERVER_ERRORS.noSavepoint && explain(failure)) throw failure;
      throw REFUSALS[number]?.(txn) ?? error;
    }
  }

  override keptWrites(): KeptWrites | undefined {
    return this.#parts.connection.guarded.warnings.keptWrites;
  }

  protected override heartbeat(): Promise<unknown> {
    return this.ask(["do 0"]);
  }

  async end(): Promise<void> {
    const { connection } = this.#parts;
    this.seal();
    if (this.#state !== "working") return this.#leave("destroy");
    this.#state = "ending";
    if (connection.guarded.hasMetReadOnly) return this.#leave("destroy");
    await connection.send(["rollback", restore(connection)]).then(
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
      { next: "remove the COMMIT or ROLLBACK from the procedure", ...because("ended-early") },
    ),
  [SERVER_ERRORS.duplicate]: (txn) =>
    new AyesError("abandoned", `transaction ${txn} took so long that recovery in another process aborted it`),
};

/** Refuses a text that would commit the transaction on the way. */
function requireNoCommit(text: string): void {
  const statements = text.replace(SILENT, (piece) => (/^['"`]/.test(piece) ? "''" : " ")).split(";");
  const bare = statements.map((statement) => statement.replace(WITH_SETTINGS, ""));
  const ending = bare.find((statement) => ENDS_IT.test(statement));
  if (ending === undefined) return;
  const [verb = ""] = /\w+/.exec(ending) ?? [];
  const setting = /^\s*set\s[\s\S]*\bautocommit/i.test(ending) ? " autocommit" : "";
  const detail = `${verb.toUpperCase()}${setting} would end the database transaction early, so the statement was not sent`;
  throw new AyesError("invalid", detail, { next: "run it outside the transaction function" });
}

function restore(connection: Connection): string {
  return `${unlimit(connection)}, autocommit = @ayes_autocommit`;
}

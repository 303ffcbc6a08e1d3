/** The transaction by which PostgreSQL decides for others. */

import { AyesError, because } from "../../../api/errors.js";
import type { DecidingBranch, Ending } from "../../../api/participants.js";
import { committedText, DECISIONS_TABLE } from "../../../participants/decision-rows.js";
import { AdapterBranch, type KeyStatements } from "../../../participants/sql-branch/branch.js";
import type { Statement } from "../../../participants/sql-branch/fragment.js";
import { type Fragment, parameter, q, reusable, trusted } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import { type Answer, type Begun, FLUSHED, HEARTBEAT, rowsOf, type Session } from "./connection.js";
import { asOneText } from "./dialect.js";
import { explain, isRefusal, messageOf, requireIntact, stateOf } from "./errors.js";
import { refusedIn, throwRefusal } from "./refusals.js";
import { mayBeUnreplicated } from "./session/finishing.js";
import { OwnStatements } from "./session/own-statements.js";

/** Why the row of the decision was refused. */
const REFUSALS: Readonly<Record<string, AyesError["why"]>> = {
  "23502": {
    code: "abandoned",
    detail:
      "the transaction began more than a day ago, or the transaction function ended it with its own COMMIT or ROLLBACK. Statements before such a COMMIT may have been committed. RESET ALL causes this error too",
    ...because("ended-early"),
  },
  "23505": { code: "abandoned", detail: "the transaction took so long that recovery in another process aborted it" },
};

/** How the statement begins that writes a decision. */
export function decisionOf(table: string, txn: string): string {
  return `insert into ${table} select '${txn}'`;
}

type DecidingParts<Handle> = {
  begun: Begun<Handle>;
  txn: string;
  /** Holds the decisions. */
  table: string;
  /** What is older than this is not decided. */
  oldestS: number;
  /** Asks over another connection how it has ended. */
  verdict(): Promise<Ending>;
};

export class PostgresDecidingBranch<Handle>
  extends AdapterBranch<Handle, KeyStatements>
  implements DecidingBranch<Handle>
{
  readonly #parts: DecidingParts<Handle>;
  readonly #session: Session<Handle>;
  readonly #own: OwnStatements;
  #state: "open" | "ending" | "over" = "open";
  /** The answer to the decision that was written before the commit. */
  #foreseen: Promise<Answer> | undefined;

  constructor(parts: DecidingParts<Handle>) {
    super(parts.begun.session);
    this.#parts = parts;
    this.#session = parts.begun.session;
    this.#own = new OwnStatements(parts.begun);
  }

  get isOver(): boolean {
    return this.#state === "over";
  }

  /** The answer to a write of the function is proof enough. */
  start(): Promise<unknown> | undefined {
    const session = this.#session;
    return session.isLazy && !session.hasWritten ? requireIntact(session.run("select 1"), session) : undefined;
  }

  foresee(stores: readonly string[]): void {
    this.seal();
    if (!this.#session.hasWritten) return;
    this.#foreseen = requireIntact(this.#own.ask([this.#decision(stores)], true), this.#session);
    // The commit tells of it.
    this.#foreseen.catch(() => undefined);
  }

  async ask(statements: readonly Statement[]): Promise<readonly Row[]> {
    return rowsOf(await requireIntact(this.#own.ask(statements), this.#session).catch(throwRefusal));
  }

  protected override heartbeat(): Promise<unknown> {
    return this.#session.run(HEARTBEAT);
  }

  async commit(stores: readonly string[]): Promise<"committed" | "unknown"> {
    this.#state = "ending";
    this.seal();
    try {
      if (this.#foreseen) await this.#foreseen;
      const isWritten = this.appended !== undefined || stores.length > 0;
      const isMissing = !this.#foreseen && (isWritten || (await this.#hasWritten()));
      const startedAt = performance.now();
      const answer = await requireIntact(
        this.#own.commit(this.#closing(isMissing ? stores : undefined), stores.length > 0),
        this.#session,
      );
      this.#state = "over";
      this.appended?.take(rowsOf(answer));
      if (stores.length === 0 || !mayBeUnreplicated(this.#session, { hasStandby: this.#own.hasStandby, startedAt }))
        return "committed";
      // The other participants must not commit until the standby has the decision, and the verdict waits for that.
      return await this.#parts.verdict().then(
        () => "committed" as const,
        () => "unknown" as const,
      );
    } catch (error) {
      if (isRefusal(error) || refusedIn(error)) {
        this.#state = "open";
        throw explained(error);
      }
      // Dropped, it commits nothing that it has not committed already.
      this.#session.drop();
      const ending = await this.#parts.verdict().catch(() => "unknown" as const);
      if (ending !== "aborted") return ending;
      throw explained(error);
    }
  }

  async end(): Promise<void> {
    if (this.#state === "open") {
      this.#state = "ending";
      await this.#session.rollback();
    } else if (this.#state === "ending") this.#session.drop();
    this.#state = "over";
  }

  /** The last statements, with the decision for these participants unless that is written. The rows of the keys come last. */
  #closing(stores: readonly string[] | undefined): readonly Statement[] {
    const { txn, oldestS } = this.#parts;
    const last = this.appended?.last ?? [];
    if (typeof last !== "function") return stores ? [this.#decision(stores, this.#session.isLazy), ...last] : last;
    return last(stores && { txn, oldestS, said: committedText(stores) });
  }

  async #hasWritten(): Promise<boolean> {
    return this.#session.hasWritten || (await this.#own.examine(false)).hasWritten;
  }

  /**
   * Null is refused: an older transaction may have been ruled out by a row that is forgotten. If the commit follows in a later message,
   * the id is a literal, by which recovery finds the session of a frozen process.
   */
  #decision(stores: readonly string[], sharesMessage = false): Fragment {
    const { txn, table, oldestS } = this.#parts;
    const start = sharesMessage
      ? q`insert into ${trusted(table)} select ${parameter(txn)}`
      : trusted(decisionOf(table, txn));
    const decision = q`${start}, case when current_setting('ayes.txn', true) = ${parameter(txn)}
      and clock_timestamp() - now() < interval '${oldestS} seconds' and ${trusted(FLUSHED)} then ${parameter(committedText(stores))} end`;
    return sharesMessage ? reusable(decision) : trusted(asOneText([decision]));
  }
}

/** Why it has certainly not committed. */
function explained(error: unknown): unknown {
  const refused = refusedIn(error);
  if (refused) return refused;
  const { code, detail, ...about } =
    (messageOf(error).includes(DECISIONS_TABLE) && REFUSALS[stateOf(error) ?? ""]) || {};
  if (code !== undefined) return new AyesError(code, detail, about);
  if (explain(error)?.code !== "unavailable" || isRefusal(error)) return error;
  return new AyesError("abandoned", `the connection was lost before the commit: ${messageOf(error)}`);
}

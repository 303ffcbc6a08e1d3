/**
 * The rule for PostgreSQL sessions: the session belongs to the application, and our statements bring what they need with them.
 *
 * 1. The application's statements run as in a plain transaction. We only shorten timeouts that would outlast the deadline, and we take
 *    no snapshot before the first statement (opening.ts).
 * 2. Our statements run as the pool's role, with qualified names, whatever role the session has at that moment (role.ts). The last
 *    statements of a transaction also have our timeouts. A transaction is prepared as the pool's role, so that every instance can finish it.
 * 3. A commit that other participants depend on waits for the synchronous standby. It counts as acknowledged only if that wait cannot
 *    have been cancelled (finishing.ts).
 * 4. What we set ends with the transaction. COMMIT PREPARED runs outside of a transaction, so finishing.ts restores what it has set.
 *
 * This file applies the rule to our statements in the transaction of a transaction function.
 */

import {
  type Fragment,
  listOf,
  parameter,
  q,
  reusable,
  type Statement,
  trusted,
} from "../../../../participants/sql-branch/fragment.js";
import { type Answer, type Begun, CONNECTION, HAS_STANDBY, REPLICATED, TIMEOUTS } from "../connection.js";
import { asOneText } from "../dialect.js";
import { requireIntact } from "../errors.js";
import { UNNAMED } from "./opening.js";
import { askAsRole, borrowing, borrows, GIVE_BACK, hasOtherRole, IS_BORROWED, RUN_DEFERRED } from "./role.js";

/** `hasSwitched` says that the session has another role than the pool. `connection` is the number of the connection. */
export type Examination = { hasWritten: boolean; hasSwitched: boolean; hasStandby: boolean; connection: number };

/**
 * A serializable scan of a small table locks the whole table, and conflicts with every row that others have written since the snapshot.
 * So our statements use the indexes, and the application gets its setting back. Both statements select no row.
 */
const AVOID_SCANS = `select where case when current_setting('enable_seqscan') = 'on'
  then set_config('ayes.seqscan', 'on', true) || set_config('enable_seqscan', 'off', true) end = ''`;
const ALLOW_SCANS = `select where case when current_setting('ayes.seqscan', true) = 'on'
  then set_config('enable_seqscan', 'on', true) || set_config('ayes.seqscan', '', true) end = ''`;

export class OwnStatements {
  readonly #begun: Begun<unknown>;
  /** Whether the last statements have their settings, and whether those make the commit wait for the standby. */
  #taken: "no" | "alone" | "shared" = "no";
  #hasSwitched = false;
  /** Whether the last statements have begun with `AVOID_SCANS`. */
  #avoidsScans = false;
  /** Whether the server had a synchronous standby when it was last asked. */
  hasStandby: boolean;
  /** The number of statements that the function had sent when the session was last seen with the pool's role. */
  #ownRoleAt: number | undefined;

  constructor(begun: Begun<unknown>) {
    this.#begun = begun;
    this.hasStandby = begun.hasStandby;
    this.#ownRoleAt = begun.isPristine ? 0 : undefined;
  }

  /** `isShared` says that other participants depend on the commit. */
  async ask(given: readonly Statement[], isShared = false): Promise<Answer> {
    const { session, role } = this.#begun;
    const statements = this.#withoutScans(given);
    if (session.gate.isClosed) {
      if (this.#mustExamine(isShared)) await this.examine(isShared);
      return session.ask([...this.#takeOver(isShared), ...statements]);
    }
    if (session.isPipelined) return session.ask([borrowing(role), ...statements, GIVE_BACK]);
    const { passed } = session.gate;
    const run = async (statement: Statement): Promise<readonly object[]> => (await session.run(statement)).rows;
    if (this.#ownRoleAt !== passed && (await hasOtherRole(run, role)))
      return { rows: await askAsRole(session, run, role, statements) };
    this.#ownRoleAt = passed;
    return session.ask(statements);
  }

  /** Deferred triggers run during the commit, so the application gets its role back first. */
  async commit(last: readonly Statement[], isShared: boolean): Promise<Answer> {
    const { session } = this.#begun;
    if (this.#mustExamine(isShared)) await this.examine(isShared);
    return session.commit([
      ...this.#takeOver(isShared),
      ...last,
      ...this.#allowScans(),
      ...this.#ifSwitched(GIVE_BACK),
    ]);
  }

  /** Commits after an examination that has found no write. The commit runs the queries of cursors WITH HOLD. */
  commitUnchanged(): Promise<Answer> {
    return this.#begun.session.commit(this.#hasSwitched ? [GIVE_BACK] : []);
  }

  /** Fails after a failed statement, even if the function has caught the error, and if the function has ended the transaction. */
  async examine(isShared: boolean): Promise<Examination> {
    const { session } = this.#begun;
    const examination = this.#examination(isShared);
    const sent = session.isPipelined ? examination : asOneText([examination]);
    return this.#examinationIn(await requireIntact(session.run(sent), session));
  }

  /** Sends PREPARE TRANSACTION. Without an earlier examination, the same message includes one. */
  async prepare(statement: Statement, earlier: Examination | undefined): Promise<Examination> {
    const { session } = this.#begun;
    const first = earlier ? [] : [this.#examination(true)];
    const answering = session.ask([...first, ...this.#allowScans(), ...this.#ifSwitched(RUN_DEFERRED), statement]);
    // Only the tag counts here, because a refusal for what the examination has found would leave the transaction prepared.
    await requireIntact(
      answering.then(({ command }) => ({ rows: [], command })),
      session,
    );
    return earlier ?? this.#examinationIn(await answering);
  }

  #withoutScans(statements: readonly Statement[]): readonly Statement[] {
    const { isSerializable, session } = this.#begun;
    if (!isSerializable || this.#avoidsScans) return statements;
    this.#avoidsScans = session.gate.isClosed;
    return [AVOID_SCANS, ...statements, ...(this.#avoidsScans ? [] : [ALLOW_SCANS])];
  }

  #allowScans(): Statement[] {
    return this.#avoidsScans ? [ALLOW_SCANS] : [];
  }

  /** In a pipeline, the statement costs less than the question whether it is needed. */
  #ifSwitched(statement: Statement): Statement[] {
    return this.#begun.session.isPipelined || this.#hasSwitched ? [statement] : [];
  }

  #mustExamine(isShared: boolean): boolean {
    return !this.#begun.session.isPipelined && !this.#isTaken(isShared);
  }

  #isTaken(isShared: boolean): boolean {
    const { isPristine, session } = this.#begun;
    if (isShared) return this.#taken === "shared";
    return this.#taken !== "no" || (isPristine && session.gate.passed === 0);
  }

  /** The statement that gives the last statements their settings, unless they have them. It selects no row. */
  #takeOver(isShared: boolean): Statement[] {
    return this.#isTaken(isShared) ? [] : [reusable(q`select 1 as one where ${this.#taking(isShared)} is null`)];
  }

  #examination(isShared: boolean): Fragment {
    const txn = parameter(String(this.#begun.settings["ayes.txn"]));
    return reusable(q`select (coalesce(current_setting('ayes.txn', true), '') = ${txn})::text as ours,
      (pg_current_xact_id_if_assigned() is not null)::text as written, (${trusted(IS_BORROWED)})::text as switched,
      (${trusted(HAS_STANDBY)})::text as standby, ${trusted(CONNECTION)} as connection
      from (select ${this.#taking(isShared)} as taken offset 0) settings where taken is not null`);
  }

  #examinationIn({ rows: [row = {}] }: Answer): Examination {
    this.#hasSwitched = row.switched === "true";
    const [hasWritten, hasStandby] = [row.written === "true", row.standby === "true"];
    this.hasStandby = hasStandby;
    return { hasWritten, hasStandby, hasSwitched: this.#hasSwitched, connection: Number(row.connection) };
  }

  /** An expression that makes the settings, and is never null. */
  #taking(isShared: boolean): Fragment {
    const { role, settings } = this.#begun;
    this.#taken = isShared || this.#taken === "shared" ? "shared" : "alone";
    const txn = parameter(String(settings["ayes.txn"]));
    return q`concat(${listOf([
      trusted(borrows(role)),
      ...TIMEOUTS.map((name) => q`set_config('${trusted(name)}', ${parameter(String(settings[name]))}, true)`),
      q`case current_setting('ayes.txn', true) when '${trusted(UNNAMED)}' then set_config('ayes.txn', ${txn}, true) end`,
      ...(isShared ? [trusted(REPLICATED)] : []),
    ])})`;
  }
}

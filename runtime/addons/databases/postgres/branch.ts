/** A branch in PostgreSQL, which votes with PREPARE TRANSACTION and keeps its connection until it has ended. */

import { AyesError } from "../../../api/errors.js";
import type { BranchId, CustomBranch, Ending } from "../../../api/participants.js";
import { TIMED_OUT, within } from "../../../async/deadline.js";
import { PreparingBranch } from "../../../participants/sql-branch/branch.js";
import type { Statement } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { Vote } from "../../../participants/vote.js";
import { type Begun, HEARTBEAT, rowsOf, type Session, UNREPLICATED } from "./connection.js";
import { isRefusal, requireIntact, stateOf } from "./errors.js";
import { finish, hold, letGo, ownerOf, prepare } from "./prepared-transactions.js";
import { refusedIn, throwRefusal } from "./refusals.js";
import { finishIn } from "./session/finishing.js";
import { type Examination, OwnStatements } from "./session/own-statements.js";

/** How long to wait for the server to confirm that a prepared transaction is left to recovery. */
const LET_GO_MS = 1000;
/** The state of a prepared transaction that has ended, or never existed. */
const NOT_THERE = "42704";

export type BranchParts<Handle> = {
  id: BranchId;
  begun: Begun<Handle>;
  /** Connections that hold the lock of their number. */
  holding: Set<number>;
  /** Resolves the prepared transaction over another connection. Resolves with whether the server has acknowledged that. */
  endElsewhere(ending: Ending): Promise<boolean>;
};

export class PostgresBranch<Handle> extends PreparingBranch<Handle> implements CustomBranch<Handle> {
  readonly #parts: BranchParts<Handle>;
  readonly #session: Session<Handle>;
  readonly #own: OwnStatements;
  /** An `unchanged` branch has voted, and is still open. */
  #state: "open" | "unchanged" | "prepared" | "over" = "open";
  /** What the vote has found, once the transaction is prepared. */
  #found: Examination | undefined;
  override readonly canAwaitDecision = true;
  #preparing: Promise<Vote> | undefined;
  #ending: Promise<void> | undefined;
  /** Calls under way. */
  #calls = 0;

  constructor(parts: BranchParts<Handle>) {
    super(parts.begun.session);
    this.#parts = parts;
    this.#session = parts.begun.session;
    this.#own = new OwnStatements(parts.begun);
  }

  get hasWritten(): boolean {
    return this.#session.hasWritten;
  }

  async ask(statements: readonly Statement[]): Promise<readonly Row[]> {
    return rowsOf(await requireIntact(this.#own.ask(statements, true), this.#session).catch(throwRefusal));
  }

  protected override heartbeat(): Promise<unknown> {
    return this.#session.run(HEARTBEAT);
  }

  prepare(): Promise<Vote> {
    this.#preparing ??= this.#during(this.#prepare());
    return this.#preparing;
  }

  async end(ending: Ending | "unknown"): Promise<void> {
    if (ending === "unknown" && (this.#calls > 0 || this.#ending)) return this.#session.drop();
    this.#ending ??= this.#during(this.#end(ending));
    await this.#ending;
  }

  async #prepare(): Promise<Vote> {
    const session = this.#session;
    this.seal();
    try {
      await this.writeKeys();
      this.#found = await this.#vote();
      if (this.#found) {
        this.#state = "prepared";
        session.share?.();
        return "prepared";
      }
      // A transaction without writes can still have notifications to send, and locks that protect the writes of other participants.
      this.#state = this.awaitsDecision ? "unchanged" : "over";
      if (!this.awaitsDecision) await this.#own.commitUnchanged();
      return "unchanged";
    } catch (error) {
      this.#state = "over";
      await session.rollback();
      // It may be prepared all the same. What cannot be ended here is left to recovery.
      if (!isRefusal(error)) await this.#parts.endElsewhere("aborted").catch(() => undefined);
      throw refusedIn(error) ?? error;
    }
  }

  /** Resolves with undefined if there was nothing to prepare. */
  async #vote(): Promise<Examination | undefined> {
    const { begun, id, holding } = this.#parts;
    const known = this.#session.hasWritten ? begun.connection : undefined;
    const examined = known === undefined ? await this.#own.examine(true) : undefined;
    if (examined?.hasWritten === false) return undefined;
    const connection = known ?? Number(examined?.connection);
    // The lock comes first and alone, because its row would hide the examination's row.
    if (!holding.has(connection)) await requireIntact(this.#session.run(`select ${hold(connection)}`), this.#session);
    holding.add(connection);
    const found = await this.#own.prepare(prepare({ ...id, owner: ownerOf(connection) }), examined);
    if (this.#session.hasLeftStandbyBehind) throw new AyesError("store-away", UNREPLICATED);
    return found;
  }

  async #end(ending: Ending | "unknown"): Promise<void> {
    const session = this.#session;
    await this.#preparing?.catch(() => undefined);
    const state = this.#state;
    this.#state = "over";
    if (state === "over") return;
    if (state === "unchanged" && ending === "committed") return this.#commitUnchanged();
    if (!this.#found) return session.rollback();
    const isAcknowledged = await this.#finish(this.#found, ending).catch(() => {
      session.drop();
      return ending !== "unknown" && this.#parts.endElsewhere(ending);
    });
    this.isUnacknowledged = !isAcknowledged;
  }

  async #commitUnchanged(): Promise<void> {
    await this.#own.commitUnchanged().catch((error: unknown) => {
      this.#session.drop();
      throw error;
    });
  }

  /** Resolves with whether the server has acknowledged the commit or the rollback. */
  async #finish({ connection, hasSwitched, hasStandby }: Examination, ending: Ending | "unknown"): Promise<boolean> {
    const session = this.#session;
    const { id, holding } = this.#parts;
    let isAcknowledged = false;
    if (ending === "unknown") {
      holding.delete(connection);
      const answer = await within(LET_GO_MS, session.run(letGo(connection)), { ref: false });
      if (answer === TIMED_OUT) throw new Error("no response");
    } else {
      const branch = { ...id, owner: ownerOf(connection) };
      const finishing =
        hasSwitched || hasStandby
          ? finishIn(session, branch, ending)
          : session.run(finish(branch, ending)).then(() => true);
      isAcknowledged = await finishing.catch((error: unknown) => {
        if (stateOf(error) !== NOT_THERE) throw error;
        return false;
      });
    }
    await session.release(ending);
    return isAcknowledged;
  }

  async #during<T>(call: Promise<T>): Promise<T> {
    this.#calls += 1;
    try {
      return await call;
    } finally {
      this.#calls -= 1;
    }
  }
}

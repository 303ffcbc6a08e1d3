/** A branch in PostgreSQL, which votes with PREPARE TRANSACTION and keeps its connection until it has ended. */

import type { BranchId, DatabaseBranch, Ending } from "../../api/participants.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import type { Row } from "../database/adapter.js";
import { PreparingBranch } from "../database/branch.js";
import type { Statement } from "../database/fragment.js";
import type { Vote } from "../method-names.js";
import { examination, rowsOf, type Session } from "./connection.js";
import { isRefusal, requireIntact, stateOf } from "./errors.js";
import { finish, hold, letGo, ownerOf, prepare } from "./prepared-transactions.js";
import { refusedIn, throwRefusal } from "./refusals.js";

/** How long to wait for the server to confirm that a prepared transaction is left to recovery. */
const LET_GO_MS = 1000;
/** The state of a prepared transaction that has ended, or never existed. */
const NOT_THERE = "42704";

export type BranchParts<Handle> = {
  id: BranchId;
  session: Session<Handle>;
  connection: number;
  /** Connections that hold the lock of their number. */
  holding: Set<number>;
  /** Resolves the prepared transaction over another connection. Resolves with whether the server has acknowledged that. */
  endElsewhere(ending: Ending): Promise<boolean>;
};

export class PostgresBranch<Handle> extends PreparingBranch<Handle> implements DatabaseBranch<Handle> {
  readonly #parts: BranchParts<Handle>;
  #state: "open" | "prepared" | "over" = "open";
  #preparing: Promise<Vote> | undefined;
  #ending: Promise<void> | undefined;
  /** Calls under way. */
  #calls = 0;

  constructor(parts: BranchParts<Handle>) {
    super(parts.session);
    this.#parts = parts;
  }

  get hasWritten(): boolean {
    return this.#parts.session.hasWritten;
  }

  async ask(statements: readonly Statement[]): Promise<readonly Row[]> {
    const { session } = this.#parts;
    return rowsOf(await requireIntact(session.ask(statements), session).catch(throwRefusal));
  }

  prepare(): Promise<Vote> {
    this.#preparing ??= this.#during(this.#prepare());
    return this.#preparing;
  }

  async end(ending: Ending | "unknown"): Promise<void> {
    if (ending === "unknown" && (this.#calls > 0 || this.#ending)) return this.#parts.session.drop();
    this.#ending ??= this.#during(this.#end(ending));
    await this.#ending;
  }

  async #prepare(): Promise<Vote> {
    const { session, endElsewhere } = this.#parts;
    this.seal();
    try {
      await this.writeKeys();
      const isPrepared = await this.#vote();
      this.#state = isPrepared ? "prepared" : "over";
      if (isPrepared) session.share?.();
      else await session.commit();
      return isPrepared ? "prepared" : "unchanged";
    } catch (error) {
      this.#state = "over";
      await session.rollback();
      // It may be prepared all the same. What cannot be ended here is left to recovery.
      if (!isRefusal(error)) await endElsewhere("aborted").catch(() => undefined);
      throw refusedIn(error) ?? error;
    }
  }

  /** Resolves with whether there was anything to prepare. */
  async #vote(): Promise<boolean> {
    const { session, id, connection, holding } = this.#parts;
    if (!session.hasWritten || !holding.has(connection)) {
      const first = holding.has(connection) ? "" : `, ${hold(connection)}`;
      const { rows } = await requireIntact(session.run(`${examination(id.txn)}${first}`), session);
      holding.add(connection);
      if (rows[0]?.written !== "true") return false;
    }
    await requireIntact(session.run(prepare({ ...id, owner: ownerOf(connection) })), session);
    return true;
  }

  async #end(ending: Ending | "unknown"): Promise<void> {
    const { session, endElsewhere } = this.#parts;
    await this.#preparing?.catch(() => undefined);
    const state = this.#state;
    this.#state = "over";
    if (state === "over") return;
    if (state === "open") return session.rollback();
    const isAcknowledged = await this.#finish(ending).catch(() => {
      session.drop();
      return ending !== "unknown" && endElsewhere(ending);
    });
    this.isUnacknowledged = !isAcknowledged;
  }

  /** Resolves with whether the server has acknowledged the commit or the rollback. */
  async #finish(ending: Ending | "unknown"): Promise<boolean> {
    const { session, id, connection, holding } = this.#parts;
    let isAcknowledged = ending !== "unknown";
    if (ending === "unknown") {
      holding.delete(connection);
      const answer = await within(LET_GO_MS, session.run(letGo(connection)), { ref: false });
      if (answer === TIMED_OUT) throw new Error("no response");
    } else {
      const branch = { ...id, owner: ownerOf(connection) };
      await session.run(finish(branch, ending)).catch((error: unknown) => {
        if (stateOf(error) !== NOT_THERE) throw error;
        isAcknowledged = false;
      });
    }
    await session.release();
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

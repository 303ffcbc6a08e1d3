/** A transaction of PostgreSQL that commits with the others of its whole, or not at all. */

import { setTimeout as sleep } from "node:timers/promises";
import type { BranchId, DatabaseBranch, Ending } from "../../api/participants.js";
import type { Closing, KeyBranch, Row } from "../database/adapter.js";
import { deprecatedVote, type Vote } from "../method-names.js";
import type { Session } from "./connection.js";
import { isRefusal, requireIntact, stateOf } from "./errors.js";
import { rowsOf } from "./key-tables.js";
import { refusedIn } from "./keys/write-function.js";
import { examination, finish, hold, letGo, ownerOf, promise } from "./prepared-transactions.js";

/** How long to wait for a server to hear that a promise is let go. */
const LET_GO_MS = 1000;
/** Said of a promise that has ended, or never was. */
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

export class PostgresBranch<Handle> implements DatabaseBranch<Handle>, KeyBranch {
  isUnacknowledged = false;
  readonly #parts: BranchParts<Handle>;
  #state: "open" | "promised" | "over" = "open";
  #last: (() => Promise<void>) | undefined;
  #promising: Promise<Vote> | undefined;
  #ending: Promise<void> | undefined;
  /** Calls under way. */
  #calls = 0;

  constructor(parts: BranchParts<Handle>) {
    this.#parts = parts;
  }

  get handle(): Handle {
    return this.#parts.session.handle;
  }

  get hasWritten(): boolean {
    return this.#parts.session.hasWritten;
  }

  get wasCalledLate(): boolean {
    return this.#parts.session.gate.wasCalledLate;
  }

  hasFailedWith(error: unknown): boolean {
    return this.#parts.session.gate.hasFailedWith(error);
  }

  seal(): void {
    this.#parts.session.gate.close();
  }

  async ask(statements: readonly string[]): Promise<readonly Row[]> {
    const { session } = this.#parts;
    return rowsOf(await requireIntact(session.ask(statements), session));
  }

  append(last: readonly string[] | Closing, take: (rows: readonly Row[]) => void): void {
    this.#last = async () => take(await this.ask(typeof last === "function" ? [last()] : last));
  }

  prepare(): Promise<Vote> {
    this.#promising ??= this.#during(this.#prepare());
    return this.#promising;
  }

  /** @deprecated Use `prepare`. */
  promise(): Promise<"promised" | "unchanged"> {
    return this.prepare().then(deprecatedVote);
  }

  async end(ending: Ending | "unknown"): Promise<void> {
    if (ending === "unknown" && (this.#calls > 0 || this.#ending)) return this.#parts.session.drop();
    this.#ending ??= this.#during(this.#end(ending));
    await this.#ending;
  }

  async #prepare(): Promise<Vote> {
    const { session, endElsewhere } = this.#parts;
    session.gate.close();
    try {
      await this.#last?.();
      const isPromised = await this.#vote();
      this.#state = isPromised ? "promised" : "over";
      if (isPromised) session.share?.();
      else await session.commit();
      return isPromised ? "prepared" : "unchanged";
    } catch (error) {
      this.#state = "over";
      await session.rollback();
      // It may have promised all the same. What cannot be ended here is left to recovery.
      if (!isRefusal(error)) await endElsewhere("aborted").catch(() => undefined);
      throw refusedIn(error) ?? error;
    }
  }

  /** Resolves with whether there was anything to promise. */
  async #vote(): Promise<boolean> {
    const { session, id, connection, holding } = this.#parts;
    if (!session.hasWritten || !holding.has(connection)) {
      const first = holding.has(connection) ? "" : `, ${hold(connection)}`;
      const { rows } = await requireIntact(session.run(`${examination(id.txn)}${first}`), session);
      holding.add(connection);
      if (rows[0]?.written !== "true") return false;
    }
    await requireIntact(session.run(promise({ ...id, owner: ownerOf(connection) })), session);
    return true;
  }

  async #end(ending: Ending | "unknown"): Promise<void> {
    const { session, endElsewhere } = this.#parts;
    await this.#promising?.catch(() => undefined);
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
      const late = sleep(LET_GO_MS, undefined, { ref: false }).then(() => Promise.reject(new Error("no response")));
      await Promise.race([session.run(letGo(connection)), late]);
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

/** A branch in MariaDB or MySQL, which keeps its connection until it has ended. */

import type { DatabaseBranch, Ending } from "../../api/participants.js";
import type { KeyBranch, Row } from "../database/adapter.js";
import type { NamedBranch } from "../database/branch-name.js";
import { deprecatedVote, type Vote } from "../method-names.js";
import type { Connection } from "./connection.js";
import { end, promise, rollBack } from "./prepared-transactions.js";
import type { LostPromises } from "./xa/unlisted-transactions.js";

type BranchParts = {
  connection: Connection;
  id: NamedBranch;
  lost: LostPromises;
  /** Resolves the prepared transaction over another connection. Resolves with whether the server has acknowledged that. */
  endElsewhere(ending: Ending): Promise<boolean>;
};

export class MysqlBranch implements DatabaseBranch<object>, KeyBranch {
  isUnacknowledged = false;
  readonly #connection: Connection;
  readonly #id: NamedBranch;
  readonly #parts: BranchParts;
  #last: (() => Promise<void>) | undefined;
  #state: "working" | "promising" | "promised" | "over" = "working";

  constructor(parts: BranchParts) {
    this.#parts = parts;
    this.#connection = parts.connection;
    this.#id = parts.id;
  }

  get handle(): object {
    return this.#connection.guarded.handle;
  }

  get hasWritten(): boolean {
    return this.#connection.guarded.writes === "something";
  }

  get wasCalledLate(): boolean {
    return this.#connection.guarded.wasCalledLate;
  }

  hasFailedWith(error: unknown): boolean {
    return this.#connection.guarded.hasFailedWith(error);
  }

  seal(): void {
    this.#connection.guarded.close();
  }

  ask(statements: readonly string[]): Promise<readonly Row[]> {
    return this.#connection.send(statements);
  }

  append(statements: readonly string[], take: (rows: readonly Row[]) => void): void {
    this.#connection.guarded.noteWrite();
    this.#last = async () => take(await this.ask(statements));
  }

  async prepare(): Promise<Vote> {
    this.#connection.guarded.close();
    this.#state = "promising";
    try {
      await this.#last?.();
      const vote = await promise(this.#connection, this.#id);
      if (this.#state === "promising") this.#state = "promised";
      if (vote === "unchanged") this.#leave("release");
      return vote;
    } catch (error) {
      this.#connection.guarded.noteFailure(error);
      // What cannot be ended here is left to recovery.
      await this.end("aborted").catch(() => undefined);
      throw error;
    }
  }

  /** @deprecated Use `prepare`. */
  promise(): Promise<"promised" | "unchanged"> {
    return this.prepare().then(deprecatedVote);
  }

  async end(ending: Ending | "unknown"): Promise<void> {
    const state = this.#state;
    if (state === "over") return;
    this.#connection.guarded.close();
    // Closed, it lets others end its promise, and leaves nothing of what it has not promised.
    if (ending === "unknown") return this.#leave("destroy");
    try {
      if (state === "promised") await end(this.#connection, this.#id, ending);
      else await rollBack(this.#connection, this.#id);
      this.#leave(this.#connection.guarded.hasMetReadOnly ? "destroy" : "release");
    } catch (error) {
      const { lost, endElsewhere } = this.#parts;
      if (ending === "committed" && lost.keep(this.#id, error, this.#connection)) this.#state = "over";
      this.#leave("destroy");
      if (state !== "working") this.isUnacknowledged = !(await endElsewhere(ending));
    }
  }

  #leave(how: "release" | "destroy"): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#connection[how]();
  }
}

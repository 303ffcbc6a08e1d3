/** A branch in MariaDB or MySQL, which keeps its connection until it has ended. */

import type { CustomBranch, Ending } from "../../../api/participants.js";
import { type KeptWrites, type KeyStatements, PreparingBranch } from "../../../participants/sql-branch/branch.js";
import type { Statement } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { Vote } from "../../../participants/vote.js";
import type { NamedBranch } from "../branch-name.js";
import type { Connection } from "./connection.js";
import { end, prepare, rollBack } from "./prepared-transactions.js";
import type { UnlistedTransactions } from "./xa/unlisted-transactions.js";

type BranchParts = {
  connection: Connection;
  id: NamedBranch;
  lost: UnlistedTransactions;
  /** Resolves the prepared transaction over another connection. Resolves with whether the server has acknowledged that. */
  endElsewhere(ending: Ending): Promise<boolean>;
};

export class MysqlBranch extends PreparingBranch<object> implements CustomBranch<object> {
  readonly #connection: Connection;
  readonly #id: NamedBranch;
  readonly #parts: BranchParts;
  #state: "working" | "preparing" | "prepared" | "over" = "working";

  constructor(parts: BranchParts) {
    super(parts.connection.guarded);
    this.#parts = parts;
    this.#connection = parts.connection;
    this.#id = parts.id;
  }

  get hasWritten(): boolean {
    return this.#connection.guarded.writes === "something";
  }

  override keptWrites(): KeptWrites | undefined {
    return this.#connection.guarded.warnings.keptWrites;
  }

  protected override heartbeat(): Promise<unknown> {
    return this.ask(["do 0"]);
  }

  ask(statements: readonly Statement[]): Promise<readonly Row[]> {
    return this.#connection.send(statements);
  }

  override append(last: KeyStatements, take: (rows: readonly Row[]) => void): void {
    this.#connection.guarded.noteWrite();
    super.append(last, take);
  }

  async prepare(): Promise<Vote> {
    this.seal();
    this.#state = "preparing";
    try {
      await this.writeKeys();
      const vote = await prepare(this.#connection, this.#id);
      if (this.#state === "preparing") this.#state = "prepared";
      if (vote === "unchanged") this.#leave("release");
      return vote;
    } catch (error) {
      this.#connection.guarded.gate.noteFailure(error);
      // What cannot be ended here is left to recovery.
      await this.end("aborted").catch(() => undefined);
      throw error;
    }
  }

  async end(ending: Ending | "unknown"): Promise<void> {
    const state = this.#state;
    if (state === "over") return;
    this.seal();
    // Closed, it lets others resolve its prepared transaction, and rolls back one that is not prepared.
    if (ending === "unknown") return this.#leave("destroy");
    try {
      if (state === "prepared") await end(this.#connection, this.#id, ending);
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

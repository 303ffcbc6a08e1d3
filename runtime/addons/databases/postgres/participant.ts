/** PostgreSQL as a participant that prepares transactions, with PREPARE TRANSACTION. */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError, asAyesError } from "../../../api/errors.js";
import type { BranchId, BranchOptions, Ending, Finding, PreparedBranch } from "../../../api/participants.js";
import { OLDEST_S } from "../../../participants/decision-rows.js";
import type { PreparingAdapter } from "../adapter.js";
import { branchIn, type NamedBranch } from "../branch-name.js";
import { AdapterParticipant } from "../participant.js";
import { PostgresBranch } from "./branch.js";
import { findingsOf } from "./check.js";
import { ANSWER_MS, type Answer, answered, beginIn, type Database, endOrDrop } from "./connection.js";
import { PostgresDecider } from "./decider.js";
import { isRefusal, stateOf } from "./errors.js";
import { ANY_PREPARED, CHANGED_TABLES, finish, HOLDERS, listPrepared, ownerOf } from "./prepared-transactions.js";
import { finishIn } from "./session/finishing.js";

/** The states of a prepared transaction that another connection is resolving, or has resolved. */
const BUSY_OR_GONE = new Set(["55000", "42704"]);
const AGAIN_MS = 10;
const AGAIN_MOST = 500;
const LEFT_BEHIND =
  "the database has an in-doubt prepared transaction, whose locks could block its single connection forever";
const AFTER_RECOVERY = "try again when that transaction has been resolved (see `ayes doubt`)";

export class PostgresParticipant<Handle> extends AdapterParticipant<Handle> implements PreparingAdapter<Handle> {
  readonly decider: PostgresDecider<Handle>;
  readonly #database: Database<Handle>;
  /** Connections that hold the lock of their number. */
  readonly #holding = new Set<number>();

  constructor(database: Database<Handle>, schema?: string) {
    super();
    this.#database = database;
    this.decider = new PostgresDecider(database, OLDEST_S, schema);
  }

  async begin(id: BranchId, options: BranchOptions): Promise<PostgresBranch<Handle>> {
    const begun = await beginIn(this.#database, id.txn, options);
    const { session } = begun;
    if (this.#database.isSingle && (await session.run(ANY_PREPARED)).rows.length > 0) {
      await session.rollback();
      throw new AyesError("unavailable", LEFT_BEHIND, { next: AFTER_RECOVERY });
    }
    const endElsewhere = (ending: Ending) => this.endAcknowledged(id, ending);
    return new PostgresBranch({ id, begun, holding: this.#holding, endElsewhere });
  }

  async prepared(scope?: string): Promise<PreparedBranch[]> {
    const found = await this.#list(scope);
    if (found.length === 0) return [];
    // After the list: a connection that holds no lock now will resolve none of these transactions.
    const { rows: holders } = await this.#database.run(HOLDERS);
    const { rows: changed } = await this.#database.run(CHANGED_TABLES);
    return found.map(({ branch: { scope, txn, store, owner }, row }) => {
      const holder = holders.find(({ connection }) => ownerOf(Number(connection)) === owner);
      const locks = changed.filter(({ xid }) => xid === row.xid).map(({ name }) => String(name));
      const names = [row.owner, holder?.name].filter(Boolean).join(" ");
      return { scope, txn, store, since: Number(row.since), isHeld: holder !== undefined, owner: names, locks };
    });
  }

  async endAcknowledged({ scope, txn, store }: BranchId, ending: Ending): Promise<boolean> {
    for (let tries = 0; ; tries += 1) {
      const found = (await this.#list(scope)).find(({ branch }) => branch.txn === txn && branch.store === store);
      if (!found) return false;
      try {
        if (found.row.delicate === "true") return await this.#finishInSession(found.branch, ending);
        await this.#database.run(finish(found.branch, ending));
        return true;
      } catch (error) {
        if (!BUSY_OR_GONE.has(stateOf(error) ?? "") || tries === AGAIN_MOST) throw error;
        await sleep(AGAIN_MS);
      }
    }
  }

  check(): Promise<Finding[]> {
    return findingsOf(this.#database, "prepares");
  }

  /** Libraries lend a connection only for a transaction, so this begins one and ends it again. */
  async #finishInSession(branch: NamedBranch, ending: Ending): Promise<boolean> {
    const { session } = await beginIn(this.#database, branch.txn, { deadlineMs: ANSWER_MS, isOwn: true });
    try {
      await answered(session.run("rollback"));
      const isAcknowledged = await finishIn(session, branch, ending);
      await answered(session.release());
      return isAcknowledged;
    } catch (error) {
      // A refusal repeats in every scan, and must not cost a connection each time.
      if (isRefusal(error) || asAyesError(error).code === "store-refused") await endOrDrop(session, session.release());
      else session.drop();
      throw error;
    }
  }

  async #list(scope?: string): Promise<{ branch: NamedBranch; row: Answer["rows"][number] }[]> {
    const { rows } = await this.#database.run(listPrepared(scope));
    return rows.flatMap((row) => {
      const branch = branchIn(String(row.gid));
      return branch ? [{ branch, row }] : [];
    });
  }
}

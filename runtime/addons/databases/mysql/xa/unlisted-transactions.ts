/**
 * Promises that a server has lost sight of. When MariaDB cannot write its binary log at the end of one, `xa recover` lists it no more,
 * and the work is undone as soon as its connection closes. After a crash it is a promise again, so the connection stays open.
 */

import { AyesError } from "../../../../api/errors.js";
import type { BranchId, PreparedBranch } from "../../../../api/participants.js";
import { reasonIn } from "../../../../participants/error-causes.js";
import type { DriverConnection } from "../drivers/pools.js";
import { explain, numberOf, SERVER_ERRORS } from "../errors.js";

/** A year. Some servers close connections after minutes without a statement. */
const STAY_OPEN = "set session wait_timeout = 31536000";

type Lost = { branch: PreparedBranch; reason: string; connection: DriverConnection; at: number };

export class UnlistedTransactions {
  readonly #lost = new Map<string, Lost>();

  /** Keeps the connection of a promise that could not be committed, if that is the only thing that still holds it. */
  keep(id: BranchId, error: unknown, connection: DriverConnection): boolean {
    const number = numberOf(error);
    if (number === undefined || number === SERVER_ERRORS.unknownXid || explain(error)) return false;
    const { scope, txn, store } = id;
    const branch = { scope, txn, store, since: Date.now(), isHeld: false };
    this.#lost.set(keyOf(id), { branch, reason: reasonIn(error), connection, at: performance.now() });
    connection.ask(STAY_OPEN).catch(() => undefined);
    return true;
  }

  /** Rejects when the server cannot end this one. */
  requireListed(id: BranchId): void {
    const lost = this.#lost.get(keyOf(id));
    if (!lost) return;
    const next =
      "Kill the database server with SIGKILL and start it again. A clean shutdown would lose the transaction";
    // The advice is part of the detail, because it must reach the log and `ayes doubt`.
    throw new AyesError("in-doubt", `the server failed to commit the prepared transaction (${lost.reason}). ${next}`);
  }

  /** Those that the server does not list now, and will after a crash. */
  async besides(listed: readonly BranchId[], connection: DriverConnection, scope?: string): Promise<PreparedBranch[]> {
    for (const id of listed) this.#forget(keyOf(id));
    if (this.#lost.size === 0) return [];
    const [row] = await connection.ask("show global status like 'Uptime'");
    // At the latest: it counts whole seconds.
    const startedAt = performance.now() - (Number(row?.[1]) + 1) * 1000;
    for (const [key, { at }] of this.#lost) if (startedAt > at) this.#forget(key);
    const left = [...this.#lost.values()].map(({ branch }) => branch);
    return left.filter((branch) => scope === undefined || branch.scope === scope);
  }

  #forget(key: string): void {
    this.#lost.get(key)?.connection.destroy();
    this.#lost.delete(key);
  }
}

function keyOf({ scope, txn, store }: BranchId): string {
  return [scope, txn, store].join(":");
}

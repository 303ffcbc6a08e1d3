/** The branch in the deciding database (last-resource commit). Its commit, which includes a row in `ayes_decisions`, is the decision. */

import type { Why } from "../api/errors.js";
import type { Result } from "../api/operations.js";
import type { DecidingBranch } from "../api/participants.js";
import { TIMED_OUT, within } from "../async/deadline.js";
import * as errors from "./branch-errors.js";
import type { Coordinator } from "./coordinator.js";
import type { Member } from "./member.js";
import { END_WITHIN_MS } from "./voter.js";

type Options = {
  coordinator: Coordinator;
  txn: string;
  leftMs(): number;
  /** Explains a timeout by a pool that has no free connection. */
  shortage(): Why | undefined;
};

export class LastResource {
  readonly member: Member;
  readonly branch: DecidingBranch<unknown>;
  readonly #options: Options;

  constructor(member: Member, branch: DecidingBranch<unknown>, options: Options) {
    this.member = member;
    this.branch = branch;
    this.#options = options;
  }

  /**
   * Begins the transaction in the database, if the function has sent no statement. This must precede every prepare, because the start
   * tells the database how old the transaction is. Resolves with the reason of a failure.
   */
  async start(): Promise<Why | undefined> {
    try {
      const starting = this.branch.start?.();
      const leftMs = this.#options.leftMs();
      if (starting && (await within(leftMs, starting)) === TIMED_OUT)
        throw errors.noResponse(this.member.label, leftMs);
      return undefined;
    } catch (error) {
      return this.refusalOf(error);
    }
  }

  /** Waits until `writing` has locked and checked the keys. Resolves with the reason if the deadline passes first. */
  async waitForKeys(writing: Promise<void>): Promise<Why | undefined> {
    const lockMs = this.#options.leftMs();
    if ((await within(lockMs, writing)) !== TIMED_OUT) return undefined;
    return this.#options.shortage() ?? errors.keysLocked(this.member.label, lockMs);
  }

  /** Commits together with the decision, which names the prepared participants. If the response is lost, it asks the decision log. */
  async commit(prepared: readonly string[]): Promise<Result> {
    const { coordinator, txn, leftMs } = this.#options;
    const { label, decider } = this.member;
    try {
      const commitMs = leftMs();
      const outcome = await within(commitMs, this.branch.commit(prepared));
      if (outcome === "committed") return { outcome, txn };
      const why = errors.unconfirmed(label, outcome === TIMED_OUT ? commitMs : undefined);
      return await coordinator.judged({ outcome: "unknown", txn, why }, leftMs(), decider);
    } catch (error) {
      return { outcome: "aborted", txn, why: this.refusalOf(error) };
    }
  }

  /** Rolls back unless it has committed. Returns undefined if the commit has already released the connection. */
  end(): Promise<void> | undefined {
    return this.branch.isOver ? undefined : this.#end();
  }

  async #end(): Promise<void> {
    const ended = await within(END_WITHIN_MS, this.branch.end()).catch(() => undefined);
    // The second call closes the connection.
    if (ended === TIMED_OUT) await this.branch.end().catch(() => undefined);
  }

  refusalOf(error: unknown): Why {
    return errors.refusalOf(error, this.member.label, this.#options.coordinator.explain(this.member.name, error));
  }
}

/** The cluster's part in the commit of an attempt: what that has read and written, alone or as the decision for all parties. */

import type { Check, Operation, Result } from "../api/operations.js";
import type { FunctionOptions } from "../api/transactions.js";
import { ClusterPart } from "../engines/commit/engine-part.js";
import { persist } from "../engines/retries.js";
import type { StoreService } from "../participants/coordinator.js";
import type { Ended, KeyCommit, Send } from "../participants/two-phase-commit.js";
import { compact } from "../support/defined-properties.js";
import type { Attempt } from "./attempt.js";
import type { Promised } from "./enlisted.js";
import type { Shared } from "./retry-loop.js";

export class OwnCommit {
  readonly #attempt: Attempt;
  readonly #shared: Shared;
  readonly operations: readonly Operation[];
  readonly options: { checks: readonly Check[] } & Pick<FunctionOptions, "protocol">;
  /** The part with stores, once they are asked for their promise. */
  #part: ClusterPart | undefined;

  /** Call it when the function has ended. */
  constructor(attempt: Attempt, shared: Shared) {
    const { read, required, written } = attempt.content;
    this.#attempt = attempt;
    this.#shared = shared;
    this.operations = written;
    this.options = { checks: [...read, ...required], ...compact({ protocol: shared.settings.protocol }) };
  }

  /** Has the replicas vote while these stores promise. */
  foresee(stores: readonly string[], txn: string): void {
    this.#part = this.#partFor(txn);
    this.#part.foresee(stores);
  }

  /** Whether a store of the function keeps its keys, if there are any. */
  get hasKeys(): boolean {
    return this.#shared.ground.keysOf !== undefined && this.operations.length + this.options.checks.length > 0;
  }

  /** Its keys, where a store of the function keeps them. */
  keysOf(txn: string): KeyCommit | Promise<KeyCommit> | undefined {
    return this.#shared.ground.keysOf?.(this.operations, this.options.checks, txn);
  }

  /** Decides for the parties that have promised. Then the next function in line has its turn. */
  async decide(promised: Promised): Promise<Ended> {
    const { stores, send, at, txn } = promised;
    if (stores.length === 0 && !send && !at && this.#attempt.onlyReads) return { outcome: "committed" };
    const isEmpty = stores.length + this.operations.length + this.options.checks.length === 0 && !send;
    if (at && txn !== undefined && isEmpty) return ended(txn, await at.commit());
    const { turns } = this.#shared;
    const result = await this.#commit(promised);
    if (result.outcome === "committed") {
      turns.wrote(this.operations, (key) => this.#attempt.seen(key), result);
      turns.end();
    }
    return result;
  }

  /** Takes back what was foreseen, unless it was to commit. */
  end(): void {
    this.#part?.end();
  }

  #commit({ stores, txn, send, at }: Promised): Promise<Result> {
    const { ground, turns, deadline } = this.#shared;
    const commit: Send = (operations, options) => ground.commit(operations, options);
    if (txn !== undefined && (stores.length > 0 || at))
      return (this.#part ?? this.#partFor(txn)).commit(stores, send ?? commit, at);
    if (send) return this.#send(send);
    const leftMs = () => deadline.leftMs;
    return turns.send(() => this.#send(commit), this.options.checks, leftMs);
  }

  #partFor(txn: string): ClusterPart {
    const { ground, deadline } = this.#shared;
    const { operations, options } = this;
    const service = ground.stores as StoreService;
    return new ClusterPart({ service, txn, operations, options, leftMs: () => deadline.restMs });
  }

  /** Asks under the same id for an answer that was lost: so nothing is done twice. */
  #send(send: Send): Promise<Result> {
    const { deadline, settings } = this.#shared;
    const options = { ...this.options, ...compact({ signal: settings.signal }), deadlineMs: deadline.restMs };
    return persist(
      (how) => send(this.operations, how),
      options,
      async ({ outcome, txn }) => (outcome === "unknown" ? { id: txn } : undefined),
    );
  }
}

function ended(txn: string, outcome: "committed" | "unknown"): Result {
  return outcome === "committed" ? { outcome, txn } : { outcome, txn, why: { code: "timeout" } };
}

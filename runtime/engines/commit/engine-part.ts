/** The cluster's part of a transaction over stores: it decides for them, or promises to the one that does. */

import { AyesError, type Why } from "../../api/errors.js";
import type { Operation, Result, TransactOptions } from "../../api/operations.js";
import { within } from "../../async/deadline.js";
import { ofFreshId } from "../../encoding/results.js";
import { unconfirmed } from "../../participants/branch-errors.js";
import type { StoreService } from "../../participants/coordinator.js";
import type { DecidedAt, Send } from "../../participants/two-phase-commit.js";

export type PartOptions = {
  service: StoreService;
  txn: string;
  operations: readonly Operation[];
  options: Pick<TransactOptions, "checks" | "protocol">;
  /** How long the transaction may still take. */
  leftMs: () => number;
};

const LATE: Why = { code: "unavailable", detail: "the cluster did not prepare the transaction before its deadline" };

type Request = { options: TransactOptions; forget: readonly string[] };

export class ClusterPart {
  readonly #parts: PartOptions;
  /** What the replicas were asked to vote on: the commit has to be the same. */
  #foreseen: Request | undefined;

  constructor(parts: PartOptions) {
    this.#parts = parts;
  }

  /** Has the replicas vote while these stores promise. */
  foresee(stores: readonly string[]): void {
    const { service, operations } = this.#parts;
    this.#foreseen = this.#requestFor(stores);
    service.foresee(operations, this.#foreseen.options);
  }

  /**
   * Commits it, and keeps the outcome for the stores that have promised. It is sent once: when the answer is lost, the decision
   * is asked for.
   */
  async commit(stores: readonly string[], send: Send, at?: DecidedAt): Promise<Result> {
    const { service, operations, leftMs } = this.#parts;
    if (at && !service.canPromise) throw neitherPromises(at, service.known(at.store)?.remedy);
    const { options, forget } = this.#foreseen ?? this.#requestFor(stores, at);
    this.#foreseen = undefined;
    let result: Result | undefined;
    try {
      const sent = send(operations, { ...options, deadlineMs: leftMs() }).then(ofFreshId);
      result = await (at ? this.#commitAt(at, sent) : sent);
    } finally {
      if (result?.outcome !== "committed") service.giveBack(forget);
    }
    return result.outcome === "unknown" && !at ? service.judged(result, leftMs()) : result;
  }

  /** Has a store commit once the replicas have promised, and tells them. Nobody else can commit it. */
  async #commitAt({ commit, store }: DecidedAt, sent: Promise<Result>): Promise<Result> {
    const { service, txn, leftMs } = this.#parts;
    const position = await Promise.race([service.promised(txn), sent.then(() => undefined)]);
    if (position === undefined) {
      service.settle(txn, "aborted");
      const result = await sent;
      return result.outcome === "aborted"
        ? result
        : { outcome: "aborted", txn, why: "why" in result ? result.why : LATE };
    }
    const outcome = await commit(position).catch((error: unknown) => {
      service.settle(txn, "aborted");
      throw error;
    });
    // Recovery asks the store, and tells the cluster.
    if (outcome === "unknown") return { outcome, txn, why: unconfirmed(service.labelOf(store)) };
    service.settle(txn, outcome);
    const told = await within(Math.max(1, leftMs()), sent);
    return typeof told === "object" && told.outcome === outcome ? told : { outcome, txn };
  }

  /** Takes back what was foreseen, unless it was to commit. */
  end(): void {
    if (!this.#foreseen) return;
    const { service, txn } = this.#parts;
    service.withdraw(txn);
    service.giveBack(this.#foreseen.forget);
  }

  #requestFor(stores: readonly string[], at?: DecidedAt): Request {
    const { service, txn, options, leftMs } = this.#parts;
    const forget = service.takeOver();
    const decision = { stores, forget, ...(at && { decider: `${at.store}/${at.scope}` }) };
    return { options: { ...options, id: txn, deadlineMs: leftMs(), retry: false, decision }, forget };
  }
}

function neitherPromises({ store }: DecidedAt, remedy: string | undefined): AyesError {
  const label = `database ${JSON.stringify(store)}`;
  const detail = `${label} cannot prepare transactions, so it cannot commit together with keys or files that are kept in etcd, or in a cluster that uses an external decision log (register), three-phase commit or an older release`;
  const separately = `use ${label} only in transactions without keys and files`;
  return new AyesError("invalid", detail, { next: remedy ? `${separately}, or ${remedy}` : separately });
}

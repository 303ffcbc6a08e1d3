/** The part that a cluster or etcd has in a commit with participants: the keys, and an entry in its decision log. */

import type { Why } from "../../api/errors.js";
import { AyesError } from "../../api/errors.js";
import type { Check, Operation, Result, TransactOptions } from "../../api/operations.js";
import { within } from "../../async/deadline.js";
import { ofFreshId } from "../../encoding/results.js";
import type { Branches } from "../../participants/branches.js";
import type { Coordinator } from "../../participants/coordinator.js";
import type { Member } from "../../participants/member.js";
import type { Ended, Voter } from "../../participants/two-phase-commit.js";
import { compact } from "../../support/defined-properties.js";
import { checkTransaction } from "../../validation/transactions.js";
import type { Engine } from "../engine.js";

/** The keys and folders of a transaction function that has returned. */
export type AttemptKeys = {
  operations: readonly Operation[];
  options: { checks: readonly Check[] } & Pick<TransactOptions, "protocol">;
  /** The attached folders. They vote with the participants. */
  folders: readonly Voter[];
  /** Sends a transaction once, with the rows of the folders. */
  send: Engine["commit"];
  leftMs(): number;
  /** Commits without an entry in the decision log. */
  commitAlone(): Promise<Ended>;
  /** Is called as soon as the keys have committed, before the participants do. */
  onCommit(result: Result & { outcome: "committed" }): void;
};

/** A cluster that has voted yes. `end` passes the decision on, and resolves with the result for the caller. */
type PreparedCluster = { position: string; end(decision: Result): Promise<Result> };
/** `forget` are earlier decisions that this transaction deletes on its way. */
type Request = { options: TransactOptions; forget: readonly string[] };

const NOT_PREPARED: Why = {
  code: "unavailable",
  detail: "the cluster did not prepare the transaction before its deadline",
};

export class EnginePart {
  readonly #coordinator: Coordinator;
  readonly #txn: string;
  readonly #keys: AttemptKeys;
  /** The request that the replicas vote on early. The commit must repeat it exactly. */
  #early: Request | undefined;

  constructor({ coordinator, txn }: Branches, keys: AttemptKeys) {
    this.#coordinator = coordinator;
    this.#txn = txn;
    this.#keys = keys;
  }

  get isEmpty(): boolean {
    const { operations, options, folders } = this.#keys;
    return operations.length + options.checks.length + folders.length === 0;
  }

  /** PA10. Has the replicas vote while these participants prepare. */
  prepareEarly(participants: readonly string[]): void {
    this.#early = this.#requestFor(participants);
    this.#coordinator.foresee(this.#keys.operations, this.#early.options);
  }

  /** Aborts an early vote that `decide` has not followed. */
  withdraw(): void {
    if (!this.#early) return;
    this.#coordinator.withdraw(this.#txn);
    this.#coordinator.giveBack(this.#early.forget);
  }

  /** Commits the keys with the decision for these participants. It is sent once: if the response is lost, the decision log is asked. */
  async decide(prepared: readonly string[]): Promise<Result> {
    const request = this.#early ?? this.#requestFor(prepared);
    this.#early = undefined;
    const sent = await this.#send(request);
    return this.#noted(sent.outcome === "unknown" ? await this.#coordinator.judged(sent, this.#keys.leftMs()) : sent);
  }

  /** Prepares the keys. Only the deciding database can commit them, so any failure here is an abort. */
  async prepare(prepared: readonly string[], database: Member): Promise<PreparedCluster | (Result & { why: Why })> {
    const [coordinator, txn] = [this.#coordinator, this.#txn];
    if (!coordinator.canPrepare) throw neitherCanPrepare(database);
    const sent = this.#send(this.#requestFor(prepared, `${database.name}/${database.scope ?? ""}`));
    const position = await Promise.race([coordinator.promised(txn), sent.then(() => undefined)]);
    if (position !== undefined) return { position, end: (decision) => this.#end(decision, sent) };
    coordinator.settle(txn, "aborted");
    const result = await sent;
    return { outcome: "aborted", txn, why: "why" in result ? result.why : NOT_PREPARED };
  }

  async #end(decision: Result, sent: Promise<Result>): Promise<Result> {
    // Recovery finds an unknown outcome in the database, and tells the cluster.
    if (decision.outcome !== "unknown") this.#coordinator.settle(this.#txn, decision.outcome);
    if (decision.outcome !== "committed") return decision;
    // The decision stands whatever the cluster answers. Its answer adds the position for watches.
    const answer = await within(this.#keys.leftMs(), sent).catch(() => undefined);
    return this.#noted(typeof answer === "object" && answer.outcome === "committed" ? answer : decision);
  }

  async #send({ options, forget }: Request): Promise<Result> {
    const { operations, send, leftMs } = this.#keys;
    let result: Result | undefined;
    try {
      result = ofFreshId(await send(checkTransaction(operations, { ...options, deadlineMs: leftMs() })));
      return result;
    } finally {
      if (result?.outcome !== "committed") this.#coordinator.giveBack(forget);
    }
  }

  #noted(result: Result): Result {
    if (result.outcome === "committed") this.#keys.onCommit(result);
    return result;
  }

  #requestFor(stores: readonly string[], decider?: string): Request {
    const { options, leftMs } = this.#keys;
    const forget = this.#coordinator.takeOver();
    const decision = { stores, forget, ...compact({ decider }) };
    return { options: { ...options, id: this.#txn, deadlineMs: leftMs(), retry: false, decision }, forget };
  }
}

function neitherCanPrepare({ name, remedy }: Member): AyesError {
  const label = `database ${JSON.stringify(name)}`;
  const detail = `${label} cannot prepare transactions, so it cannot commit together with keys or files that are kept in etcd, or in a cluster that uses an external decision log (register) or three-phase commit`;
  const separately = `use ${label} only in transactions without keys and files`;
  return new AyesError("invalid", detail, { next: remedy ? `${separately}, or ${remedy}` : separately });
}

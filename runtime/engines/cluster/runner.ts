/** Runs transactions: those of clients, once they are checked, and those of the cluster itself. */

import { mayExpire } from "../../../actors/data/expiry.js";
import type { Operation as CoreOperation, ProtocolName } from "../../../actors/transaction.js";
import type { Shape } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import type { Operation, Result, TransactOptions } from "../../api/operations.js";
import { commitUnlessAborted } from "../../async/abort-signals.js";
import { isTraced } from "../../diagnostics/tracing.js";
import type { Tally } from "../../diagnostics/transaction-counts.js";
import { isUnused, newId, takeUnused } from "../../encoding/ids.js";
import { notBegun, underFreshId } from "../../encoding/results.js";
import type { Distance } from "../../nodes/hosts/distance.js";
import type { Spans } from "../../nodes/instrumentation/spans.js";
import { type CheckedTransaction, checkTransaction } from "../../validation/transactions.js";
import { ONLY_3PC } from "./data-folder/cluster-file.js";
import { withDecision } from "./decisions/decision-log.js";
import type { Expirer } from "./expiry/expirer.js";
import type { FileService } from "./files/file-service.js";
import { pausesMs, requireSafe } from "./machines/options.js";
import type { Barrier } from "./routing/barrier.js";
import type { StoreClaims } from "./routing/last-resource-decisions.js";
import type { Demand, Router } from "./routing/router.js";
import type { BallotBox } from "./validators/ballot-box.js";

/** A checked transaction of a client, or one of the cluster itself. */
export type Runnable = Omit<CheckedTransaction, "operations"> & { operations: CoreOperation[]; firstPhase?: true };

export type RunnerOptions = {
  shape: Shape;
  distance: Distance | undefined;
  router: Router;
  files: FileService;
  tally: Tally;
  spans: Spans;
  /** Is called for each transaction, before anything is sent to a node. */
  onBegin(): void;
  /** Whether a person may want to see both phases of a commit. */
  isWatched(): boolean;
  /** VOTE1. Whether the program may count votes itself. */
  mayCount(): boolean;
  /** Makes transactions wait while the cluster changes its members. */
  barrier: Barrier;
  ballots(): BallotBox;
  claims: Pick<StoreClaims, "begin" | "end">;
  /** Is told when something with a time to live was put, or may have been. */
  expirer(): Pick<Expirer, "stamp" | "note">;
};

export class Runner {
  readonly #options: RunnerOptions;
  /** Transactions on which only the votes were asked for. */
  readonly #held = new Set<string>();

  constructor(options: RunnerOptions) {
    this.#options = options;
  }

  /** Throws for bad input. */
  check(operations: readonly Operation[], options: TransactOptions | undefined): CheckedTransaction {
    return withDecision(
      checkTransaction(operations, options, (staged) => this.#options.files.uploads.contentOf(staged)),
    );
  }

  /**
   * PA10. Has the replicas vote on a transaction that `run` will begin, if its protocol and their number give them time to.
   * Resolves when it has ended. Not if the program may count the votes (VOTE1): then they are the commit, and have to wait.
   */
  async foresee({ id, ...asked }: Runnable): Promise<void> {
    const { shape, mayCount } = this.#options;
    const isUseful =
      (asked.protocol ?? shape.protocol) === "2pc" && shape.membership === "all" && shape.replicas.length > 1;
    if (id === undefined || !isUseful) return;
    if (mayCount() && isUnused(id)) return;
    // From here on a coordinator has to lead it, also if the program may count again in a moment.
    takeUnused(id);
    await this.run({ ...asked, id, firstPhase: true }).finally(() => this.#held.delete(id));
  }

  /** Aborts a transaction on which only the votes were asked for. */
  withdraw(txn: string): void {
    if (this.#held.delete(txn)) this.#options.router.withdraw(txn);
  }

  async run(asked: Runnable): Promise<Result> {
    const { id, decider } = asked;
    if (id === undefined || decider === undefined) return this.#run(asked);
    const { claims } = this.#options;
    claims.begin(id);
    return this.#run(asked).finally(() => claims.end(id));
  }

  async #run(asked: Runnable): Promise<Result> {
    const { shape, distance, files } = this.#options;
    const expirer = this.#options.expirer();
    const { id, decider, operations, deadlineMs, firstPhase } = asked;
    const protocol = decider === undefined ? (asked.protocol ?? shape.protocol) : "2pc";
    if (asked.decider !== undefined) requirePromising(shape, asked.protocol);
    if (shape.membership === "up-set" && protocol === "2pc") throw new AyesError("invalid", ONLY_3PC);
    requireSafe(protocol, distance);
    const spreading = files.spreadFor(operations, deadlineMs);
    if (spreading) await spreading;
    if (!firstPhase) this.#options.onBegin();
    const expires = operations.some(mayExpire);
    const stamped = expires ? { ...asked, operations: expirer.stamp(operations) } : asked;
    const begin = (txn: string) =>
      commitUnlessAborted(
        asked,
        () => txn,
        () => this.#begin(txn, protocol, stamped),
      );
    const result = await (id === undefined ? underFreshId(() => begin(this.freshId(protocol))) : begin(id));
    // Only now can the key be found. An unknown transaction may have committed.
    if (result.outcome !== "aborted" && expires) expirer.note(stamped.operations);
    return result;
  }

  #begin(txn: string, protocol: ProtocolName, asked: Runnable): Promise<Result> {
    const { shape, spans } = this.#options;
    if (asked.firstPhase || !isTraced()) return this.#ask(txn, protocol, asked);
    const about = { protocol, replicas: shape.replicas, operations: asked.operations.length };
    return spans.during(txn, about, () => this.#ask(txn, protocol, asked));
  }

  /** Has the cluster run a transaction, and counts it. */
  async #ask(txn: string, protocol: ProtocolName, asked: Runnable): Promise<Result> {
    const { distance, router, tally, barrier, mayCount } = this.#options;
    const ballots = this.#options.ballots();
    const hasPassed = !asked.firstPhase && this.#held.delete(txn);
    const beganAt = performance.now();
    let isInside = false;
    ballots.begin(txn);
    try {
      const passing = barrier.pass(asked.deadlineMs + pausesMs(protocol, distance), hasPassed);
      const deadlineMs = typeof passing === "number" ? passing : await passing;
      isInside = deadlineMs !== undefined;
      const result = await (deadlineMs === undefined
        ? notBegun(txn, "changing")
        : router.begin(this.#demandOf(asked, { txn, protocol, deadlineMs }), mayCount()));
      tally.note(result, performance.now() - beganAt);
      return result;
    } finally {
      if (isInside) barrier.leave();
      ballots.end(txn);
    }
  }

  #demandOf(
    { id, protocol: named, operations, checks, firstPhase, decider }: Runnable,
    { txn, protocol, deadlineMs }: Pick<Demand, "txn" | "protocol" | "deadlineMs">,
  ): Demand {
    const demand: Demand = { txn, protocol, operations, checks, deadlineMs };
    if (decider !== undefined) demand.decider = decider;
    // A program that names the protocol gets all of it.
    else if (named === undefined && !this.#options.isWatched()) demand.onePhase = true;
    if (id === undefined || takeUnused(id)) demand.fresh = true;
    if (firstPhase) {
      this.#held.add(txn);
      demand.firstPhase = true;
    }
    return demand;
  }

  /** Makes an id whose coordinator is up, if there are several: the id decides which one leads. */
  freshId(protocol: ProtocolName = this.#options.shape.protocol): string {
    let id = newId();
    for (let tries = 0; tries < 16 && !this.#options.router.canBegin(id, protocol); tries += 1) id = newId();
    return id;
  }
}

/** STORE3. In a cluster of another kind participants end transactions without their coordinator, and would not ask the store. */
function requirePromising({ membership, register }: Shape, protocol: ProtocolName | undefined): void {
  const other = register
    ? "an external decision log (register)"
    : membership === "up-set" || protocol === "3pc"
      ? "three-phase commit"
      : undefined;
  if (other === undefined) return;
  const next =
    "use this database only in transactions without keys and files, or use a database that supports prepared transactions";
  const detail = `a database without prepared transactions must be the deciding database, which is not possible with ${other}`;
  throw new AyesError("invalid", detail, { next });
}

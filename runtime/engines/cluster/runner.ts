/** Runs the transactions of clients and of the cluster itself: checks each one, gives it an id, and passes it to `commit/commits.ts`. */

import { mayExpire } from "../../../actors/data/expiry.js";
import type { Operation as CoreOperation, ProtocolName, TxnId } from "../../../actors/transaction.js";
import type { Shape } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import type { Operation, Result, TransactOptions } from "../../api/operations.js";
import { commitUnlessAborted } from "../../async/abort-signals.js";
import { Deadline } from "../../async/deadline.js";
import { poll } from "../../async/polling.js";
import { isTraced } from "../../diagnostics/tracing.js";
import type { Tally } from "../../diagnostics/transaction-counts.js";
import { isUnused, newId, takeUnused } from "../../encoding/ids.js";
import { notBegun, underFreshId } from "../../encoding/results.js";
import type { Distance } from "../../nodes/hosts/distance.js";
import type { Spans } from "../../nodes/instrumentation/spans.js";
import { type CheckedTransaction, checkTransaction } from "../../validation/transactions.js";
import { firstSends } from "../first-sends.js";
import type { Commits } from "./commit/commits.js";
import type { StoreClaims } from "./commit/last-resource-decisions.js";
import type { Write } from "./commit/write.js";
import { ONLY_3PC } from "./data-folder/cluster-file.js";
import { withDecision } from "./decisions/decision-log.js";
import type { Expirer } from "./expiry/expirer.js";
import type { FileService } from "./files/file-service.js";
import { pausesMs, requireSafe } from "./machines/options.js";
import { Admission, WRITE_SLOTS } from "./routing/admission.js";
import type { Barrier } from "./routing/barrier.js";
import type { Router } from "./routing/router.js";
import type { BallotBox } from "./validators/ballot-box.js";

/** A checked transaction of a client, or one of the cluster itself. */
export type Runnable = Omit<CheckedTransaction, "operations"> & { operations: CoreOperation[] };

export type RunnerOptions = {
  shape: Shape;
  distance: Distance | undefined;
  router: Router;
  commits: Commits;
  files: FileService;
  tally: Tally;
  spans: Spans;
  /** Is called for each transaction, before anything is sent to a node. */
  onBegin(): void;
  /** Makes transactions wait while the cluster changes its members. */
  barrier: Barrier;
  ballots(): BallotBox;
  claims: Pick<StoreClaims, "begin" | "end">;
  /** Is told when something with a time to live was put, or may have been. */
  expirer(): Pick<Expirer, "stamp" | "note">;
};

const STILL_RUNNING = { code: "timeout", detail: "an earlier request with this id is still in progress" } as const;

export class Runner {
  readonly admission = new Admission(WRITE_SLOTS);
  readonly #options: RunnerOptions;
  /** The transactions whose votes were requested in advance, and whose commit has not been requested yet. */
  readonly #voted = new Set<TxnId>();

  constructor(options: RunnerOptions) {
    this.#options = options;
  }

  /** Throws for bad input. */
  check(operations: readonly Operation[], options: TransactOptions | undefined): CheckedTransaction {
    return withDecision(
      checkTransaction(operations, options, (staged) => this.#options.files.uploads.contentOf(staged)),
    );
  }

  run(transaction: Runnable): Promise<Result> {
    const { id, decider } = transaction;
    if (id === undefined || decider === undefined) return this.#run(transaction, "commit");
    const { claims } = this.#options;
    claims.begin(id);
    return this.#run(transaction, "commit").finally(() => claims.end(id));
  }

  /** PA10. Has the replicas vote in advance on a transaction that `run` will commit. Resolves when the transaction has ended. */
  async foresee(transaction: Runnable): Promise<void> {
    const { shape, commits } = this.#options;
    const { id } = transaction;
    if (id === undefined || shape.replicas.length === 1) return;
    // Only a coordinator of two-phase commit can hold the votes. If the client counts them, the votes are the commit.
    const variant = commits.dispatcher.variantOf(writeOf(transaction, shape, id, isUnused(id), "votes"));
    if (variant !== "textbook" && variant !== "decision-log") return;
    // From here on the coordinator knows the id, so it must also lead the commit.
    takeUnused(id);
    await this.#run(transaction, "votes").finally(() => this.#voted.delete(id));
  }

  /** Aborts a transaction whose votes were requested in advance. */
  withdraw(txn: TxnId): void {
    if (this.#voted.delete(txn)) this.#options.commits.withdraw(txn);
  }

  /** Makes an id whose coordinator is up and answers, if there is one: the id decides which coordinator leads. */
  freshId(protocol: ProtocolName = this.#options.shape.protocol): TxnId {
    const { coordinators, responders, members } = this.#options.router;
    if (members.coordinators.length === 1) return newId();
    const answering = responders.preferred(members.coordinators);
    let id = newId();
    for (let tries = 0; tries < 16 && !answering.includes(coordinators.of(id, protocol) ?? ""); tries += 1)
      id = newId();
    return id;
  }

  async #run(asked: Runnable, asksFor: Write["asksFor"]): Promise<Result> {
    const { shape, distance, files } = this.#options;
    const expirer = this.#options.expirer();
    const { id, operations, deadlineMs } = asked;
    const protocol = protocolOf(asked, shape);
    if (asked.decider !== undefined) requirePromising(shape, asked.protocol);
    if (shape.membership === "up-set" && protocol === "2pc") throw new AyesError("invalid", ONLY_3PC);
    requireSafe(protocol, distance);
    const spreading = files.spreadFor(operations, deadlineMs);
    if (spreading) await spreading;
    const expires = operations.some(mayExpire);
    const stamped = expires ? { ...asked, operations: expirer.stamp(operations) } : asked;
    const sendAs = (txn: TxnId): Promise<Result> =>
      commitUnlessAborted(
        asked,
        () => txn,
        () => this.#sendInOrder(stamped, txn, asksFor),
      );
    const result = await (id === undefined ? underFreshId(() => sendAs(this.freshId(protocol))) : sendAs(id));
    // Only now can the key be found. An unknown transaction may have committed.
    if (result.outcome !== "aborted" && expires) expirer.note(stamped.operations);
    return result;
  }

  /** VOTE9. A repeated send waits for the first one, whose votes this process may still be counting. */
  async #sendInOrder(transaction: Runnable, txn: TxnId, asksFor: Write["asksFor"]): Promise<Result> {
    const isOwn = transaction.id === undefined || takeUnused(txn);
    if (isOwn) firstSends.beginOwn(txn);
    let use = isOwn ? "new" : firstSends.begin(txn);
    let { deadlineMs } = transaction;
    if (use === "wait") {
      const deadline = new Deadline(deadlineMs);
      use = await poll(
        () => firstSends.begin(txn),
        (next) => next !== "wait",
        deadlineMs,
      );
      if (use === "wait") return { outcome: "unknown", txn, why: STILL_RUNNING };
      deadlineMs = deadline.deadlineMs;
    }
    const { shape, spans } = this.#options;
    const write = writeOf(transaction, shape, txn, use === "new", asksFor);
    // A send goes on after its caller has cancelled it.
    if (use === "used") firstSends.enter(txn);
    try {
      if (asksFor === "votes" || !isTraced()) return await this.#send(write, deadlineMs);
      const about = { protocol: write.protocol, replicas: shape.replicas, operations: write.operations.length };
      return await spans.during(txn, about, () => this.#send(write, deadlineMs));
    } finally {
      if (use === "new") firstSends.end(txn);
      else firstSends.leave(txn);
    }
  }

  /** Passes the barrier, commits, and counts the outcome for the metrics. */
  async #send(write: Write, withinMs: number): Promise<Result> {
    const { distance, tally, barrier } = this.#options;
    const ballots = this.#options.ballots();
    const { txn } = write;
    // A transaction that holds its votes has passed the barrier before, and the barrier waits for it.
    const hasPassed = write.asksFor === "commit" && this.#voted.delete(txn);
    const beganAt = performance.now();
    let isInside = false;
    ballots.begin(txn);
    try {
      const passing = barrier.pass(withinMs + pausesMs(write.protocol, distance), hasPassed);
      const deadlineMs = typeof passing === "number" ? passing : await passing;
      isInside = deadlineMs !== undefined;
      if (isInside && write.asksFor === "votes") this.#voted.add(txn);
      write.deadlineMs = deadlineMs ?? withinMs;
      const result = await (isInside ? this.#commit(write, hasPassed) : notBegun(txn, "changing"));
      tally.note(result, performance.now() - beganAt);
      return result;
    } finally {
      if (isInside) barrier.leave();
      ballots.end(txn);
    }
  }

  /** A transaction with databases does not wait for admission. It holds locks there, and their pools already limit how many there are. */
  #commit(write: Write, hasVotes: boolean): Promise<Result> {
    const send = (deadlineMs: number): Promise<Result> => {
      if (write.asksFor === "commit") this.#options.onBegin();
      write.deadlineMs = deadlineMs;
      return this.#options.commits.commit(write);
    };
    const hasDatabases = hasVotes || write.asksFor === "votes" || write.decider !== undefined;
    return hasDatabases ? send(write.deadlineMs) : this.admission.commit(write.txn, write.deadlineMs, send);
  }
}

function protocolOf({ decider, protocol }: Runnable, shape: Shape): ProtocolName {
  return decider === undefined ? (protocol ?? shape.protocol) : "2pc";
}

function writeOf(transaction: Runnable, shape: Shape, txn: TxnId, hasNewId: boolean, asksFor: Write["asksFor"]): Write {
  const { operations, checks, deadlineMs, decider } = transaction;
  const protocol = protocolOf(transaction, shape);
  const namesProtocol = transaction.protocol !== undefined;
  const write: Write = { txn, operations, checks, deadlineMs, protocol, namesProtocol, hasNewId, asksFor };
  if (decider !== undefined) write.decider = decider;
  return write;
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

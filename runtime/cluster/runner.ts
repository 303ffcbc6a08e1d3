/** Runs the transactions of clients and of the cluster itself: gives each one an id, and passes it to `write-gate.ts`. */

import { mayExpire } from "../../actors/data/expiry.js";
import type { Operation as CoreOperation, ProtocolName, TxnId } from "../../actors/transaction.js";
import type { Shape } from "../api/cluster/shape.js";
import { AyesError, type Why } from "../api/errors.js";
import type { Result } from "../api/operations.js";
import { commitUnlessAborted } from "../async/abort-signals.js";
import { Deadline } from "../async/deadline.js";
import { isTraced } from "../diagnostics/tracing.js";
import type { Tally } from "../diagnostics/transaction-counts.js";
import { isUnused, newId, takeUnused } from "../encoding/ids.js";
import { ofFreshId } from "../encoding/results.js";
import type { Distance } from "../nodes/hosts/distance.js";
import type { Spans } from "../nodes/instrumentation/spans.js";
import type { ContentOf } from "../validation/file-operations.js";
import { type CheckedTransaction, withContents } from "../validation/transactions.js";
import type { Commits } from "./commit/commits.js";
import type { StoreClaims } from "./commit/last-resource-decisions.js";
import type { Write } from "./commit/write.js";
import { ONLY_3PC } from "./data-folder/cluster-file.js";
import { withDecision } from "./decisions/decision-log.js";
import type { Expirer } from "./expiry/expirer.js";
import type { FileService } from "./files/file-service.js";
import { pausesMs, requireSafe } from "./machines/options.js";
import { ISOLATED } from "./machines/outdated-coordinator.js";
import type { Router } from "./routing/router.js";
import type { WriteGate } from "./write-gate.js";

/** A checked transaction of a client, or one of the cluster itself. */
export type Runnable = Omit<CheckedTransaction, "operations"> & { operations: CoreOperation[] };

export type RunnerOptions = {
  shape: Shape;
  distance: Distance | undefined;
  router: Router;
  commits: Commits;
  gate: WriteGate;
  files: FileService;
  tally: Tally;
  spans: Spans;
  claims: Pick<StoreClaims, "begin" | "end">;
  /** Is told when something with a time to live was put, or may have been. */
  expirer(): Pick<Expirer, "stamp" | "note">;
  mayBeOverruled(why: Why): Promise<boolean>;
};

export class Runner {
  readonly #options: RunnerOptions;

  constructor(options: RunnerOptions) {
    this.#options = options;
  }

  /** Adds what only the cluster knows: the staged contents, and the row of a decision. */
  complete(
    transaction: CheckedTransaction,
    contentOf: ContentOf = (staged) => this.#options.files.uploads.contentOf(staged),
  ): CheckedTransaction {
    return withDecision(withContents(transaction, contentOf));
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
    const variant = commits.dispatcher.variantOf(
      writeOf(transaction, shape, id, isUnused(id), "votes", this.#deadlineOf(transaction)),
    );
    if (variant !== "textbook" && variant !== "decision-log") return;
    // From here on the coordinator knows the id, so it must also lead the commit.
    takeUnused(id);
    await this.#run(transaction, "votes");
  }

  /** Aborts a transaction whose votes were requested in advance. */
  withdraw(txn: TxnId): void {
    this.#options.gate.withdraw(txn);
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
    const { shape, distance } = this.#options;
    const expirer = this.#options.expirer();
    const { id, operations } = asked;
    const protocol = protocolOf(asked, shape);
    if (asked.decider !== undefined) requirePromising(shape, asked.protocol);
    if (shape.membership === "up-set" && protocol === "2pc") throw new AyesError("invalid", ONLY_3PC);
    requireSafe(protocol, distance);

    const deadline = this.#deadlineOf(asked);
    const expires = operations.some(mayExpire);
    const stamped = expires ? { ...asked, operations: expirer.stamp(operations) } : asked;
    const txn = id ?? this.freshId(protocol);
    const send = (): Promise<Result> => {
      const isOwn = id === undefined || takeUnused(txn);
      return this.#send(writeOf(stamped, shape, txn, isOwn, asksFor, deadline), asked);
    };
    const sent = await commitUnlessAborted(asked, () => txn, send);
    const result = id === undefined ? ofFreshId(sent) : sent;
    // Only now can the key be found. An unknown transaction may have committed.
    if (result.outcome !== "aborted" && expires) expirer.note(stamped.operations);
    return result;
  }

  /** The pauses that an operator has put between the phases extend the deadline. */
  #deadlineOf(transaction: Runnable): Deadline {
    const { shape, distance, router } = this.#options;
    const { withinMs, deadlineMs } = transaction.deadline;
    const extraMs = pausesMs(protocolOf(transaction, shape), distance);
    return new Deadline(withinMs + extraMs, router.clock, deadlineMs + extraMs);
  }

  /** Commits, and counts the outcome for the metrics. A send goes on after its caller has cancelled it. */
  async #send(write: Write, { signal, callers }: Runnable): Promise<Result> {
    const { shape, gate, spans, tally } = this.#options;
    const beganAt = performance.now();
    let result: Result;
    if (write.asksFor === "votes" || !isTraced()) result = await gate.commit(write, signal);
    else {
      const about = { protocol: write.protocol, replicas: shape.replicas, operations: write.operations.length };
      result = await spans.during(write.txn, about, callers, () => gate.commit(write, signal));
    }
    // No other coordinator can have run a new id.
    if (result.outcome === "aborted" && !write.hasNewId && (await this.#options.mayBeOverruled(result.why)))
      result = { outcome: "unknown", txn: write.txn, why: { code: "unavailable", detail: ISOLATED } };
    tally.note(result, performance.now() - beganAt, write.batchSize);
    return result;
  }
}

function protocolOf({ decider, protocol }: Runnable, shape: Shape): ProtocolName {
  return decider === undefined ? (protocol ?? shape.protocol) : "2pc";
}

function writeOf(
  transaction: Runnable,
  shape: Shape,
  txn: TxnId,
  hasNewId: boolean,
  asksFor: Write["asksFor"],
  deadline: Deadline,
): Write {
  const { operations, checks, decider, batchSize } = transaction;
  const protocol = protocolOf(transaction, shape);
  const namesProtocol = transaction.protocol !== undefined;
  const write: Write = { txn, operations, checks, deadline, protocol, namesProtocol, hasNewId, asksFor };
  if (decider !== undefined) write.decider = decider;
  if (batchSize !== undefined) write.batchSize = batchSize;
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

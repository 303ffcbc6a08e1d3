/**
 * Owns every wait of a write between its arrival in the cluster's process and its first message to a node.
 *
 * All waits share the write's deadline, and follow one rule: a write waits only while `deadline.patienceMs()` is positive. Then it
 * is refused, which costs the nodes nothing. A refused write is `unknown`, because an earlier request with the same id may have
 * committed. A caller that has just made the id turns that into `aborted` with `underFreshId`.
 */

import type { Millis, TxnId } from "../../../actors/transaction.js";
import type { Result } from "../../api/operations.js";
import { CANCELLED } from "../../async/abort-signals.js";
import { Admission } from "../../async/admission.js";
import { notBegun } from "../../encoding/results.js";
import { inSendOrder } from "../first-sends.js";
import type { Commits } from "./commit/commits.js";
import { JointCommits } from "./commit/joint-commits.js";
import type { Write } from "./commit/write.js";
import type { FileService } from "./files/file-service.js";
import { AdditionLine } from "./key-queues/additions.js";
import type { TurnService } from "./key-queues/turn-service.js";
import type { Barrier } from "./routing/barrier.js";
import type { Router, RouterListener } from "./routing/router.js";
import type { BallotBox } from "./validators/ballot-box.js";

/** As many transactions as a node takes in one turn. */
const WRITE_SLOTS = 512;

export type WriteGateOptions = {
  router: Router;
  commits: Commits;
  files: FileService;
  turns: TurnService;
  barrier: Barrier;
  ballots(): BallotBox;
  /** Is called for each transaction, before anything is sent to a node. */
  onBegin(): void;
};

export class WriteGate implements RouterListener {
  readonly admission = new Admission(WRITE_SLOTS);
  readonly #options: WriteGateOptions;
  readonly #additions: AdditionLine<Write>;
  /** The transactions whose votes were requested in advance, and whose commit has not been requested yet. */
  readonly #voted = new Set<TxnId>();

  constructor(options: WriteGateOptions) {
    this.#options = options;
    this.#additions = new AdditionLine(new JointCommits(options.commits.dispatcher));
    options.router.listen(this);
  }

  /** Commits a write after its waits. It never rejects. Without a wait, the write is sent before this call returns. */
  commit(write: Write, signal: AbortSignal | undefined): Promise<Result> {
    // 1. VOTE9. A repeated send waits for the first one, whose votes this process may still be counting.
    return inSendOrder(write.txn, write.hasNewId, write.deadline, (isFirst) => {
      write.hasNewId = isFirst;
      return this.#afterEarlierSend(write, signal);
    });
  }

  async #afterEarlierSend(write: Write, signal: AbortSignal | undefined): Promise<Result> {
    const { files, turns, barrier } = this.#options;
    const { txn, deadline, asksFor } = write;
    let ticket: string | undefined;
    let isInside = false;
    try {
      // 2. Replicas that are back get the contents of its files. 3. A transaction function that has read one of its keys goes first.
      //    The write can succeed without these two waits, so each takes at most half of its patience.
      const spreading = files.spreadFor(write.operations, deadline.patienceMs() / 2);
      if (spreading) await spreading;
      const key = asksFor === "votes" || this.#voted.has(txn) ? undefined : turns.disturbed(write);
      if (key !== undefined)
        ticket = await turns.take(key, Math.max(1, Math.ceil(deadline.patienceMs() / 2)), { reads: false });
      if (signal?.aborted) return { outcome: "unknown", txn, why: CANCELLED };

      // 4. The cluster finishes a change of its members. That change itself waits for the transactions that hold their votes.
      const hasVotes = asksFor === "commit" && this.#voted.delete(txn);
      const passing = barrier.pass(deadline, hasVotes);
      isInside = passing === true || (await passing);
      if (!isInside) return await notBegun(txn, { code: "changing" });
      if (asksFor === "votes") this.#voted.add(txn);

      // 5. The nodes have room. A transaction with databases skips this wait: it holds locks there, and their pools limit its kind.
      if (hasVotes || asksFor === "votes" || write.decider !== undefined) return await this.#send(write);
      const refuse = (): Promise<Result> => notBegun(txn, { code: "overloaded" });
      return await this.admission.run(deadline, { send: () => this.#send(write), refuse, isServed });
    } finally {
      if (asksFor === "votes") this.#voted.delete(txn);
      if (isInside) barrier.leave();
      if (ticket !== undefined) void turns.end(ticket);
    }
  }

  async #send(write: Write): Promise<Result> {
    const ballots = this.#options.ballots();
    if (write.asksFor === "commit") this.#options.onBegin();
    ballots.begin(write.txn);
    try {
      // 6. Additions to one key wait for each other, and commit as a batch. 7. The dispatcher waits for a node whose backlog is full.
      return await this.#additions.run(write);
    } finally {
      ballots.end(write.txn);
    }
  }

  /** Aborts a transaction whose votes were requested in advance. */
  withdraw(txn: TxnId): void {
    if (this.#voted.delete(txn)) this.#options.commits.withdraw(txn);
  }

  /** The waiting additions count for the router's limit. */
  get size(): number {
    return this.#additions.size;
  }

  onSweep(now: Millis): void {
    if (now === Number.POSITIVE_INFINITY) this.#additions.close();
    else this.#additions.sweep();
  }
}

function isServed({ outcome }: Result): boolean {
  return outcome === "committed";
}

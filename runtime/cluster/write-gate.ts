/**
 * Owns every wait of a write between its arrival in the cluster's process and its first message to a node.
 *
 * All waits share the write's deadline, and follow one rule: a write waits only while `deadline.patienceMs()` is positive. Then it
 * is refused, which costs the nodes nothing. A refused write is `unknown`, because an earlier request with the same id may have
 * committed. A caller that has just made the id turns that into `aborted` with `underFreshId`.
 */

import type { Millis, NodeId, TxnId } from "../../actors/transaction.js";
import type { Why } from "../api/errors.js";
import type { Result } from "../api/operations.js";
import { CANCELLED } from "../async/abort-signals.js";
import { Admission } from "../async/admission.js";
import { TIMED_OUT, within } from "../async/deadline.js";
import { poll } from "../async/polling.js";
import { notBegun } from "../encoding/results.js";
import { shownSubject } from "../encoding/user-keys.js";
import { inSendOrder } from "../engines/first-sends.js";
import { MIB, shareOfMemory } from "../support/machine-memory.js";
import { bytesOfEntries } from "../validation/transaction-size.js";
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
/** The large writes that the nodes work on, counted once for each replica. A replica makes about six copies of each byte. */
const LARGE_WRITES_BYTES = shareOfMemory(1 / 64, 6, 256) * MIB;
/** The slots alone bound the memory of writes up to this size, which therefore never wait behind a larger write. */
const SMALL_WRITE_BYTES = 8 * 1024;

export type WriteGateOptions = {
  router: Router;
  commits: Commits;
  files: FileService;
  turns: TurnService;
  barrier: Barrier;
  ballots(): BallotBox;
  /** Returns a replica that must vote, and is down until its repair has ended. */
  underRepair(): NodeId | undefined;
  takesBatches(): boolean;
  /** Is called for each transaction with the number of its writes, before anything is sent to a node. */
  onBegin(writes: number | undefined): void;
};

export class WriteGate implements RouterListener {
  readonly #admission = new Admission(WRITE_SLOTS);
  readonly #largeWrites = new Admission(LARGE_WRITES_BYTES);
  readonly #options: WriteGateOptions;
  readonly #additions: AdditionLine<Write>;
  /** The transactions whose votes were requested in advance, and whose commit has not been requested yet. */
  readonly #voted = new Set<TxnId>();
  /** All writes that wait for a repair share one poll. */
  #repaired: Promise<unknown> | undefined;
  #isClosed = false;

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
      const refusal = write.batchSize === undefined ? undefined : this.#refusalOfBatch(write);
      if (refusal) return notBegun(write.txn, refusal);
      // 2. A repair ends. The write would abort, and its id with it. A transaction that holds votes or a database's locks goes on.
      const mayWait = write.asksFor === "commit" && write.decider === undefined && !this.#voted.has(write.txn);
      const node = mayWait ? this.#options.underRepair() : undefined;
      return node === undefined ? this.#afterRepair(write, signal) : this.#awaitRepair(node, write, signal);
    });
  }

  /** A batch does not wait for one of several keys, because its other writes would wait too. Its sender then sends them again. */
  #refusalOfBatch({ operations, hasNewId }: Write): Why | undefined {
    const { takesBatches, turns } = this.#options;
    if (!takesBatches()) return { code: "vetoed", detail: "the cluster takes no batches of writes at present" };
    if (!hasNewId || operations.length === 1) return undefined;
    const key =
      turns.disturbed({ operations, checks: [] }) ?? operations.find(({ key }) => this.#additions.has(key))?.key;
    return key === undefined ? undefined : { code: "conflict", ...shownSubject(key) };
  }

  async #awaitRepair(node: NodeId, write: Write, signal: AbortSignal | undefined): Promise<Result> {
    const isOver = (): boolean => this.#isClosed || this.#options.underRepair() === undefined;
    this.#repaired ??= poll(isOver, Boolean, Number.POSITIVE_INFINITY).finally(() => (this.#repaired = undefined));
    if ((await within(write.deadline.patienceMs(), this.#repaired)) !== TIMED_OUT)
      return this.#afterRepair(write, signal);
    return notBegun(write.txn, { code: "unavailable", node, detail: `${node} is being repaired` });
  }

  async #afterRepair(write: Write, signal: AbortSignal | undefined): Promise<Result> {
    const { files, turns, barrier } = this.#options;
    const { txn, deadline, asksFor } = write;
    let ticket: string | undefined;
    let isInside = false;
    try {
      // 3. Replicas that are back get the contents of its files. 4. A transaction function that has read one of its keys goes first.
      //    The write can succeed without these two waits, so each takes at most half of its patience.
      const spreading = files.spreadFor(write.operations, deadline.patienceMs() / 2);
      if (spreading) await spreading;
      const key = asksFor === "votes" || this.#voted.has(txn) ? undefined : turns.disturbed(write);
      if (key !== undefined)
        ticket = await turns.take(key, Math.max(1, Math.ceil(deadline.patienceMs() / 2)), { reads: false });
      if (signal?.aborted) return { outcome: "unknown", txn, why: CANCELLED };

      // 5. The cluster finishes a change of its members. That change itself waits for the transactions that hold their votes.
      const hasVotes = asksFor === "commit" && this.#voted.delete(txn);
      const passing = barrier.pass(deadline, hasVotes);
      isInside = passing === true || (await passing);
      if (!isInside) return await notBegun(txn, { code: "changing" });
      if (asksFor === "votes") this.#voted.add(txn);

      // 6. The nodes have room. A transaction with databases skips this wait: it holds locks there, and their pools limit its kind.
      if (hasVotes || asksFor === "votes" || write.decider !== undefined) return await this.#send(write);
      return await this.#sendWhenRoom(write);
    } finally {
      if (asksFor === "votes") this.#voted.delete(txn);
      if (isInside) barrier.leave();
      if (ticket !== undefined) void turns.end(ticket);
    }
  }

  #sendWhenRoom(write: Write): Promise<Result> {
    const { txn, deadline, operations, checks } = write;
    const refuse = (): Promise<Result> => notBegun(txn, { code: "overloaded" });
    const send = (): Promise<Result> =>
      this.#admission.run(deadline, { send: () => this.#send(write), refuse, isServed });
    const bytes = bytesOfEntries(operations) + bytesOfEntries(checks);
    if (bytes <= SMALL_WRITE_BYTES) return send();
    const slots = bytes * this.#options.router.members.replicas.length;
    return this.#largeWrites.run(deadline, { send, refuse, isServed, slots });
  }

  /** At least this many writes wait for room or are at the nodes. A large write can be in both counts. */
  get unfinished(): number {
    return Math.max(this.#largeWrites.size, this.#admission.size);
  }

  /** Refuses the writes that wait for room. */
  close(): void {
    this.#largeWrites.close();
    this.#admission.close();
  }

  async #send(write: Write): Promise<Result> {
    const ballots = this.#options.ballots();
    if (write.asksFor === "commit") this.#options.onBegin(write.batchSize);
    ballots.begin(write.txn);
    try {
      // 7. Additions to one key wait for each other, and commit as a batch. 8. The dispatcher waits for a node whose backlog is full.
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
    this.#isClosed ||= now === Number.POSITIVE_INFINITY;
    if (now === Number.POSITIVE_INFINITY) this.#additions.close();
    else this.#additions.sweep();
  }
}

function isServed({ outcome }: Result): boolean {
  return outcome === "committed";
}

/**
 * Counts the votes on transactions that need no coordinator (VOTE1): two messages between threads less, and one flush. The
 * rules are in `actors/two-phase/variants/by-votes.ts`.
 */

import { PassingMap } from "../../../actors/collections/passing-map.js";
import type { Ask, Decide, Message, OutcomeReport, Unfit, VoteReport } from "../../../actors/message.js";
import type { Millis, NodeId, TxnId, Why } from "../../../actors/transaction.js";
import { unavailable } from "../../../actors/two-phase/coordinator-state.js";
import {
  type Count,
  type Counted,
  counted,
  decisionOf,
  isComplete,
  requestOf,
} from "../../../actors/two-phase/variants/vote-count.js";
import { Buckets } from "../../diagnostics/histogram.js";
import type { Clock } from "../../nodes/clock.js";

/** How a transaction ended; undefined if nobody has said so in time. Where a store decides, a commit says only that all have promised. */
export type End = (Pick<OutcomeReport, "standing" | "refused"> & Pick<VoteReport, "unfit">) | undefined;
/** `read`: there was nothing to write, so nobody has a record of it. A coordinator has to run it. */
type Then = (end: End | "read") => void;

/** What a client tells the coordinator about a transaction that it will not commit. */
export type GivenUp = Required<Pick<Ask, "txn" | "gaveUp" | "epoch">>;

export type VoteCounterOptions = {
  replicas: readonly NodeId[];
  clock: Pick<Clock, "now">;
  post(node: NodeId, body: Message): void;
  /** VOTE12. The latest epoch of a coordinator that this client knows of. */
  epochOf(node: NodeId): number;
  /** VOTE2. Has the coordinator of this id record an abort, unless it has found a commit. */
  giveUp(givenUp: GivenUp, withinMs: Millis, then: (end: End) => void): void;
  /** Is called when the voting on a transaction has ended. */
  onVoted?(txn: TxnId, beganAt: Millis, endedAt: Millis): void;
};

type Counting = {
  count: Count;
  settler: NodeId;
  /** The epoch of `settler` when the vote began. */
  epoch: number;
  at: Millis;
  until: Millis;
  then: Then;
  isAtStore: boolean;
  isBatch: boolean;
  isGivenUp?: true;
  /** The replicas that have prepared the transaction, or still may. */
  preparing: readonly NodeId[];
  /** Is set while the abort has no record. It ends the transaction as not begun, or else as unknown. */
  finish?: (isUnprepared: boolean) => void;
};
/** One that was aborted before all had voted: each late promise is told so, else it would hold its keys until it asks. */
type Late = { silent: readonly NodeId[]; decision: Decide; until: Millis };

const LATE_MS = 5000;

/** What the program is told after its transaction was given up. */
function ended(end: End, why: Why): End {
  // Only the replica knows of newer ids, after which the next one has to sort.
  return end?.standing.state === "expired" && why.code === "expired" ? { standing: { state: "aborted", why } } : end;
}

/** VOTE2. No node has a record of the id, so a repetition could commit. Only the id of a batch is never sent again. */
function unrecorded({ isBatch }: Counting, why: Why, refused: Why): End {
  if (isBatch) return { standing: { state: "aborted", why } };
  return { standing: { state: "unseen" }, refused: why.code === "disk-full" ? why : refused };
}

export class VoteCounter {
  readonly #options: VoteCounterOptions;
  readonly #open = new PassingMap<TxnId, Counting>();
  readonly #late = new Map<TxnId, Late>();
  /** How long the votes on transactions took, by the coordinator that would have led them. */
  readonly phases = new Map<NodeId, { vote: Buckets; decision: Buckets }>();

  constructor(options: VoteCounterOptions) {
    this.#options = options;
  }

  /** Transactions under way. */
  get size(): number {
    return this.#open.size;
  }

  get deadlines(): Millis[] {
    return [...this.#open.values()].map(({ until }) => until);
  }

  /** Runs a transaction. `settler` is the coordinator of its id. */
  count(request: Counted, settler: NodeId): Promise<End | "read"> {
    return new Promise((resolve) => this.run(request, settler, resolve));
  }

  /** The same with a callback, because the simulator cannot wait for a `Promise`. */
  run(request: Counted, settler: NodeId, then: Then): void {
    const { replicas, clock, post } = this.#options;
    const prepare = requestOf(request, replicas, settler, clock.now());
    this.#begin(request, settler, then, replicas);
    for (const node of replicas) post(node, prepare);
  }

  /** JOINT2. Gives up a transaction that a replica has refused among others. None has promised it by itself. */
  refuse(request: Counted, settler: NodeId, why: Why, then: (end: End) => void): void {
    this.#giveUp(this.#begin(request, settler, then as Then, []), why, true);
  }

  #begin(
    { txn, deadlineMs, decider, parts }: Counted,
    settler: NodeId,
    then: Then,
    silent: readonly NodeId[],
  ): Counting {
    const at = this.#options.clock.now();
    const count = { txn, silent, yes: [], position: 0 };
    const isAtStore = decider !== undefined;
    const isBatch = parts !== undefined;
    const epoch = this.#options.epochOf(settler);
    const counting = { count, settler, epoch, at, until: at + deadlineMs, then, isAtStore, isBatch, preparing: silent };
    this.#open.set(txn, counting);
    return counting;
  }

  hear(voter: NodeId, ballot: VoteReport): void {
    const counting = this.#open.get(ballot.txn);
    if (counting && ballot.vote !== "yes") counting.preparing = counting.preparing.filter((node) => node !== voter);
    if (!counting || this.#late.has(ballot.txn)) return this.#hearLate(voter, ballot);
    if (!counting.count.silent.includes(voter)) return;
    const { vote, why = unavailable(voter, `${voter} voted no`), unfit } = ballot;
    if (vote === "no") return this.#lose(counting, voter, why, true, unfit);
    const next = counted(counting.count, voter, ballot);
    counting.count = next;
    if (next.silent.length === 0 && !counting.isGivenUp) this.#end(counting);
  }

  /** One that has voted has promised. The others will not vote any more. */
  onPeerDown(node: NodeId): void {
    for (const counting of [...this.#open.values()]) {
      if (!counting.count.silent.includes(node)) continue;
      this.#lose(counting, node, unavailable(node, `${node} went down before it voted`), false);
    }
  }

  /** To be called often: gives up what is late. */
  look(now: Millis): void {
    for (const counting of [...this.#open.values()]) {
      const { silent } = counting.count;
      if (counting.finish) this.#finishUnrecorded(counting, now);
      if (counting.isGivenUp || now < counting.until) continue;
      this.#giveUp(counting, unavailable(silent[0] ?? "", `${silent.join(", ")} did not vote in time`), false);
    }
    for (const [txn, { until }] of this.#late) if (now >= until) this.#late.delete(txn);
  }

  /** Ends all as if nobody had answered. */
  close(): void {
    const open = [...this.#open.values()];
    this.#open.clear();
    for (const { then } of open) then(undefined);
  }

  /** All have voted. */
  #end(counting: Counting): void {
    const { count, then, isAtStore } = counting;
    const { txn, position, yes } = count;
    if ((yes.length > 0 || isAtStore) && !isComplete(count, this.#options.replicas)) {
      return this.#giveUp(
        counting,
        unavailable(yes[0] ?? "", "the replicas disagree about what the transaction writes"),
        false,
      );
    }
    this.#open.delete(txn);
    if (yes.length === 0) return then("read");
    this.#measure(counting, true);
    if (!isAtStore) this.#tell(yes, decisionOf(count));
    then({ standing: { state: "committed", ...(position > 0 && { position }) } });
  }

  /** This node will not promise it. */
  #lose(counting: Counting, node: NodeId, why: Why, isRefused: boolean, unfit?: readonly Unfit[]): void {
    counting.count = { ...counting.count, silent: counting.count.silent.filter((other) => other !== node) };
    if (!counting.isGivenUp) this.#giveUp(counting, why, isRefused, unfit);
  }

  /** `isRefused`: a replica has said no, and is never asked again. */
  #giveUp(counting: Counting, why: Why, isRefused: boolean, unfit?: readonly Unfit[]): void {
    const { clock, giveUp } = this.#options;
    const { txn } = counting.count;
    counting.isGivenUp = true;
    this.#measure(counting, false);
    // STORE1. Without a commit in the store there is none.
    if (counting.isAtStore) {
      this.#open.delete(txn);
      this.#abort(counting, why);
      return counting.then({ standing: { state: "aborted", why } });
    }
    // It cannot commit any more, so the keys are freed at once. The program hears of it when the abort is on disk.
    if (isRefused) this.#abort(counting, why);
    giveUp({ txn, gaveUp: why, epoch: counting.epoch }, Math.max(0, counting.until - clock.now()), (end) => {
      const finish = (result: End): void => {
        if (this.#open.delete(txn)) counting.then(result && unfit ? { ...result, unfit: [...unfit] } : result);
      };
      const refused = end?.refused;
      if (refused && !isRefused) return finish(undefined);
      if (refused) {
        counting.finish = (isUnprepared) =>
          finish(isUnprepared ? unrecorded(counting, why, refused) : { standing: { state: "undecided" }, refused });
        return this.#finishUnrecorded(counting);
      }
      if (end?.standing.state === "aborted" && !isRefused && this.#open.has(txn)) {
        this.#abort(counting, why);
        // A replica that has stalled must find the abort before the next prepare, which would otherwise conflict with this one.
        this.#tell(counting.count.silent, decisionOf(counting.count, why));
      }
      finish(ended(end, why));
    });
  }

  /**
   * VOTE2. The disk of the coordinator is too full for the abort. A no vote is on no disk either, and its replica may be removed.
   * So this send has certainly failed only if no replica has prepared.
   */
  #finishUnrecorded({ count, preparing, finish, until }: Counting, now = this.#options.clock.now()): void {
    const { silent = [] } = this.#late.get(count.txn) ?? {};
    const mayAllRefuse = now < until && preparing.every((node) => silent.includes(node));
    if (preparing.length === 0 || !mayAllRefuse) finish?.(preparing.length === 0);
  }

  /** The phases as a coordinator has them. The promises are on disk, so to decide takes no time. */
  #measure({ count, settler, at }: Counting, isCommitted: boolean): void {
    const phases = this.phases.get(settler) ?? { vote: new Buckets(), decision: new Buckets() };
    this.phases.set(settler, phases);
    const now = this.#options.clock.now();
    phases.vote.add(now - at);
    this.#options.onVoted?.(count.txn, at, now);
    if (isCommitted) phases.decision.add(0);
  }

  #abort({ count }: Counting, why: Why): void {
    const { silent, yes, txn } = count;
    const decision = decisionOf(count, why);
    this.#tell(yes, decision);
    if (silent.length > 0) this.#late.set(txn, { silent, decision, until: this.#options.clock.now() + LATE_MS });
  }

  #hearLate(voter: NodeId, { txn, vote }: VoteReport): void {
    const late = this.#late.get(txn);
    if (!late?.silent.includes(voter)) return;
    if (vote === "yes") this.#tell([voter], late.decision);
    late.silent = late.silent.filter((node) => node !== voter);
    if (late.silent.length === 0) this.#late.delete(txn);
    const counting = this.#open.get(txn);
    if (counting) this.#finishUnrecorded(counting);
  }

  #tell(nodes: readonly NodeId[], decision: Decide): void {
    for (const node of nodes) this.#options.post(node, decision);
  }
}

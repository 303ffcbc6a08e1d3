/**
 * Ballots: transactions that wait for the votes of people, and their answers.
 *
 * A ballot is withdrawn when its transaction has ended, or its node or coordinator is down. One without an answer
 * becomes a no shortly before the coordinator gives up, so that the client is told the reason.
 */

import { PassingMap } from "../../../actors/collections/passing-map.js";
import { payloadOf } from "../../../actors/data/operations.js";
import { type Validator, validatorText } from "../../../actors/data/validator.js";
import type { Consider, VerdictReport } from "../../../actors/message.js";
import type { Millis, NodeId, TxnId } from "../../../actors/transaction.js";
import type { Ballot, Cast } from "../../api/cluster/ballots.js";
import { AyesError, UNANSWERED } from "../../api/errors.js";
import { transactionOf } from "../../encoding/batch-ids.js";
import { type Clock, dateBy } from "../../nodes/clock.js";
import { Bounded } from "../../support/bounded-map.js";
import { checkFlag, checkReason } from "../../validation/requests.js";
import { checkId } from "../../validation/transactions.js";
import { checkVoter } from "../../validation/validators.js";
import { proposalOf } from "./proposal.js";

export type BallotBoxOptions = {
  shape: { coordinators: readonly NodeId[]; replicas: readonly NodeId[] };
  clock: Clock;
  tell(node: NodeId, verdict: VerdictReport): void;
  /** The rule for the votes of a node. */
  ruling(node: NodeId): Validator;
};

/** A transaction that this program runs, perhaps several times at once under one id. */
type Run = { times: number; since: Millis };
type Waiting = {
  question: Consider;
  node: NodeId;
  /** By the time of the day. */
  askedAt: Millis;
  deadlineAt: Millis;
};

/** Limits: ballots, and characters of their keys and values. */
const LIMIT = 1000;
const LIMIT_CHARACTERS = 64 * 1024 * 1024;
/** How long before the coordinator gives up a ballot becomes a no. For a short deadline it is a part of that. */
const AHEAD_MS = 1000;
const AHEAD_PART = 0.2;
const SWEEP_MS = 50;
const REMEMBERED = 1000;

export class BallotBox {
  readonly #options: BallotBoxOptions;
  readonly #runs = new PassingMap<TxnId, Run>();
  readonly #waiting = new Map<string, Waiting>();
  /** Why a ballot is over, for late answers. */
  readonly #over = new Bounded<string>(REMEMBERED);
  #characters = 0;
  #sweeper: NodeJS.Timeout | undefined;

  constructor(options: BallotBoxOptions) {
    this.#options = options;
  }

  /** To be called when a transaction begins. People can vote on it until it ends. */
  begin(txn: TxnId): void {
    const run = this.#runs.get(txn);
    if (run) run.times += 1;
    else this.#runs.set(txn, { times: 1, since: this.#options.clock.now() });
  }

  end(txn: TxnId): void {
    const run = this.#runs.get(txn);
    if (!run) return;
    run.times -= 1;
    if (run.times > 0) return;
    this.#runs.delete(txn);
    if (this.#waiting.size === 0) return;
    for (const node of this.#options.shape.replicas)
      this.#withdraw(nameOf(txn, node), "the transaction ended without this vote");
  }

  /** Takes a question from a node whose votes a person decides. */
  ask(question: Consider, node: NodeId): void {
    const { clock } = this.#options;
    const run = this.#runs.get(question.txn);
    if (!run) return;
    const size = sizeOf(question);
    if (this.#waiting.size >= LIMIT || this.#characters + size > LIMIT_CHARACTERS) {
      return this.#tell(
        question,
        node,
        false,
        `the person at ${node} could not be asked, because too many votes are already pending`,
      );
    }
    this.#withdraw(nameOf(question.txn, node), "the vote was requested again");
    const aheadMs = Math.min(AHEAD_MS, question.deadlineMs * AHEAD_PART);
    const deadlineAt = run.since + question.deadlineMs - aheadMs;
    this.#waiting.set(nameOf(question.txn, node), { question, node, askedAt: dateBy(clock), deadlineAt });
    this.#characters += size;
    this.#sweeper ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  /** Lists the open ballots, oldest first. Throws unless `node` is one that votes. */
  list(node?: unknown): Ballot[] {
    const { clock, shape } = this.#options;
    const voter = node === undefined ? undefined : checkVoter(node, shape);
    const waiting = [...this.#waiting.values()].filter((ballot) => voter === undefined || ballot.node === voter);
    return waiting.map(({ question, node: asked, askedAt, deadlineAt }) => {
      const leftMs = Math.max(0, Math.round(deadlineAt - clock.now()));
      return {
        ...proposalOf(question, asked),
        askedAt: Math.round(askedAt),
        deadlineAt: Math.round(deadlineAt + (clock.stepMs ?? 0)),
        leftMs,
      };
    });
  }

  /** Answers a ballot. Throws `not-waiting` if it is not open, and for bad input. */
  cast(txn: unknown, node: unknown, yes: unknown, reason?: unknown): Cast {
    const [id, voter] = [transactionOf(checkId(txn, "txn")), checkVoter(node, this.#options.shape)];
    const [vote, said] = [checkFlag(yes, "yes") ? "commit" : "abort", checkReason(reason)] as const;
    const ballot = this.#waiting.get(nameOf(id, voter));
    if (!ballot) throw new AyesError("not-waiting", this.#whyNot(id, voter), { node: voter });
    this.#withdraw(nameOf(id, voter), `${voter} has already voted ${vote}`);
    const answer = vote === "commit" ? "yes" : "no";
    this.#tell(ballot.question, voter, vote === "commit", said ?? `the person at ${voter} voted ${answer}`);
    return { txn: id, node: voter, vote, ...(said !== undefined && { reason: said }) };
  }

  /** Reports that a node is up or down. The ballots of one that is down are withdrawn. */
  peer(node: NodeId, up: boolean): void {
    if (up) return;
    for (const [name, ballot] of this.#waiting) {
      if (ballot.node === node) this.#withdraw(name, `${node} went down, which cancelled the vote`);
      else if (ballot.question.coordinator === node) this.#withdraw(name, `its coordinator ${node} went down`);
    }
  }

  close(): void {
    clearInterval(this.#sweeper);
    this.#waiting.clear();
  }

  #sweep(): void {
    const now = this.#options.clock.now();
    for (const [name, { question, node, deadlineAt }] of this.#waiting) {
      if (now < deadlineAt) continue;
      const reason = `the person at ${node} ${UNANSWERED}`;
      this.#withdraw(name, reason);
      this.#tell(question, node, false, reason);
    }
  }

  #withdraw(name: string, why: string): void {
    const ballot = this.#waiting.get(name);
    if (!ballot) return;
    this.#waiting.delete(name);
    this.#characters -= sizeOf(ballot.question);
    this.#over.set(name, why);
    if (this.#waiting.size > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  #whyNot(txn: TxnId, node: NodeId): string {
    const known = this.#over.get(nameOf(txn, node));
    if (known !== undefined) return `transaction ${txn} is not waiting for a vote from ${node}: ${known}`;
    const ruling = this.#options.ruling(node);
    const isPerson = ruling.rule === "person";
    return isPerson
      ? `transaction ${txn} is not waiting for a vote from ${node}`
      : `${node} does not take manual votes: its validator is ${validatorText(ruling)}`;
  }

  #tell({ txn, attempt }: Consider, node: NodeId, yes: boolean, detail: string): void {
    this.#options.tell(node, { kind: "verdict", txn, attempt, yes, detail });
  }
}

function nameOf(txn: TxnId, node: NodeId): string {
  return `${node} ${txn}`;
}

function sizeOf({ operations, checks }: Consider): number {
  let size = 0;
  for (const operation of operations) size += operation.key.length + (payloadOf(operation)?.length ?? 0);
  for (const check of checks)
    size += ("key" in check ? check.key.length : 0) + ("value" in check ? check.value.length : 0);
  return size;
}

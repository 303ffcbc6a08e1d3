/**
 * Holds the messages that arrive at a node, and a turn before its commit, while a person steps through transactions.
 *
 * Messages of one source keep their order, as on a link. What is not held passes: other transactions, reads, and the
 * failure detector. When a source goes down, what is held of it is lost, as in a network.
 */

import type { Envelope, Message } from "../../../actors/message.js";
import type { Output } from "../../../actors/protocol.js";
import type { Address, Millis, NodeId } from "../../../actors/transaction.js";
import type { StepPlan } from "../../api/cluster/stepping.js";

/**
 * A held message or commit, numbered within this incarnation of the node. `after`: the number of one that has to go
 * first.
 */
export type HeldHere = { number: number; at: Millis; after?: number } & (
  | { kind: "message"; source: Address; body: Message }
  | { kind: "commit"; output: Output }
);

type HeldMessage = { number: number; at: Millis; envelope: Envelope };

/** The messages of the protocols between nodes, and how a client begins a transaction. */
const HELD: ReadonlySet<Message["kind"]> = new Set([
  ...(["begin", "prepare", "vote", "decide", "undecided", "ack", "inquire", "claim"] as const),
  ...(["precommit", "precommit-ack", "state-request", "state-report", "consult", "recovering"] as const),
]);

export class SteppingGate {
  #plan: StepPlan | undefined;
  #messages: HeldMessage[] = [];
  #turn: { number: number; at: Millis; output: Output } | undefined;
  #number = 0;

  /** Whether there is a plan, so that messages may be held. */
  get closed(): boolean {
    return this.#plan !== undefined;
  }

  /** Whether a turn is held before its commit. */
  get detains(): boolean {
    return this.#turn !== undefined;
  }

  /** Changes the plan. Returns what is not held any more, in order. */
  follow(plan: StepPlan | undefined): Envelope[] {
    this.#plan = plan;
    if (this.#turn && !this.#isMeant(this.#turn.output)) this.#turn = undefined;
    const isFree = ({ envelope }: HeldMessage) => !envelope.bodies.some((body) => this.#holds(body));
    const free = this.#messages.filter(isFree);
    this.#messages = this.#messages.filter((held) => !isFree(held));
    return free.map(({ envelope }) => envelope);
  }

  /** Keeps those messages of an envelope that are to be held, and returns the rest. */
  keep(envelope: Envelope): Envelope {
    if (this.#plan === undefined) return envelope;
    const passing: Message[] = [];
    for (const body of envelope.bodies) {
      if (!this.#holds(body)) passing.push(body);
      else this.#messages.push({ number: this.#next(), at: Date.now(), envelope: { ...envelope, bodies: [body] } });
    }
    return { ...envelope, bodies: passing };
  }

  /** Holds a turn with this output before its commit, if the plan says so. */
  detain(output: Output): boolean {
    if (this.#plan === undefined || !this.#isMeant(output)) return false;
    this.#turn = { number: this.#next(), at: Date.now(), output };
    return true;
  }

  /** Drops the messages of a source that is down. */
  lose(source: NodeId): void {
    this.#messages = this.#messages.filter(({ envelope }) => envelope.source !== source);
  }

  /** All that is held, messages first, oldest first. */
  held(): HeldHere[] {
    const firsts = new Map<Address, number>();
    const messages = this.#messages.map(({ number, at, envelope }): HeldHere => {
      const { source, bodies } = envelope;
      const after = this.#turn?.number ?? firsts.get(source);
      if (!firsts.has(source)) firsts.set(source, number);
      const body = bodies[0] as Message;
      return { number, at, kind: "message", source, body, ...(after !== undefined && { after }) };
    });
    return this.#turn ? [...messages, { kind: "commit", ...this.#turn }] : messages;
  }

  /** Lets one go. Returns the message with this number, or nothing for a turn. */
  let(number: number): Envelope | undefined {
    if (this.#turn?.number === number) this.#turn = undefined;
    const held = this.#messages.find((message) => message.number === number);
    this.#messages = this.#messages.filter((message) => message !== held);
    return held?.envelope;
  }

  /** Discards a held message. Returns false if no message has this number. */
  drop(number: number): boolean {
    return this.#turn?.number !== number && this.let(number) !== undefined;
  }

  #holds(body: Message): boolean {
    if (this.#plan === undefined || !HELD.has(body.kind)) return false;
    return this.#plan.txn === undefined || ("txn" in body && body.txn === this.#plan.txn);
  }

  /** Whether the output forces a record of a transaction that is stepped through. */
  #isMeant({ records, writes }: Output): boolean {
    if (this.#plan === undefined) return false;
    const { txn } = this.#plan;
    const concerned = records.filter(({ record }) => txn === undefined || ("txn" in record && record.txn === txn));
    return concerned.some(({ forced }) => forced) || (concerned.length > 0 && writes.length > 0);
  }

  #next(): number {
    this.#number += 1;
    return this.#number;
  }
}

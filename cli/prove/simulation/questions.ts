/** Matches answers to the questions of a simulated client: one at a time, each with a number and a time limit. */

import type { Envelope, Message, OutcomeReport, Values, VoteReport } from "../../../actors/message.js";
import type { Address, Millis, NodeId } from "../../../actors/transaction.js";
import type { SimulatedCluster } from "./cluster.js";

type Reply = OutcomeReport | Values;

export type Asker = {
  address: Address;
  /** How long it waits before it asks again, or gives up. */
  patienceMs: Millis;
};

/** `onStray` hears answers that come too late. */
type Hearers = { onStray(body: Reply): void; onVote(voter: NodeId, ballot: VoteReport): void };

export class Questions {
  readonly #asker: Asker;
  readonly #cluster: SimulatedCluster;
  /** Question under way: its number, and what to do with its answer. */
  #waiting: { request: number; onAnswer(body: Reply): void } | undefined;
  #request = 0;
  #seq = 0;

  constructor(asker: Asker, cluster: SimulatedCluster, hearers: Hearers) {
    this.#asker = asker;
    this.#cluster = cluster;
    cluster.join(asker.address, ({ source, bodies }: Envelope) => {
      for (const body of bodies) {
        if (body.kind === "vote") hearers.onVote(source, body);
        else if (body.kind === "outcome" || body.kind === "values") this.#receive(body, hearers.onStray);
      }
    });
  }

  /** Whether it waits for an answer, or for the time to go on. */
  get isWaiting(): boolean {
    return this.#waiting !== undefined;
  }

  /** Waits for nothing. */
  rest(): void {
    this.#waiting = undefined;
  }

  /** Waits for something else than an answer, until the next call. */
  wait(): void {
    this.#waiting = { request: 0, onAnswer: () => undefined };
  }

  pauseUntil(at: Millis, work: () => void): void {
    this.#cluster.agenda.add(at, work);
    this.wait();
  }

  ask<Body extends Reply>(
    node: NodeId,
    question: (request: number) => Message,
    onAnswer: (body: Body) => void,
    onLate: () => void,
  ): void {
    this.#request += 1;
    const request = this.#request;
    const waiting = { request, onAnswer: (body: Reply) => onAnswer(body as Body) };
    this.#waiting = waiting;
    // The plan names the replicas at its beginning. A real client reads from those that are members now.
    const body = question(request);
    const { replicas } = this.#cluster;
    this.send(body.kind === "read" && !replicas.includes(node) ? (replicas[0] ?? node) : node, body);
    this.#cluster.agenda.after(this.#asker.patienceMs, () => this.#waiting === waiting && onLate());
  }

  send(target: NodeId, body: Message): void {
    this.#seq += 1;
    const { address: source } = this.#asker;
    this.#cluster.network.send({ source, target, epoch: 1, seq: this.#seq, bodies: [body] });
  }

  #receive(body: Reply, onStray: (body: Reply) => void): void {
    if (this.#waiting && this.#waiting.request === body.request) this.#waiting.onAnswer(body);
    else onStray(body);
  }
}

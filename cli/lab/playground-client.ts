/** The playground's client that counts the votes. It runs the applications' `VoteCounter`, but holds its messages and can be killed. */

import type { Ask, Message } from "../../actors/message.js";
import type { Event, Outgoing } from "../../actors/protocol.js";
import type { Counted } from "../../actors/two-phase/variants/vote-count.js";
import type { Held } from "../../runtime/api/cluster/stepping.js";
import { type End, VoteCounter } from "../../runtime/cluster/commit/vote-counter.js";
import type { Supervisor } from "../../runtime/nodes/supervisor/supervisor.js";
import { PortTransport } from "../../runtime/nodes/transport/transport.js";
import { CLIENT } from "../diagram/causality.js";
import type { PlaygroundRecorder } from "./playground-recorder.js";

export type HeldMessage = Omit<Extract<Held, { kind: "message" }>, "says" | "at">;

const COORDINATOR = "c1";
/** The nodes number their held messages from 1, and a playground ends long before they reach this number. */
const FIRST_ID = 1_000_000;

export class PlaygroundClient {
  readonly #request: Counted;
  readonly #supervisor: Supervisor;
  readonly #recorder: PlaygroundRecorder;
  readonly #counter: VoteCounter;
  readonly #transport = new PortTransport(({ source, bodies }) => {
    for (const body of bodies) if (!this.#isDead) this.#inbox.push({ id: this.#nextId++, source, body });
  });
  readonly #outbox: Outgoing[] = [];
  #inbox: { id: number; source: string; body: Message }[] = [];
  /** The unanswered request that asks the coordinator to log an abort. */
  #givingUp: { body: Ask; onEnd(end: End): void } | undefined;
  #nextId = FIRST_ID;
  #turns = 0;
  #nowMs = 0;
  #isDead = false;

  constructor(request: Counted, supervisor: Supervisor, recorder: PlaygroundRecorder) {
    this.#request = request;
    this.#supervisor = supervisor;
    this.#recorder = recorder;
    this.#counter = new VoteCounter({
      replicas: recorder.nodes.filter((node) => node !== COORDINATOR),
      clock: { now: () => this.#nowMs },
      post: (target, body) => this.#outbox.push({ target, body }),
      epochOf: (node) => supervisor.children().find(({ spec }) => spec.self === node)?.epoch ?? 0,
      giveUp: (givenUp, _withinMs, onEnd) => {
        this.#givingUp = { body: { kind: "ask", request: 1, protocol: "2pc", settle: true, ...givenUp }, onEnd };
        this.#outbox.push({ target: COORDINATOR, body: this.#givingUp.body });
      },
    });
  }

  get held(): HeldMessage[] {
    return this.#inbox.map((message) => {
      const after = this.#inbox.find(({ id, source }) => source === message.source && id < message.id)?.id;
      return { ...message, kind: "message", node: CLIENT, txn: this.#request.txn, ...(after && { after }) };
    });
  }

  async begin(): Promise<void> {
    for (const node of this.#recorder.nodes) await this.onNodeUp(node);
    this.#counter.run(this.#request, COORDINATOR, () => undefined);
    this.#endTurn();
  }

  async onNodeUp(node: string): Promise<void> {
    await this.#supervisor.host(node)?.control.link(CLIENT, this.#transport.newLink(node));
    if (node === COORDINATOR && this.#givingUp) this.#outbox.push({ target: node, body: this.#givingUp.body });
    this.#endTurn();
  }

  onNodeDown(node: string): void {
    this.#inbox = this.#inbox.filter(({ source }) => source !== node);
    this.#counter.onPeerDown(node);
    this.#endTurn();
  }

  advance(ms: number): void {
    this.#nowMs += ms;
    this.#counter.look(this.#nowMs);
    this.#endTurn();
  }

  release(id: number): void {
    for (const { source, body } of this.#inbox.filter((message) => message.id === id)) {
      if (body.kind === "vote") this.#counter.hear(source, body);
      if (body.kind === "outcome" && body.standing.state !== "undecided") {
        this.#givingUp?.onEnd(body);
        this.#givingUp = undefined;
      }
      this.#endTurn([{ kind: "message", source, body }]);
    }
    this.drop(id);
  }

  drop(id: number): void {
    this.#inbox = this.#inbox.filter((message) => message.id !== id);
  }

  kill(): void {
    if (!this.#isDead) this.#recorder.observe({ kind: "life", life: { node: CLIENT, state: "held", at: 0 } });
    this.#isDead = true;
    this.#inbox = [];
  }

  /** Records what the client has received, and sends what its counter has posted. */
  #endTurn(inputs: Event[] = []): void {
    const messages = this.#outbox.splice(0);
    if (this.#isDead) return;
    const step = {
      node: CLIENT,
      epoch: 1,
      turn: ++this.#turns,
      at: 0,
      inputs,
      records: [],
      messages,
      keys: [],
      flushed: false,
    };
    this.#recorder.observe({ kind: "step", txn: this.#request.txn, step });
    for (const { target, body } of messages)
      this.#transport.send({ source: CLIENT, target, epoch: 1, seq: step.turn, bodies: [body] });
  }
}

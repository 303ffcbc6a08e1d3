/**
 * The mailbox of a node: what has arrived and waits for the next turn. It drops messages of an epoch that is over.
 *
 * Reports of the failure detector and messages come over different channels. An `exact` mailbox puts them in the right
 * order: messages of an incarnation come after the report that it is up, and none after the report that it is down.
 */

import type { Envelope } from "../../actors/message.js";
import type { Event } from "../../actors/protocol.js";
import type { Address, NodeId } from "../../actors/transaction.js";

/** Beyond so many messages, those of clients are dropped: they will ask again. */
const CAPACITY = 100_000;

export class Mailbox {
  #events: Event[] = [];
  /** The newest known incarnation of each source. */
  readonly #epochs = new Map<Address, number>();
  #nodes: ReadonlySet<Address>;
  readonly #self: NodeId;
  readonly #exact: boolean;
  /** The nodes whose newest incarnation is up. */
  readonly #up = new Set<NodeId>();
  /** Envelopes that came before the report that their source is up. */
  #early: Envelope[] = [];

  /** Messages of `nodes` are never dropped for lack of room. The failure detector speaks of all but `self`. */
  constructor(nodes: Iterable<NodeId>, self: NodeId, exact: boolean) {
    this.#nodes = new Set(nodes);
    this.#self = self;
    this.#exact = exact;
  }

  isNode(address: Address): boolean {
    return this.#nodes.has(address);
  }

  /** False when the envelope was dropped. */
  push(envelope: Envelope): boolean {
    const { source, epoch, bodies } = envelope;
    const known = this.#epochs.get(source) ?? 0;
    if (epoch < known) return false;
    if (this.#exact && this.#nodes.has(source) && source !== this.#self) {
      if (epoch > known) this.#early.push(envelope);
      if (epoch > known || !this.#up.has(source)) return false;
    }
    this.#epochs.set(source, epoch);
    if (this.#events.length >= CAPACITY && !this.#nodes.has(source)) return false;
    for (const body of bodies) {
      if (body.kind === "enroll") this.#nodes = new Set(body.nodes);
      this.#events.push({ kind: "message", source, body });
    }
    return true;
  }

  /**
   * Puts a report of the failure detector in line with the messages. One about an earlier incarnation is dropped; one
   * without an epoch is only a suspicion, and passed on.
   */
  peer(node: NodeId, up: boolean, epoch?: number): void {
    if (!this.#exact || epoch === undefined) this.#events.push({ kind: "peer", node, up, epoch: epoch ?? 0 });
    else if (epoch >= (this.#epochs.get(node) ?? 0)) this.#learn(node, up, epoch);
  }

  #learn(node: NodeId, up: boolean, epoch: number): void {
    const known = this.#epochs.get(node) ?? 0;
    if (epoch > known && this.#up.has(node)) this.#events.push({ kind: "peer", node, up: false, epoch: known });
    this.#epochs.set(node, epoch);
    this.#events.push({ kind: "peer", node, up, epoch });
    if (up) this.#up.add(node);
    else this.#up.delete(node);
    const early = this.#early.filter(({ source }) => source === node);
    this.#early = this.#early.filter(({ source, epoch: later }) => source !== node || later > epoch);
    for (const envelope of early) if (envelope.epoch === epoch) this.push(envelope);
  }

  /** The oldest events, at most `limit`. */
  take(limit: number): Event[] {
    if (this.#events.length <= limit) {
      const all = this.#events;
      this.#events = [];
      return all;
    }
    return this.#events.splice(0, limit);
  }

  get size(): number {
    return this.#events.length;
  }
}

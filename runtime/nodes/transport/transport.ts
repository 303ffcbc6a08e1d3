/** The links of a node: what every kind of link does, links between threads, and faulty links for tests. */

import { MessageChannel, type MessagePort } from "node:worker_threads";
import type { Envelope } from "../../../actors/message.js";
import type { Address, Millis } from "../../../actors/transaction.js";
import { hearFrom, PortSender } from "./port.js";

/**
 * Delivers each envelope at most once and those of one link in order, or loses it: the protocols send again. What was
 * sent before a crash of the sender may arrive.
 */
export interface Transport {
  send(envelope: Envelope): void;
  close(): void;
}

export type Deliver = (envelope: Envelope) => void;

/** Links between threads of one process: a `MessagePort` for each peer. */
export class PortTransport implements Transport {
  readonly #links = new Map<Address, PortSender>();
  readonly #deliver: Deliver;

  constructor(deliver: Deliver) {
    this.#deliver = deliver;
  }

  /** Takes the port to `peer`, in place of the one to its last incarnation. */
  link(peer: Address, port: MessagePort): void {
    this.#links.get(peer)?.close();
    this.#links.set(peer, new PortSender(port));
    hearFrom(port, this.#deliver);
  }

  /** Makes a link to a peer that starts, and returns the peer's end. */
  newLink(peer: Address): MessagePort {
    const { port1, port2 } = new MessageChannel();
    this.link(peer, port1);
    return port2;
  }

  send(envelope: Envelope): void {
    this.#links.get(envelope.target)?.send(envelope);
  }

  close(): void {
    for (const port of this.#links.values()) port.close();
    this.#links.clear();
  }
}

/** The fault of one link: `cut` loses everything. */
export type LinkFault = { cut: boolean; delayMs: Millis };
/** The faulty links, by peer. */
export type LinkFaults = Readonly<Record<Address, LinkFault>>;

/** Makes links faulty on purpose: what is sent over them is lost or late. */
export class FaultyTransport implements Transport {
  readonly #inner: Transport;
  #faults: LinkFaults | undefined;
  /** Envelopes that are late, for each peer in order. */
  readonly #late = new Map<Address, Envelope[]>();

  constructor(inner: Transport, faults: LinkFaults = {}) {
    this.#inner = inner;
    this.setFaults(faults);
  }

  /** Replaces all faults. What is late already stays late. */
  setFaults(faults: LinkFaults): void {
    this.#faults = Object.keys(faults).length > 0 ? faults : undefined;
  }

  send(envelope: Envelope): void {
    const fault = this.#faults?.[envelope.target];
    const late = this.#late.get(envelope.target) ?? [];
    if (fault?.cut) return;
    if (!fault?.delayMs && late.length === 0) return this.#inner.send(envelope);
    late.push(envelope);
    this.#late.set(envelope.target, late);
    setTimeout(() => this.#arrive(late), fault?.delayMs ?? 0).unref();
  }

  close(): void {
    this.#late.clear();
    this.#inner.close();
  }

  /** Delivers the first envelope that waits, whichever timer rings. */
  #arrive(late: Envelope[]): void {
    const envelope = late.shift();
    if (envelope && this.#late.get(envelope.target) === late) this.#inner.send(envelope);
  }
}

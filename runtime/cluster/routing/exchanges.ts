/** The requests to nodes that wait for an answer. Each has a number, which the answers repeat, and a deadline. */

import { PassingMap } from "../../../actors/collections/passing-map.js";
import type { Answer, Ask, Begin, Follow, Read } from "../../../actors/message.js";
import type { Millis, NodeId } from "../../../actors/transaction.js";
import type { Outbox, Responders } from "./outbox.js";

/** A client waits this much longer than the node, so that the node's own timeout arrives first. */
const GRACE_MS = 1000;

export type Request = Omit<Begin, "request"> | Omit<Ask, "request"> | Omit<Read, "request"> | Omit<Follow, "request">;

/**
 * `up` and `down` are about the node that was asked. `silence` repeats while that node sends nothing to anybody. `timeout` is
 * the last event of an exchange.
 */
export type ExchangeEvent =
  { kind: "answer"; answer: Answer; source: NodeId } | { kind: "up" | "down" | "silence" | "reminder" | "timeout" };

/** One request with its repetitions. The caller sends, reads the events in order, and ends the exchange. */
export class Exchange {
  readonly #number: number;
  readonly #exchanges: Exchanges;
  readonly #events: ExchangeEvent[] = [];
  #reader: ((event: ExchangeEvent) => void) | undefined;
  readonly until: Millis;
  /** The node that was asked last. While it is undefined, the start of any node is reported. */
  node: NodeId | undefined;
  /** When that node was asked, in ticks of `Responders`. */
  askedAt = 0;

  constructor(exchanges: Exchanges, number: number, until: Millis) {
    this.#exchanges = exchanges;
    this.#number = number;
    this.until = until;
  }

  /** Asks a node, and watches that node from now on. An answer from an earlier node still counts. */
  send(node: NodeId, request: Request): void {
    this.node = node;
    this.askedAt = this.#exchanges.responders.now;
    this.sendCopy(node, request);
  }

  /** Asks a node without watching it. */
  sendCopy(node: NodeId, request: Request): void {
    const body = { request: this.#number, ...request };
    if (body.kind === "begin") this.#exchanges.outbox.post(node, body);
    else this.#exchanges.outbox.query(node, body);
  }

  next(): ExchangeEvent | Promise<ExchangeEvent> {
    return (
      this.#events.shift() ??
      new Promise((resolve) => {
        this.#reader = resolve;
      })
    );
  }

  remindIn(ms: Millis): void {
    setTimeout(() => this.notify({ kind: "reminder" }), ms).unref();
  }

  end(): void {
    this.#exchanges.remove(this.#number);
  }

  notify(event: ExchangeEvent): void {
    const reader = this.#reader;
    this.#reader = undefined;
    if (reader) reader(event);
    else this.#events.push(event);
  }
}

export class Exchanges {
  readonly outbox: Outbox;
  readonly responders: Responders;
  readonly #open = new PassingMap<number, Exchange>();
  #last = 0;
  #isClosed = false;

  constructor(outbox: Outbox, responders: Responders) {
    this.outbox = outbox;
    this.responders = responders;
  }

  get size(): number {
    return this.#open.size;
  }

  get deadlines(): Millis[] {
    return [...this.#open.values()].map(({ until }) => until);
  }

  begin(until: Millis): Exchange {
    this.#last += 1;
    const exchange = new Exchange(this, this.#last, until + GRACE_MS);
    if (this.#isClosed) exchange.notify({ kind: "timeout" });
    else this.#open.set(this.#last, exchange);
    return exchange;
  }

  remove(number: number): void {
    this.#open.delete(number);
    this.outbox.withdraw(number);
  }

  onAnswer(answer: Answer, source: NodeId): void {
    this.#open.get(answer.request)?.notify({ kind: "answer", answer, source });
  }

  onPeer(node: NodeId, isUp: boolean): void {
    for (const exchange of this.#open.values()) {
      if (exchange.node === node || (isUp && exchange.node === undefined))
        exchange.notify({ kind: isUp ? "up" : "down" });
    }
  }

  /** Reports the timeouts and the silent nodes. */
  sweep(now: Millis): void {
    for (const [number, exchange] of this.#open) {
      const { node, until, askedAt } = exchange;
      if (now >= until) {
        this.remove(number);
        exchange.notify({ kind: "timeout" });
      } else if (node !== undefined && this.responders.isQuiet(node, askedAt)) exchange.notify({ kind: "silence" });
    }
  }

  /** Every exchange times out, also one that begins later. */
  close(): void {
    this.#isClosed = true;
    this.sweep(Number.POSITIVE_INFINITY);
  }
}

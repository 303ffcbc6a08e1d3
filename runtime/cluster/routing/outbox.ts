/**
 * Sends the questions of clients to the nodes, and notices which nodes do not answer. All questions of one turn of the
 * event loop leave as one envelope for each node.
 */

import type { Answer, Message } from "../../../actors/message.js";
import type { Millis, NodeId } from "../../../actors/transaction.js";
import type { Transport } from "../../nodes/transport/transport.js";
import { BACKLOG_BYTES, Backlogs, bytesOf, type Query } from "./backlogs.js";

export type OutboxOptions = {
  address: string;
  epoch: number;
  transport: Transport;
  /** The nodes that get the writes of a `begin` for this leader. */
  reached(leader: NodeId): readonly NodeId[];
  flushMsOf(node: NodeId): Millis;
};

/** The queries for one node that wait for room in its backlog, by their request numbers. */
type Held = { queries: Map<number, Query>; bytes: number };

const HELD_BYTES = 2 * BACKLOG_BYTES;

export class Outbox {
  readonly backlogs: Backlogs;
  /** Reads and lookups of outcomes have their own backlogs, so that neither they nor the writes can starve the others. */
  readonly #queries: Backlogs;
  readonly #held = new Map<NodeId, Held>();
  readonly #options: OutboxOptions;
  #batches = new Map<NodeId, Message[]>();
  #seq = 0;

  constructor(options: OutboxOptions) {
    this.#options = options;
    const probe = (node: NodeId, body: Message): void => this.#queue(node, body);
    this.backlogs = new Backlogs(probe, options.flushMsOf);
    this.#queries = new Backlogs(probe, () => 0, "queries");
  }

  post(node: NodeId, body: Message): void {
    this.#queue(node, body);
    if (body.kind === "prepare") this.backlogs.add([node], body);
    else if (body.kind === "begin") this.backlogs.add(this.#options.reached(node), body);
  }

  /** Sends a query as soon as the node has room for it. Until then, `withdraw` can take the query back. */
  query(node: NodeId, query: Query): void {
    if (this.#queries.full.has(node)) {
      this.#unhold(node, query.request);
      const held = this.#held.getOrInsertComputed(node, () => ({ queries: new Map(), bytes: 0 }));
      held.queries.set(query.request, query);
      held.bytes += bytesOf(query);
    } else {
      this.#queue(node, query);
      this.#queries.add([node], query);
    }
  }

  /** Whether further reads for this node must be refused. */
  isCrowded(node: NodeId): boolean {
    return (this.#held.get(node)?.bytes ?? 0) >= HELD_BYTES;
  }

  /** To be called when nobody waits for the answer to a request any more. */
  withdraw(request: number): void {
    if (this.#held.size > 0) for (const node of this.#held.keys()) this.#unhold(node, request);
  }

  onAnswer(answer: Answer, node: NodeId): void {
    this.backlogs.onAnswer(answer, node);
    this.#queries.onAnswer(answer, node);
    this.#sendHeld(node);
  }

  /** A node that ends loses its mailbox, and so also the queries that wait for that mailbox. */
  onPeer(node: NodeId, isUp: boolean): void {
    this.backlogs.clear(node);
    this.#queries.clear(node);
    if (isUp) this.#sendHeld(node);
    else this.#held.delete(node);
  }

  tick(ms: Millis): void {
    this.backlogs.tick(ms);
    this.#queries.tick(ms);
  }

  #sendHeld(node: NodeId): void {
    for (const query of this.#held.get(node)?.queries.values() ?? []) {
      if (this.#queries.full.has(node)) return;
      this.#unhold(node, query.request);
      this.query(node, query);
    }
  }

  #unhold(node: NodeId, request: number): void {
    const held = this.#held.get(node);
    const query = held?.queries.get(request);
    if (!held || !query) return;
    held.queries.delete(request);
    held.bytes -= bytesOf(query);
    if (held.queries.size === 0) this.#held.delete(node);
  }

  #queue(node: NodeId, body: Message): void {
    if (this.#batches.size === 0) setImmediate(() => this.#flush());
    const batch = this.#batches.get(node);
    if (batch) batch.push(body);
    else this.#batches.set(node, [body]);
  }

  #flush(): void {
    const { address, epoch, transport } = this.#options;
    const batches = this.#batches;
    this.#batches = new Map();
    for (const [target, bodies] of batches) {
      this.#seq += 1;
      transport.send({ source: address, target, epoch, seq: this.#seq, bodies });
    }
  }
}

/**
 * Looks after which a node counts as quiet. Time would not do: after a moment in which this program stood still,
 * answers may have arrived that are not read yet.
 */
const PATIENCE = 4;

/** Notes which nodes answer. One that is paused, or whose link is cut, is up and says nothing. */
export class Responders {
  readonly #heardAt = new Map<NodeId, number>();
  readonly #silent = new Set<NodeId>();
  /** The number of looks so far. */
  now = 0;

  /** To be called every 50 ms. */
  look(): void {
    this.now += 1;
  }

  heard(node: NodeId): void {
    this.#heardAt.set(node, this.now);
    this.#silent.delete(node);
  }

  /** Whether a node has said nothing for long since it was asked. One that answers others only takes its time. */
  isQuiet(node: NodeId, askedAt: number): boolean {
    return this.now - Math.max(askedAt, this.#heardAt.get(node) ?? 0) >= PATIENCE;
  }

  /** Prefers other nodes until this one says something. */
  avoid(node: NodeId): void {
    this.#silent.add(node);
  }

  /** The nodes that are not avoided; all of them when none is left. */
  preferred(nodes: readonly NodeId[]): readonly NodeId[] {
    const answering = nodes.filter((node) => !this.#silent.has(node));
    return answering.length > 0 ? answering : nodes;
  }
}

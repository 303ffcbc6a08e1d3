/**
 * Sends the questions of clients to the nodes, and notices which nodes do not answer. All questions of one turn of the
 * event loop leave as one envelope for each node.
 */

import type { Message } from "../../../../actors/message.js";
import type { Millis, NodeId } from "../../../../actors/transaction.js";
import type { Transport } from "../../../nodes/transport/transport.js";
import { Backlogs } from "./backlogs.js";

export type OutboxOptions = {
  address: string;
  epoch: number;
  transport: Transport;
  /** The nodes that get the writes of a `begin` for this leader. */
  reached(leader: NodeId): readonly NodeId[];
  flushMsOf(node: NodeId): Millis;
};

/**
 * A node is deaf when it was sent so many questions, and has said nothing in so many looks since. Looks are counted,
 * not time: this program may have stood still.
 */
const UNHEARD_MOST = 1000;
const SILENT_LOOKS = 100;
/** A read counts once more for so many keys, so that large reads reach the limit at about 32 MiB. */
const KEYS_A_QUESTION = 32;

type Unheard = { count: number; looks: number };

export class Outbox {
  readonly backlogs: Backlogs;
  readonly #options: OutboxOptions;
  /** Questions to each node since its last message. */
  readonly #unheard = new Map<NodeId, Unheard>();
  #batches = new Map<NodeId, Message[]>();
  #seq = 0;

  constructor(options: OutboxOptions) {
    this.#options = options;
    this.backlogs = new Backlogs((node, probe) => this.#queue(node, probe), options.flushMsOf);
  }

  post(node: NodeId, body: Message): void {
    const unheard = this.#unheard.get(node) ?? { count: 0, looks: 0 };
    if (unheard.count === 0) this.#unheard.set(node, unheard);
    unheard.count += 1 + (body.kind === "read" ? Math.floor(body.keys.length / KEYS_A_QUESTION) : 0);
    this.#queue(node, body);
    if (body.kind === "prepare") this.backlogs.add([node], body);
    else if (body.kind === "begin") this.backlogs.add(this.#options.reached(node), body);
  }

  #queue(node: NodeId, body: Message): void {
    if (this.#batches.size === 0) setImmediate(() => this.#flush());
    const batch = this.#batches.get(node);
    if (batch) batch.push(body);
    else this.#batches.set(node, [body]);
  }

  /** To be called when a node has sent something, or has started again. */
  heard(node: NodeId): void {
    this.#unheard.delete(node);
  }

  /** To be called every 50 ms. */
  look(): void {
    for (const [node, unheard] of this.#unheard) {
      if (unheard.count < UNHEARD_MOST) continue;
      unheard.looks += 1;
      // A node that runs answers a probe, although all its requests may be waiting.
      if (unheard.looks === SILENT_LOOKS / 2) this.backlogs.probe(node);
    }
  }

  /** Whether questions to this node had better be refused: they would only pile up. */
  isDeaf(node: NodeId): boolean {
    return (this.#unheard.get(node)?.looks ?? 0) >= SILENT_LOOKS;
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

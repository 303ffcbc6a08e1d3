/** The questions of clients that nodes have not answered yet, each with a number and a time limit. */

import { PassingMap } from "../../../../actors/collections/passing-map.js";
import type { Answer } from "../../../../actors/message.js";
import type { Millis, NodeId } from "../../../../actors/transaction.js";
import type { Responders } from "./outbox.js";

/**
 * How much longer a client waits than a node, so that the node's answer comes first; two flushes more where disks are
 * slow.
 */
const GRACE_MS = 1000;

export type OpenQuestion = {
  /** The node that was asked; undefined when it is the next one that comes up. */
  node: NodeId | undefined;
  until: Millis;
  /** The look at which the node was asked last. */
  askedAt: number;
  onAnswer(body: Answer, node: NodeId): void;
  onLate(): void;
  onPeer(up: boolean): void;
  /** Called when the node has said nothing at all for some time. */
  onQuiet?(): void;
};

export type Handlers = Omit<OpenQuestion, "node" | "until" | "askedAt">;

export class OpenQuestions {
  readonly #responders: Responders;
  readonly #open = new PassingMap<number, OpenQuestion>();
  #last = 0;

  constructor(responders: Responders) {
    this.#responders = responders;
  }

  get size(): number {
    return this.#open.size;
  }

  get(request: number): OpenQuestion | undefined {
    return this.#open.get(request);
  }

  /** Returns its number. */
  add(node: NodeId, until: Millis, handlers: Handlers): number {
    this.#last += 1;
    this.#open.set(this.#last, { node, until: until + GRACE_MS, askedAt: this.#responders.now, ...handlers });
    return this.#last;
  }

  /** Ends a question once. */
  end(request: number, resolve: () => void): void {
    if (this.#open.delete(request)) resolve();
  }

  onPeer(node: NodeId, up: boolean): void {
    for (const question of [...this.#open.values()]) {
      if (question.node === node || (up && question.node === undefined)) question.onPeer(up);
    }
  }

  /** To be called often: ends what is late, and notices nodes that say nothing. */
  look(now: Millis): void {
    for (const [request, question] of this.#open) {
      const { node, until, askedAt } = question;
      if (now >= until) this.end(request, () => question.onLate());
      else if (node !== undefined && this.#responders.isQuiet(node, askedAt)) question.onQuiet?.();
    }
  }
}

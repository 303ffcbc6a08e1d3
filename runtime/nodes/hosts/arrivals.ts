/**
 * Orders what has waited for a node while it stood still: its disk was slow, or others had the processor.
 *
 * Links and the failure detector are separate channels, and a node finds what waits on several of them in no particular
 * order. Two things are about others, and have to come behind all that was sent before them: the report that a node is
 * down, since its last messages count; and the questions of participants in doubt, since a node that is asked before it
 * has voted gives the transaction up (CT2), though the request for its vote may wait beside the question.
 *
 * Questions may thus be overtaken by the next message of their sender. No answer rests on that order: a node answers by
 * its own log, and the one in doubt waits for the answer before it acts.
 */

import { setImmediate } from "node:timers/promises";
import type { Envelope, Message } from "../../../actors/message.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { Link } from "../../../actors/vouching/vouching.js";
import type { Loop } from "../loop.js";

const QUESTIONS: ReadonlySet<Message["kind"]> = new Set(["inquire", "consult", "state-request"]);

export class Arrivals {
  readonly #loop: Loop;

  constructor(loop: Loop) {
    this.#loop = loop;
  }

  receive(envelope: Envelope): void {
    if (envelope.bodies.some(({ kind }) => QUESTIONS.has(kind))) void this.#ask(envelope);
    else this.#loop.receive(envelope);
  }

  /** Reports that an incarnation of another node is up or has ended. Resolves when it was taken in. */
  async peer(node: NodeId, up: boolean, epoch: number, link?: Link): Promise<void> {
    await everythingElse();
    this.#loop.peer(node, up, epoch, link);
  }

  async #ask(question: Envelope): Promise<void> {
    await everythingElse();
    this.#loop.receive(question);
  }
}

/** Node runs `setImmediate` only when it has read every channel on which something waits. */
function everythingElse(): Promise<void> {
  return setImmediate();
}

/** Checks BACK1: the questions that a node repeats to a target which sends nothing back do not pile up there. */

import type { Message } from "../../../../actors/message.js";
import type { Address, Millis, NodeId } from "../../../../actors/transaction.js";
import { BACKOFF_ROUNDS, UNANSWERED_ROUNDS } from "../../../../actors/waits/backoff.js";
import type { JournalLine } from "../../../../runtime/api/cluster/journal.js";

/** How often each question was sent, and when the last one was sent that had used up its rounds. */
type Unanswered = { counts: Map<string, number>; surplusAt: Millis };

export class Repetitions {
  readonly #backoffMs: Millis;
  readonly #isWatched: (target: Address) => boolean;
  readonly #unanswered = new Map<NodeId, Map<Address, Unanswered>>();

  constructor(resendAfterMs: Millis, isWatched: (target: Address) => boolean) {
    this.#backoffMs = BACKOFF_ROUNDS * resendAfterMs;
    this.#isWatched = isWatched;
  }

  started(node: NodeId): void {
    this.#unanswered.delete(node);
  }

  /** Returns the violation of a turn. Only a turn that an alarm alone has caused counts, because others may answer a message. */
  check({ node, at, inputs, records, messages }: JournalLine): string | undefined {
    const targets = this.#unanswered.getOrInsertComputed(node, () => new Map<Address, Unanswered>());
    for (const event of inputs)
      if (event.kind !== "alarm") targets.delete("source" in event ? event.source : event.node);
    if (records.length > 0 || inputs.length !== 1 || inputs[0]?.kind !== "alarm") return undefined;
    const early = messages.find(
      ({ target, body }) =>
        "txn" in body && body.kind !== "outlive" && this.#isEarly(targets, target, questionOf(body), at),
    );
    return (
      early && `${node} repeats "${early.body.kind}" to ${early.target} without a backoff, although it gets no answer`
    );
  }

  #isEarly(targets: Map<Address, Unanswered>, target: Address, question: string, at: Millis): boolean {
    if (!this.#isWatched(target)) return false;
    const { counts, surplusAt } = targets.get(target) ?? { counts: new Map(), surplusAt: Number.NEGATIVE_INFINITY };
    const count = (counts.get(question) ?? 0) + 1;
    const isSurplus = count > UNANSWERED_ROUNDS + 1;
    targets.set(target, { counts: counts.set(question, count), surplusAt: isSurplus ? at : surplusAt });
    return isSurplus && at < surplusAt + this.#backoffMs;
  }
}

/** A node that is both a coordinator and a participant is asked in each role. */
function questionOf(body: Message & { txn: string }): string {
  return `${body.kind} ${body.txn} ${"role" in body ? body.role : ""}`;
}

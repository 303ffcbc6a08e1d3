/**
 * The journal of a node: one line for each turn, with what came in, was recorded and was sent. Without listeners it
 * costs nothing.
 */

import type { Message } from "../../../actors/message.js";
import type { Outgoing } from "../../../actors/protocol.js";
import type { Address } from "../../../actors/transaction.js";
import type { JournalLine } from "../../api/cluster/journal.js";

type Listener = { hear(line: JournalLine): void; whole: boolean };

export class Journal {
  #listeners: Listener[] = [];

  get listening(): boolean {
    return this.#listeners.length > 0;
  }

  /** Whether a listener runs turns again, which costs more. */
  get whole(): boolean {
    return this.#listeners.some(({ whole }) => whole);
  }

  /**
   * Calls `hear` for every turn until the returned function is called; with `whole` each line has what it takes to run
   * the turn again.
   */
  listen(hear: (line: JournalLine) => void, whole = false): () => void {
    const listener: Listener = { hear, whole };
    this.#listeners.push(listener);
    return () => {
      this.#listeners = this.#listeners.filter((other) => other !== listener);
    };
  }

  write(line: JournalLine): void {
    for (const { hear } of this.#listeners) hear(line);
  }
}

/** The messages of one turn. */
export function released(messages: readonly Outgoing[]): { target: Address; body: Message }[] {
  return messages.map(({ target, body }) => ({ target, body }));
}

/**
 * Slows the repeated questions to a node or a register that does not answer (BACK1). A node that hangs keeps all that is sent to
 * it, and must read all of it before it can work again.
 */

import type { Env, Outgoing, Output } from "../protocol.js";
import type { Address, Millis, TxnId } from "../transaction.js";

/** Rounds are counted instead of time, because the node that asks may have stood still itself. */
export const UNANSWERED_ROUNDS = 6;
/** The backoff as a multiple of `resendAfterMs`. It stays short, because nothing else shows that etcd or a link is back. */
export const BACKOFF_ROUNDS = 3;

/** `roundAt` is when the last round began. `asked` has the transactions that have had their turn during the backoff. */
type Unanswered = { rounds: number; roundAt: Millis; nextAt: Millis; asked: readonly TxnId[] };

export type BackoffSnapshot = [Address, Unanswered][];

export class Backoff {
  #unanswered = new Map<Address, Unanswered>();

  /** Any message ends the backoff, and so does a report of the failure detector. */
  reset(address: Address): void {
    if (this.#unanswered.size > 0) this.#unanswered.delete(address);
  }

  isUnresponsive(address: Address): boolean {
    return (this.#unanswered.get(address)?.rounds ?? 0) >= UNANSWERED_ROUNDS;
  }

  /** Counts a repetition. Returns false if the target is unresponsive. */
  mayRepeat(target: Address, { now, settings }: Env): boolean {
    const { rounds = 0, roundAt = now, nextAt = now } = this.#unanswered.get(target) ?? {};
    if (rounds >= UNANSWERED_ROUNDS) return false;
    // A clock that was set back must not prolong a round.
    if (now >= nextAt || now < roundAt)
      this.#unanswered.set(target, {
        rounds: rounds + 1,
        roundAt: now,
        nextAt: now + settings.resendAfterMs,
        asked: [],
      });
    return true;
  }

  /** Takes a transaction's step at an alarm. A step without a record sends nodes only what its next alarm sends again. */
  limit(output: Output, env: Env): Output {
    if (output.records.length > 0 || output.messages.length === 0) return output;
    const isClient = (target: Address): boolean => target !== env.register && !env.nodes.includes(target);
    const passes = (message: Outgoing): boolean =>
      isClient(message.target) || this.mayRepeat(message.target, env) || this.#takesTurn(message, env);
    return { ...output, messages: output.messages.filter(passes) };
  }

  /** A healthy node may have no answer to some question, so the transactions take turns. */
  #takesTurn({ target, body }: Outgoing, { now, settings }: Env): boolean {
    const unanswered = this.#unanswered.get(target) as Unanswered;
    const { nextAt, asked } = unanswered;
    const { resendAfterMs, inquireAfterMs } = settings;
    const txn = "txn" in body ? body.txn : "";
    // Every open transaction has had an alarm by then, so none is left that has not had its turn.
    const earlier = now >= nextAt + Math.max(resendAfterMs, inquireAfterMs) ? [] : asked;
    if (now < nextAt || earlier.includes(txn)) return false;
    this.#unanswered.set(target, {
      ...unanswered,
      nextAt: now + BACKOFF_ROUNDS * resendAfterMs,
      asked: [...earlier, txn],
    });
    return true;
  }

  snapshot(): BackoffSnapshot {
    return [...this.#unanswered];
  }

  restore(snapshot: BackoffSnapshot = []): void {
    this.#unanswered = new Map(snapshot);
  }
}

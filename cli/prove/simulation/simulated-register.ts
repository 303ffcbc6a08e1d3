/** Simulates a register of decisions, which loses nothing, though the network may keep everybody from it. */

import type { Claim, Envelope, Message } from "../../../actors/message.js";
import type { Outgoing } from "../../../actors/protocol.js";
import type { Millis, TxnId } from "../../../actors/transaction.js";
import { standing } from "../../../actors/two-phase/variants/register.js";
import type { Agenda } from "./agenda.js";

/** How long an entry stays that may go. */
const SWEEP_MS = 500;

export class SimulatedRegister {
  readonly #agenda: Agenda;
  readonly #entries = new Map<TxnId, Claim>();
  /** When each envelope was sent. */
  readonly #sentAt = new WeakMap<Envelope, Millis>();
  readonly #released = new Set<TxnId>();
  /** When entries went last. */
  #sweptAt: Millis = 0;

  constructor(agenda: Agenda) {
    this.#agenda = agenda;
  }

  /** Marks an envelope that leaves for the register. */
  stamp(envelope: Envelope): Envelope {
    this.#sentAt.set(envelope, this.#agenda.now);
    return envelope;
  }

  /** Takes an envelope, and returns the answers. REG5: a claim from before the last entries went is void. */
  receive(envelope: Envelope): Outgoing[] {
    const isLate = (this.#sentAt.get(envelope) ?? 0) <= this.#sweptAt;
    const { source: target, bodies } = envelope;
    return bodies.flatMap((body) => {
      if (body.kind === "ack") this.#release(body.txn);
      return body.kind === "claim" ? this.#answer(body, isLate).map((answer) => ({ target, body: answer })) : [];
    });
  }

  #answer(claim: Claim, isLate: boolean): Message[] {
    const first = this.#entries.get(claim.txn);
    if (!first && isLate) return claim.role ? [] : [{ kind: "undecided", txn: claim.txn }];
    if (!first) this.#entries.set(claim.txn, claim);
    return [standing(first, claim)];
  }

  #release(txn: TxnId): void {
    if (this.#released.size === 0) this.#agenda.after(SWEEP_MS, () => this.#sweep());
    this.#released.add(txn);
  }

  #sweep(): void {
    for (const txn of this.#released) this.#entries.delete(txn);
    this.#released.clear();
    this.#sweptAt = this.#agenda.now;
  }
}

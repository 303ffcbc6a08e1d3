/** Simulates a store that decides, with programs that can always ask it, though the network may keep everybody from them. */

import type { Claim, Envelope } from "../../../actors/message.js";
import type { Outgoing } from "../../../actors/protocol.js";
import type { Address, NodeId, TxnId } from "../../../actors/transaction.js";
import { answersTo, claimIn } from "../deciding-store.js";

export class SimulatedStore {
  readonly #replicas: readonly NodeId[];
  readonly #rows = new Map<TxnId, Claim>();
  /** The replicas that have a commit on disk, and its client when it has the answer. */
  readonly #known = new Map<TxnId, Set<Address>>();

  constructor(replicas: readonly NodeId[]) {
    this.#replicas = replicas;
  }

  receive({ source, bodies }: Envelope): Outgoing[] {
    return bodies.flatMap((body) => {
      if (body.kind === "ack") this.#count(body.txn, source);
      const claim = claimIn(source, body);
      if (!claim) return [];
      // Another program has taken the one that runs it for dead.
      const isRuledOut = claim.txn.charCodeAt(claim.txn.length - 1) % 4 === 0;
      const first = this.#rows.get(claim.txn) ?? (isRuledOut ? { ...claim, outcome: "aborted" } : undefined);
      this.#rows.set(claim.txn, first ?? claim);
      const answers = answersTo(claim, first, source, this.#replicas);
      // A client that has its answer tells the replicas itself.
      return this.#replicas.includes(source) ? answers : answers.filter(({ target }) => target === source);
    });
  }

  /** STORE4. A row goes when all know of the commit. */
  #count(txn: TxnId, source: Address): void {
    const known = this.#known.getOrInsert(txn, new Set()).add(source);
    if (this.#rows.get(txn)?.outcome === "committed" && known.size > this.#replicas.length) this.#rows.delete(txn);
  }
}

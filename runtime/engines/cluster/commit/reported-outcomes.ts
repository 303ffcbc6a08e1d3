/**
 * VOTE11. Remembers the last commit and the last abort that each leader has reported. A leader sends its decisions in order, so a
 * replica that has these two also has the earlier ones.
 */

import type { Address, TxnId } from "../../../../actors/transaction.js";
import type { End } from "./vote-counter.js";

/** The leader of the transactions whose votes this process counts. No node can have this name. */
export const COUNTER: Address = "";
/** By then a replica has the decision, or has asked for it. */
const KEEP_MS = 1000;

type Latest = { committed?: TxnId; aborted?: TxnId; at: number };

export class ReportedOutcomes {
  readonly #byLeader = new Map<Address, Latest>();

  note(leader: Address, txn: TxnId, end: End): void {
    const state = end?.standing.state;
    if (state !== "committed" && state !== "aborted") return;
    const latest = this.#byLeader.get(leader) ?? { at: 0 };
    latest[state] = txn;
    latest.at = performance.now();
    this.#byLeader.set(leader, latest);
  }

  /** Adds to a request for this leader the transactions whose decisions travel on other links. */
  mark<Request extends { after?: TxnId[] }>(leader: Address, request: Request): Request {
    for (const [other, { committed, aborted, at }] of this.#byLeader) {
      if (other === leader) continue;
      if (performance.now() - at > KEEP_MS) this.#byLeader.delete(other);
      else request.after = [...(request.after ?? []), committed, aborted].filter((txn) => txn !== undefined);
    }
    return request;
  }
}

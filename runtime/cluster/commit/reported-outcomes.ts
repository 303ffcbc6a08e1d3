/**
 * VOTE11. Remembers the last commit and the last abort that each leader has reported. A leader sends its decisions in order, so a
 * replica that has these two also has the earlier ones.
 */

import type { Address, TxnId } from "../../../actors/transaction.js";
import type { End } from "./vote-counter.js";

/** The leader of the transactions whose votes this process counts. No node can have this name. */
export const COUNTER: Address = "";
/** By then a replica has the decision, or has asked for it. */
const KEEP_MS = 1000;

/** `highest` is the commit with the highest `position`. The last report may only repeat the outcome of an old idempotency key. */
type Latest = { committed?: TxnId; aborted?: TxnId; highest?: TxnId; position: number; at: number };

export class ReportedOutcomes {
  readonly #byLeader = new Map<Address, Latest>();

  note(leader: Address, txn: TxnId, end: End): void {
    const state = end?.standing.state;
    if (state !== "committed" && state !== "aborted") return;
    const latest = this.#byLeader.get(leader) ?? { position: 0, at: 0 };
    latest[state] = txn;
    const position = (end?.standing.state === "committed" && end.standing.position) || 0;
    if (position > latest.position) [latest.highest, latest.position] = [txn, position];
    latest.at = performance.now();
    this.#byLeader.set(leader, latest);
  }

  /** Adds to a request for this leader the transactions whose decisions travel on other links. */
  mark<Request extends { after?: TxnId[] }>(leader: Address, request: Request): Request {
    for (const [other, { committed, aborted, highest, at }] of this.#byLeader) {
      if (other === leader) continue;
      const named = [committed, aborted, highest === committed ? undefined : highest];
      if (performance.now() - at > KEEP_MS) this.#byLeader.delete(other);
      else request.after = [...(request.after ?? []), ...named].filter((txn) => txn !== undefined);
    }
    return request;
  }
}

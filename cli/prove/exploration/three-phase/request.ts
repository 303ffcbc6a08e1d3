/** The one transaction that is explored, and the requests of its client. */

import type { NodeId } from "../../../../actors/transaction.js";
import type { Happening } from "../actor.js";
import { CLIENT, letter } from "../cast.js";
import { DEMAND } from "../cluster.js";

export const TXN = "t1";

export function begin(target: NodeId): Happening {
  return letter(CLIENT, target, { kind: "begin", request: 1, txn: TXN, protocol: "3pc", ...DEMAND, deadlineMs: 0 });
}

/** Rules the transaction out if no process knows it. */
export function settle(target: NodeId): Happening {
  return letter(CLIENT, target, { kind: "ask", request: 2, txn: TXN, protocol: "3pc", settle: true });
}

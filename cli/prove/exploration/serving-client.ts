/** The requests that reach a server about an id whose connection was lost (VOTE7 to VOTE9). The real guards decide about each. */

import type { TxnId } from "../../../actors/transaction.js";
import { programIn } from "../../../runtime/encoding/ids.js";
import { FirstSends } from "../../../runtime/engines/first-sends.js";

/** What has happened to the id at the server. The first send has `ended` when the server has committed it or given it up. */
export type Served = { first: "on its way" | "running" | "ended"; wasRepeated: boolean };

/** The requests that the server lets through next: the first `send`, which it counts, and a `repeat`, which a coordinator leads. */
export function admittedOf(txn: TxnId, served: Served): ("send" | "repeat")[] {
  const sends = serverAfter(txn, served);
  const isCounted = served.first === "on its way" && sends.arrive(programIn(txn), txn) === "first";
  const isLed = serverAfter(txn, served).begin(txn) === "used";
  return [...(isCounted ? ["send" as const] : []), ...(isLed ? ["repeat" as const] : [])];
}

function serverAfter(txn: TxnId, { first, wasRepeated }: Served): FirstSends {
  const sends = new FirstSends();
  sends.connect(programIn(txn));
  if (first !== "on its way") {
    sends.arrive(programIn(txn), txn);
    sends.begin(txn);
  }
  if (first === "ended") sends.end(txn);
  if (wasRepeated) sends.begin(txn);
  return sends;
}
